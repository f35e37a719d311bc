// The stream that a busy link keeps open, and the unary calls beside it.
import type { EventEmitter } from "node:events";
import { Client, status } from "@grpc/grpc-js";
import { afterEach, beforeEach, expect, type MockInstance, onTestFinished, test, vi } from "vitest";
import { TlsFiles } from "../../../src/common/tls/tls-files.ts";
import {
  FrameStream,
  STREAM_AGE_MS,
  STREAM_AGE_MS_MAX,
} from "../../../src/library/replication/grpc/frame-stream.ts";
import { openTransfer } from "../../../src/library/replication/grpc/transfer.ts";
import type { Frame } from "../../../src/library/replication/messages.ts";
import type { ServeTransfer, TransferEndpoint } from "../../../src/library/replication/ports.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "../../common/tls/pki.ts";

const echo: ServeTransfer = async (frame) => frame;
let nowMs = 0;
let unaryCalls: MockInstance;
let streamCalls: MockInstance<Client["makeBidiStreamRequest"]>;

// The clock and the streams' timers stand still, so a slow machine does not end a stream.
beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  unaryCalls = vi.spyOn(Client.prototype, "makeUnaryRequest");
  streamCalls = vi.spyOn(Client.prototype, "makeBidiStreamRequest");
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

function calls(): { unary: number; streams: number } {
  return { unary: unaryCalls.mock.calls.length, streams: streamCalls.mock.calls.length };
}

async function open(serve: ServeTransfer, tls?: TlsFiles): Promise<TransferEndpoint> {
  const endpoint = await openTransfer("127.0.0.1:0", serve, tls);
  onTestFinished(() => endpoint.close());
  return endpoint;
}

/** Sends a text to node b, and returns the text of the reply. */
function sender(from: TransferEndpoint, address: string): (text: string) => Promise<string> {
  return async (text) => {
    const frame = { payload: Buffer.from(text), crc32c: 7 };
    return String((await from.send({ nodeId: "b", address }, frame, WAIT_MS)).payload);
  };
}

/** Node b answers the frame "slow" only after `release`. */
async function slowPair() {
  let [arrive, release] = [(): void => {}, (): void => {}];
  const arrived = new Promise<void>((resolve) => (arrive = resolve));
  const released = new Promise<void>((resolve) => (release = resolve));
  const b = await open(async (frame) => {
    if (String(frame.payload) !== "slow") return frame;
    arrive();
    return released.then(() => frame);
  });
  const send = sender(await open(echo), b.address);
  await send("first");
  return { send, arrived, release };
}

test("frames that follow each other share one call, which knows its caller", async () => {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const callers: unknown[] = [];
  const serve: ServeTransfer = async (frame, callerId) => (callers.push(callerId), frame);
  const b = await open(serve, new TlsFiles(await pki.issue("node/b")));
  const send = sender(await open(echo, new TlsFiles(await pki.issue("node/a"))), b.address);
  for (const text of ["1", "2", "x".repeat(2 ** 21), "4"]) expect(await send(text)).toBe(text);
  expect(calls()).toEqual({ unary: 1, streams: 1 });
  expect(callers).toEqual(["a", "a", "a", "a"]);
});

test("a stream ends when the link is idle, and heartbeats open none", async () => {
  const send = sender(await open(echo), (await open(echo)).address);
  for (const text of "12") await send(text);
  const stream = there(streamCalls.mock.results[0]).value as EventEmitter;
  const ended = new Promise((resolve) => stream.once("status", resolve));
  for (const text of "34") {
    nowMs += 1_000;
    vi.advanceTimersByTime(1_000);
    await send(text);
  }
  expect(calls()).toEqual({ unary: 3, streams: 1 });
  expect(await ended).toMatchObject({ code: status.CANCELLED });
});

test("a frame does not wait behind a slow one", async () => {
  const { arrived, release, send } = await slowPair();
  const slow = send("slow");
  await arrived;
  expect(await send("quick")).toBe("quick");
  release();
  expect(await slow).toBe("slow");
  expect(calls()).toEqual({ unary: 2, streams: 1 });
});

test("a reply that comes after its timeout is not taken for the next frame's", async () => {
  const { arrived, release, send } = await slowPair();
  const slow = send("slow");
  await arrived;
  vi.advanceTimersByTime(WAIT_MS);
  await expect(slow).rejects.toThrow("Deadline exceeded");
  const next = send("next");
  release();
  expect(await next).toBe("next");
});

test("a frame on a stream fails when its receiver stops", async () => {
  const b = await openTransfer("127.0.0.1:0", serve, undefined);
  function serve(frame: Frame): Promise<Frame> {
    if (String(frame.payload) !== "last") return Promise.resolve(frame);
    setImmediate(() => void b.close());
    return new Promise(() => {});
  }
  const send = sender(await open(echo), b.address);
  await send("first");
  await expect(send("last")).rejects.toThrow(b.address);
  expect(calls()).toEqual({ unary: 1, streams: 1 });
});

test("the sender renews an old stream, and the receiver serves nothing on a very old one", async () => {
  const serve = vi.fn(echo);
  const send = sender(await open(echo), (await open(serve)).address);
  for (const text of "12") await send(text);
  nowMs += STREAM_AGE_MS;
  for (const text of "34") await send(text);
  expect(calls().streams).toBe(2);
  vi.spyOn(FrameStream.prototype, "isSpent", "get").mockReturnValue(false);
  nowMs += STREAM_AGE_MS_MAX;
  await expect(send("5")).rejects.toThrow("too old");
  expect(serve).toHaveBeenCalledTimes(4);
});
