/** When the mutation pipeline holds a batch back, and when it must not. */

import { EventEmitter } from "node:events";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ok } from "../../../../src/common/base/result.ts";
import {
  BURSTS,
  MutationPipeline,
  RENEWALS,
} from "../../../../src/library/client/grpc/mutation-pipeline.ts";
import {
  MUTATION_STREAM,
  type StreamedCall,
} from "../../../../src/common/wire/streams/mutation-stream.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] }));
afterEach(() => void vi.useRealTimers());

const ROW = { path: "/test", decodeAnswer: () => ok("streamed") };
const turn = () => new Promise((resolve) => setImmediate(() => setImmediate(resolve)));

/** A pipeline whose first batch is unanswered. */
async function withUnanswered(count: number, timing = BURSTS) {
  const batches: (readonly StreamedCall[])[] = [];
  const write = (bytes: Buffer, done: () => void) => {
    const batch = MUTATION_STREAM.decodeRequest(bytes);
    if (batch.ok) batches.push(batch.value.calls);
    process.nextTick(done);
  };
  const stream = Object.assign(new EventEmitter(), { write, cancel: vi.fn() });
  const pipeline = new MutationPipeline({
    ...timing,
    address: "server:1",
    isConnected: () => true,
    open: () => ok(stream),
    onClosed: () => {},
    alone: async () => ok("alone"),
  });
  const send = async (length: number, timeoutMs = 2_000) => {
    const calls = Array.from({ length }, () => pipeline.call(ROW, Buffer.of(1), timeoutMs, {}));
    await turn();
    return { answers: Promise.all(calls.flatMap((call) => call ?? [])) };
  };
  const answerLast = () => {
    const outcomes = batches.at(-1).map(({ id }) => ({ id, response: Buffer.of(1) }));
    stream.emit("data", MUTATION_STREAM.encodeAnswer({ outcomes }));
    return turn();
  };
  // The first call of a burst goes alone.
  await send(1 + count);
  return { answerLast, send, stream, sizes: () => batches.map(({ length }) => length) };
}

test("small batches for a busy server become one, which leaves with the answer", async () => {
  const { answerLast, send, sizes } = await withUnanswered(16);
  for (const length of [3, 4, 5]) await send(length);
  expect(sizes()).toEqual([16]);
  await answerLast();
  expect(sizes()).toEqual([16, 12]);
});

test("calls that are stuck hold up one batch for 20 ms, and none after it is answered", async () => {
  const { answerLast, send, sizes } = await withUnanswered(40);
  await send(1);
  vi.advanceTimersByTime(19);
  await send(1);
  expect(sizes()).toEqual([40]);
  vi.advanceTimersByTime(1);
  await answerLast();
  await send(1);
  expect(sizes()).toEqual([40, 2, 1]);
});

test.each([
  { what: "a light load", unanswered: 15, calls: 1 },
  { what: "a full batch", unanswered: 100, calls: 64 },
  { what: "a call with little time", unanswered: 100, calls: 1, timeoutMs: 199 },
  { what: "a renewal", unanswered: 100, calls: 1, timing: RENEWALS },
])("$what is not held back", async ({ calls, timeoutMs, timing, unanswered }) => {
  const { send, sizes } = await withUnanswered(unanswered, timing);
  await send(calls, timeoutMs);
  expect(sizes()).toEqual([unanswered, calls]);
});

test("held calls go alone, once, when the stream ends", async () => {
  const { send, sizes, stream } = await withUnanswered(16);
  const held = await send(2);
  stream.emit("end");
  expect(await held.answers).toEqual([ok("alone"), ok("alone")]);
  expect(vi.getTimerCount()).toBe(0);
  expect(sizes()).toEqual([16]);
});

test("the stream of the renewals stays open for 5 s after a slow answer", async () => {
  const { answerLast, send, stream } = await withUnanswered(1, RENEWALS);
  await answerLast();
  await send(1, 10_000);
  vi.advanceTimersByTime(7_000);
  await answerLast();
  vi.advanceTimersByTime(4_999);
  expect(stream.cancel).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(stream.cancel).toHaveBeenCalledTimes(1);
});
