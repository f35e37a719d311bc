// Several watches on one stream: each goes at its own pace and ends for itself (decision 0024).
import { constants } from "node:http2";
import { expect, test } from "vitest";
import { ok } from "../../../src/common/base/result.ts";
import type { GrpcLimits } from "../../../src/directory/server/transport/grpc/admission.ts";
import { GRPC_STATUS } from "../../../src/common/wire/errors.ts";
import { REQUEST_BYTES_MAX, STREAM_WATCHES_MAX } from "../../../src/common/wire/limits.ts";
import { WATCH_MANY } from "../../../src/common/wire/streams/watch-many.ts";
import { frameOf, nextNumber, startHarness, until, WATCH } from "./harness.ts";
import { rawCall } from "./raw-call.ts";

/** Two of them fill a window. */
const FRAME_BYTES = 40_000;

/** Every watch counts up for ever; they are told apart by their node ids. */
async function counting(limits: Partial<GrpcLimits> = {}) {
  const pulls = new Map<string | undefined, number>();
  const directory = {
    async *watch({ nodeId }: typeof WATCH) {
      for (let number = 1; ; number++) {
        pulls.set(nodeId, number);
        yield ok(frameOf(number, FRAME_BYTES));
      }
    },
  };
  const { channel, server } = await startHarness({ directory }, { limits });
  const { services } = channel({ sharesWatchStreams: true });
  const watch = (nodeId: string, context = {}) =>
    services.directory.watch({ ...WATCH, nodeId }, context)[Symbol.asyncIterator]();
  return { pulls, server, watch };
}

function start(id: number): Buffer {
  const request = ok({ ...WATCH, nodeId: `n${id}` });
  return WATCH_MANY.encodeRequest({ id, kind: "start", request });
}

test("a watch that is not read holds up no other, costs a window, and misses nothing", async () => {
  const { pulls, watch } = await counting();
  const [slow, fast] = [watch("slow"), watch("fast")];
  expect(await nextNumber(slow)).toBe(1);
  for (let number = 1; number <= 200; number++) expect(await nextNumber(fast)).toBe(number);
  expect(pulls.get("slow")).toBe(1 + 2);
  for (let number = 2; number <= 10; number++) expect(await nextNumber(slow)).toBe(number);
});

test("a watch is refused, returned or aborted for itself, and gives its slot back", async () => {
  const { server, watch } = await counting({ watchesMax: 3 });
  const leaving = new AbortController();
  const [stays, returned, aborted] = [watch("a"), watch("b"), watch("c", leaving)];
  await Promise.all([stays, returned, aborted].map(nextNumber));
  expect(await watch("a b").next()).toMatchObject({ value: { error: { field: "node_id" } } });
  expect(await watch("d").next()).toMatchObject({ value: { error: { reason: "OVERLOADED" } } });
  await returned.return?.();
  leaving.abort();
  await until(() => server.load().watches === 1);
  expect(await aborted.next()).toMatchObject({ done: true });
  for (let number = 2; number <= 10; number++) expect(await nextNumber(stays)).toBe(number);
  await stays.return?.();
  await until(() => server.load().watches === 0);
  expect(await nextNumber(watch("e"))).toBe(1);
});

test("a request that is too large is INVALID, and ends no other watch", async () => {
  const { watch } = await counting();
  const stays = watch("a");
  await nextNumber(stays);
  const refused = await watch("b".repeat(REQUEST_BYTES_MAX)).next();
  for (let number = 2; number <= 10; number++) expect(await nextNumber(stays)).toBe(number);
  expect(refused).toMatchObject({ value: { error: { reason: "INVALID" } } });
});

test("more watches than one stream carries are served, and all end with the server", async () => {
  const { server, watch } = await counting();
  const all = Array.from({ length: STREAM_WATCHES_MAX + 1 }, (_, at) => watch(`n${at}`));
  expect(new Set(await Promise.all(all.map(nextNumber)))).toEqual(new Set([1]));
  await server.close(0);
  for (const one of all) {
    let last: unknown;
    for await (const frame of { [Symbol.asyncIterator]: () => one }) last = frame;
    expect(last).toMatchObject({ error: { reason: "TRANSIENT" } });
  }
});

test("who says that it takes frames and reads none gets no more, and keeps its slots", async () => {
  const { pulls, server } = await counting();
  const call = rawCall(server.address, WATCH_MANY.path, 0);
  await call.send(start(1));
  await until(() => pulls.get("n1") === 2);
  await call.send(WATCH_MANY.encodeRequest({ id: 1, kind: "taken", frames: 1_000 }));
  await call.send(start(2));
  await until(() => pulls.has("n2"));
  await call.send(WATCH_MANY.encodeRequest({ id: 1, kind: "cancel" }));
  await call.send(start(3));
  await until(() => pulls.has("n3"));
  expect([pulls.get("n1"), server.load().watches]).toEqual([2, 3]);
  call.stream.close(constants.NGHTTP2_CANCEL);
  await until(() => server.load().watches === 0);
});

test.each([
  ["an id that is in use", start(1)],
  ["a message without a step", Buffer.from([8, 2])],
  ["what is no message", Buffer.from([255])],
])("%s ends the stream as INVALID", async (_what, message) => {
  const { server } = await counting();
  const call = rawCall(server.address, WATCH_MANY.path);
  await call.send(start(1));
  await call.send(message);
  expect(await call.end()).toBe(GRPC_STATUS.INVALID_ARGUMENT);
  call.stream.session?.destroy();
  await until(() => server.load().watches === 0);
});
