/**
 * Commands forwarded on a stream: batches, answers in any order, cancellation, and the fallback to
 * unary calls for a server of the first release.
 */

import { Client, type ServiceError, status } from "@grpc/grpc-js";
import { afterEach, expect, test, vi } from "vitest";
import type { LogIndex } from "../../../src/common/base/brands.ts";
import { openPeerChannel } from "../../../src/directory/net/peer-channel.ts";
import { channelOptions, DEFAULT_TUNING } from "../../../src/directory/net/tuning.ts";
import type { ForwardAnswer, ForwardCall } from "../../../src/directory/replica/ports.ts";
import type { ForwardedCommands } from "../../../src/common/wire/generated/peer.ts";
import { PEER_PROTOCOL_VERSION } from "../../../src/directory/net/wire/peer.ts";
import {
  closeAll,
  CLUSTER,
  connected,
  id,
  startPair,
  startServer,
  until,
} from "../../integration/net/support.ts";
import { there } from "../../kit/there.ts";

afterEach(closeAll);

const PROBE = { method: "Vitals", isProbe: true };

function applied(index: number, bytes = 0): ForwardAnswer {
  return { kind: "applied", index: index as LogIndex, result: new Uint8Array(bytes) };
}

/** Server 1 forwards to server 2, which holds every command until the test answers it. */
async function holding() {
  const held: { call: ForwardCall; answer: (answer: ForwardAnswer) => void }[] = [];
  const { one, two } = await startPair({
    onForward: (_, call) => new Promise((answer) => held.push({ call, answer })),
  });
  const forward = (name: number, change: Partial<ForwardCall> = {}): Promise<ForwardAnswer> => {
    const call = { group: id.group(1), command: Uint8Array.of(name), timeoutMs: 20_000 };
    return one.network.forwarder.forward(id.server(2), { ...call, ...change });
  };
  // The first command opens the stream.
  const first = forward(0);
  await until("the first command arrives", () => held.length === 1);
  there(held.pop()).answer(applied(1));
  await first;
  const arrived = (count: number) => until("they arrive", () => held.length >= count);
  const names = () => held.map(({ call }) => call.command[0]);
  return { one, two, held, forward, arrived, names };
}

test("commands arrive in order, urgent ones first, and each gets its own answer", async () => {
  const { held, forward, arrived, names } = await holding();
  const answers = [forward(1), forward(2), forward(3, { isUrgent: true }), forward(4)];
  await arrived(4);
  expect(names()).toEqual([3, 1, 2, 4]);
  for (const { call, answer } of held.toReversed()) answer(applied(there(call.command[0])));
  expect(await Promise.all(answers)).toEqual([1, 2, 3, 4].map((index) => applied(index)));
});

test("commands and answers that together exceed a gRPC message are split", async () => {
  const { held, forward, arrived } = await holding();
  const command = new Uint8Array(600_000);
  const answers = Array.from({ length: 9 }, () => forward(0, { command }));
  await arrived(9);
  for (const { answer } of held) answer(applied(5, 600_000));
  expect((await Promise.all(answers)).map(({ kind }) => kind)).toEqual(Array(9).fill("applied"));
});

test("probes share one stream, on which no command waits before them", async () => {
  const { held, forward, arrived, names } = await holding();
  const unary = vi.spyOn(Client.prototype, "makeUnaryRequest");
  const opened = vi.spyOn(Client.prototype, "makeBidiStreamRequest");
  const command = new Uint8Array(600_000).fill(1);
  for (let count = 0; count < 9; count++) void forward(1, { command });
  const answers = [forward(2, PROBE), forward(3, PROBE)];
  await arrived(11);
  expect(names().indexOf(3)).toBeLessThan(9);
  for (const { call, answer } of held) answer(applied(there(call.command[0])));
  expect(await Promise.all(answers)).toEqual([applied(2), applied(3)]);
  expect(held.flatMap(({ call }) => call.method ?? [])).toEqual(["Vitals", "Vitals"]);
  expect([unary.mock.calls.length, opened.mock.calls.length]).toEqual([0, 1]);
  vi.restoreAllMocks();
});

test("a command that is given up before it is written is not sent", async () => {
  const { forward, arrived, names } = await holding();
  const answer = forward(1, { isAbandoned: () => true });
  void forward(2);
  expect(await answer).toMatchObject({ outcome: "notApplied", reason: "deadlineExceeded" });
  await arrived(1);
  expect(names()).toEqual([2]);
});

test("the leader learns of a caller that cancels, runs out of time, or is gone", async () => {
  const { one, held, forward, arrived } = await holding();
  let isCancelled = false;
  void forward(1, { isAbandoned: () => isCancelled });
  void forward(2);
  await arrived(2);
  const abandoned = () => held.map(({ call }) => call.isAbandoned?.()).join();
  expect(abandoned()).toBe("false,false");
  isCancelled = true;
  await until("the first is cancelled", () => abandoned() === "true,false");
  expect(await forward(3, { timeoutMs: 300 })).toMatchObject({ outcome: "unknown" });
  await until("the third is cancelled", () => abandoned() === "true,false,true");
  await one.network.close();
  await until("all are cancelled", () => abandoned() === "true,true,true");
});

test("a peer that restarts gets commands on a new stream", async () => {
  const { one, two, forward } = await holding();
  const listen = two.network.address;
  await two.network.close();
  const onForward = () => Promise.resolve(applied(7));
  await connected(
    one,
    await startServer({ self: 2, listen, peers: { 1: "127.0.0.1:1" }, onForward }),
  );
  expect(await forward(1)).toEqual(applied(7));
});

test.each<[string, ForwardedCommands, status, RegExp]>([
  ["another cluster", { clusterId: "b" }, status.FAILED_PRECONDITION, /cluster mismatch/],
  ["a server that is no peer", { fromServer: 9 }, status.PERMISSION_DENIED, /unknown peer/],
  ["a command without time", { commands: [{ id: 1 }] }, status.INVALID_ARGUMENT, /timeout_ms/],
])("a batch of %s is rejected before anything is handed on", async (_, change, code, details) => {
  const { two, held } = await holding();
  const channel = openPeerChannel(two.network.address, channelOptions(DEFAULT_TUNING));
  const stream = channel.client.forwardMany();
  const ids = { protocolVersion: PEER_PROTOCOL_VERSION, clusterId: CLUSTER, fromServer: 1 };
  stream.write({ ...ids, toServer: 2, commands: [{ id: 1, timeoutMs: 100 }], ...change });
  const error = await new Promise<ServiceError>((resolve) => stream.on("error", resolve));
  channel.cut();
  expect(error.code).toBe(code);
  expect(error.details).toMatch(details);
  expect(held).toEqual([]);
});
