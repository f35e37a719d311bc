// The product without the private members that only save time (docs/internals/private-members.md).
// Node and grpc-js need these members themselves, so each test hides one from the product alone.
import type { ChildProcess } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { EventEmitter } from "node:events";
import type { Server } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { AcceptLanes } from "../../src/directory/net/connect/accept-lanes.ts";
import { shareFraming } from "../../src/directory/server/transport/grpc/http2-internals.ts";
import { BodyReader } from "../../src/library/http/streams/body-reader.ts";
import { there } from "../kit/there.ts";
import { hidden } from "./support.ts";

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test.each([{}, { call: {} }])("without serializeMessage, the call %j is left alone", (call) => {
  const before = structuredClone(call);
  shareFraming(call);
  expect(call).toEqual(before);
});

const LARGE = 2_048;

test.each<[string, boolean, unknown[], () => unknown]>([
  ["is unchanged", true, [Buffer.alloc(LARGE)], () => Buffer.alloc(5 + LARGE)],
  ["takes flags too", false, [Buffer.alloc(LARGE), 1], () => Buffer.alloc(5 + LARGE)],
  ["takes an object", false, [{}], () => Buffer.alloc(5 + LARGE)],
  ["compresses", false, [Buffer.alloc(LARGE)], () => Buffer.alloc(20)],
  ["returns a promise", false, [Buffer.alloc(LARGE)], () => Promise.resolve()],
])("if serializeMessage %s, calls share its result: %s", (_change, isShared, args, frame) => {
  const serializeMessage = vi.fn<(...given: unknown[]) => unknown>(frame);
  const [first, second] = [{ serializeMessage }, { serializeMessage }].map((call) => {
    shareFraming({ call });
    return call.serializeMessage(...args);
  });
  expect(first === second).toBe(isShared);
  expect(args.every((one, at) => one === serializeMessage.mock.lastCall?.[at])).toBe(true);
});

/** Lets connections queue up at a listener with this handle, and returns the children it starts. */
async function queueUp(handle: unknown): Promise<ChildProcess[]> {
  vi.useFakeTimers({ toFake: ["performance"] });
  const children: ChildProcess[] = [];
  const onChild = (message: unknown) => children.push(hidden(message, "process") as ChildProcess);
  subscribe("child_process", onChild);
  const server = Object.assign(new EventEmitter() as Server, { _handle: handle });
  const lanes = new AcceptLanes(server, () => {});
  onTestFinished(async () => {
    unsubscribe("child_process", onChild);
    vi.useRealTimers();
    await lanes.close();
  });
  for (let turn = 0; turn < 4; turn++) {
    server.emit("connection");
    vi.advanceTimersByTime(20);
    await nextTurn();
  }
  return children;
}

test("without _handle, a busy listener starts no child", async () => {
  expect(await queueUp(undefined)).toHaveLength(0);
});

test("a _handle that cannot be sent leaves no child behind", async () => {
  expect((await queueUp({})).map(({ killed }) => killed)).toEqual([true]);
});

test("a copy of _handle that Node cannot listen on is ignored", async () => {
  const [child] = await queueUp({});
  expect(() => there(child).emit("message", 0, {})).not.toThrow();
});

test("without kState, a body is cancelled between two reads", async () => {
  const cancel = vi.fn<() => void>();
  let push = (): void => {};
  const body = new ReadableStream({ start: (to) => void (push = () => to.enqueue("a")), cancel });
  const cancelled = new BodyReader({ getReader: () => body.getReader() } as never).cancel();
  for (let turn = 0; turn < 3; turn++) await nextTurn();
  expect(cancel).not.toHaveBeenCalled();
  push();
  await cancelled;
  expect(cancel).toHaveBeenCalled();
});
