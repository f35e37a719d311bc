// Every RPC's requests count by the heap that they decode to. The large requests are made from the
// samples of each method, so a new method or list is checked without a change here.
import { once } from "node:events";
import { status } from "@grpc/grpc-js";
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { failed, ok } from "../../../../src/common/base/result.ts";
import { REQUEST_BYTES_MAX, TICKETS_MAX } from "../../../../src/common/wire/limits.ts";
import { methodRows, publicServices } from "../../../../src/common/wire/methods.ts";
import { protoMethodsOf } from "../../../../src/common/wire/protobuf/schema.ts";
import { refusal } from "../../../../src/common/wire/refusal.ts";
import type { MethodRow } from "../../../../src/common/wire/rpc.ts";
import { type Beat, BELL, HEARTBEAT } from "../../../../src/common/wire/streams/heartbeat.ts";
import { LOOKUP_STREAM } from "../../../../src/common/wire/streams/lookup-stream.ts";
import { MUTATION_STREAM } from "../../../../src/common/wire/streams/mutation-stream.ts";
import { WATCH_MANY } from "../../../../src/common/wire/streams/watch-many.ts";
import {
  chargeOf,
  DecodedRequests,
  heapBytesOf,
  SMALL_REQUEST_BYTES,
} from "../../../../src/directory/server/transport/grpc/decoded-requests.ts";
import { TICKETS_WITHOUT_ROOM } from "../../../../src/directory/server/transport/grpc/streams/heartbeat-handler.ts";
import { collectGarbage } from "../../../kit/collect-garbage.ts";
import { beatOf, valueOf } from "../../../directory/server/heartbeat/rig.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
import { samplesOf } from "../../../common/wire/arbitraries/arbitraries.ts";
import { startHarness, until, WATCH } from "../harness.ts";
import { rawCall, type RawCall } from "../raw-call.ts";

const SERVED = failed(refusal("NOT_FOUND", "the service was reached"));
const NO_ROOM = { reason: "OVERLOADED", metadata: { what: "bytes of decoded requests" } };
/** Any one large request fills this. */
const ROOM_FOR_ONE = { limits: { decodedBytesMax: 2 } };
const TICKETS = Array.from({ length: TICKETS_MAX }, () => new Uint8Array(20));
const BATCH = {
  keyspace: "orders",
  keys: Array.from({ length: 1_000 }, () => new Uint8Array(1)),
  read: { kind: "linearizable" },
} as const;

/**
 * A message that is repeated on the wire is one message with longer lists. Lists that allow no
 * duplicates, such as that of Grant, stay short. Their methods are served by the same code.
 */
function inflate(row: MethodRow<unknown, unknown>, request: unknown): Buffer {
  for (let bytes = row.encodeRequest(request); ;) {
    const doubled = Buffer.concat([bytes, bytes]);
    const isLegal = doubled.length <= REQUEST_BYTES_MAX / 2 && row.decodeRequest(doubled).ok;
    const grows = isLegal && chargeOfBytes(row, doubled) > chargeOfBytes(row, bytes);
    if (!grows) return bytes;
    bytes = doubled;
  }
}

function chargeOfBytes(row: MethodRow<unknown, unknown>, bytes: Buffer): number {
  return chargeOf(valueOf(row.decodeRequest(bytes)));
}

const LARGE_BY_METHOD = methodRows().map(async ({ method, row, service }) => {
  const samples = await fc.sample(samplesOf(service, method).request, { numRuns: 10, seed: 1 });
  const sized = samples
    .map((one) => inflate(row, one))
    .map((bytes) => ({ bytes, charge: chargeOfBytes(row, bytes) }));
  const { bytes, charge } = there(sized.toSorted((a, b) => b.charge - a.charge)[0]);
  return charge > 4 * SMALL_REQUEST_BYTES ? [{ bytes, method, row, service }] : [];
});
const LARGE = (await Promise.all(LARGE_BY_METHOD)).flat();

test("the large requests include the batches, and no watch", () => {
  const batches = ["lookupBatch", "accept", "release", "renew"];
  expect(LARGE.map(({ method }) => method)).toEqual(expect.arrayContaining(batches));
  expect(LARGE.filter(({ row }) => row.kind !== "unary")).toEqual([]);
});

test("each stream of requests has a test below", () => {
  const all = publicServices().flatMap((service) => protoMethodsOf(service));
  const paths = all.filter(({ streamsRequests }) => streamsRequests).map(({ path }) => path);
  const tested = [HEARTBEAT, LOOKUP_STREAM, MUTATION_STREAM, WATCH_MANY].map(({ path }) => path);
  expect(new Set(paths)).toEqual(new Set(tested));
});

test("no large request takes more of the heap than it is charged", () => {
  const beat = HEARTBEAT.encodeRequest(beatOf("a", { done: TICKETS }));
  for (const { bytes, row } of [...LARGE, { bytes: beat, row: HEARTBEAT }]) {
    const decode = (): unknown => valueOf<unknown>(row.decodeRequest(bytes));
    const length = Math.ceil(4_000_000 / heapBytesOf(decode()));
    collectGarbage();
    const beforeBytes = process.memoryUsage().heapUsed;
    const held = Array.from({ length }, decode);
    collectGarbage();
    const takenBytes = process.memoryUsage().heapUsed - beforeBytes;
    expect(takenBytes, row.path).toBeLessThan(1.1 * heapBytesOf(held));
  }
});

test("large requests leave half of the room to lease traffic, and small ones always fit", () => {
  const decoded = new DecodedRequests(2 * chargeOf(BATCH));
  const charge = there(decoded.admit(BATCH, false));
  expect(decoded.admit(BATCH, false)).toBeUndefined();
  expect(decoded.admit(BATCH, true)).toBe(charge);
  expect(decoded.admit(BATCH, true)).toBeUndefined();
  expect(decoded.admit({ ...BATCH, keys: BATCH.keys.slice(0, 30) }, false)).toBeDefined();
  expect(decoded.refusedCount).toBe(2);
});

async function callOnce(address: string, path: string, bytes: Buffer): Promise<number> {
  const call = rawCall(address, path);
  await call.send(bytes);
  call.stream.end();
  return await call.end();
}

async function answerTo<Answer>(
  call: RawCall,
  row: Pick<MethodRow<never, Answer>, "decodeAnswer">,
  bytes: Buffer,
): Promise<Answer> {
  await call.send(bytes);
  await until(() => call.messages.length > 0);
  return valueOf(row.decodeAnswer(Buffer.from(there(call.messages.shift()), "hex")));
}

test.each(LARGE)("$method: a large request holds its room until it ends", async (large) => {
  const { bytes, method, row, service } = large;
  const slow = latch();
  const serve = vi.fn(() => slow.opened.then(() => SERVED));
  const { address } = (await startHarness({ [service]: { [method]: serve } }, ROOM_FOR_ONE)).server;
  const first = callOnce(address, row.path, bytes);
  await until(() => serve.mock.calls.length === 1);
  expect(await callOnce(address, row.path, bytes)).toBe(status.RESOURCE_EXHAUSTED);
  if (row.mutates) {
    const calls = [{ id: 1, method: row.path, timeoutMs: 5_000, request: bytes }];
    const batch = MUTATION_STREAM.encodeRequest({ calls });
    const answer = await answerTo(rawCall(address, MUTATION_STREAM.path), MUTATION_STREAM, batch);
    expect(answer.outcomes).toMatchObject([{ error: NO_ROOM }]);
  }
  slow.open();
  expect(await first).toBe(status.NOT_FOUND);
  expect(await callOnce(address, row.path, bytes)).toBe(status.NOT_FOUND);
});

test("a batch of a lookup stream holds its room until it ends, even if its caller leaves", async () => {
  const slow = latch();
  const lookupBatch = vi.fn(() => slow.opened.then(() => SERVED));
  const { address } = (await startHarness({ directory: { lookupBatch } }, ROOM_FOR_ONE)).server;
  const bytes = LOOKUP_STREAM.encodeRequest({ id: 1, timeoutMs: 5_000, batch: ok(BATCH) });
  const leaving = rawCall(address, LOOKUP_STREAM.path);
  await leaving.send(bytes);
  await until(() => lookupBatch.mock.calls.length === 1);
  leaving.stream.destroy();
  const staying = rawCall(address, LOOKUP_STREAM.path);
  const ask = async () => (await answerTo(staying, LOOKUP_STREAM, bytes)).outcome;
  expect(await ask()).toMatchObject({ error: NO_ROOM });
  slow.open();
  const served = { error: { reason: "NOT_FOUND" } };
  expect([await ask(), await ask()]).toMatchObject([served, served]);
});

test("a beat without room is served with a few of its tickets", async () => {
  const slow = latch();
  const counts: number[][] = [];
  const beat = async ({ done, refused }: Beat) => {
    if (counts.push([done.length, refused.length]) === 1) await slow.opened;
    return ok(BELL);
  };
  const heartbeat = () => ({ beat, close: () => {} });
  const { address } = (await startHarness({}, { ...ROOM_FOR_ONE, heartbeat })).server;
  const bytes = HEARTBEAT.encodeRequest(beatOf("a", { done: TICKETS, refused: TICKETS }));
  const send = () => answerTo(rawCall(address, HEARTBEAT.path), HEARTBEAT, bytes);
  const first = send();
  await until(() => counts.length === 1);
  await send();
  slow.open();
  await first;
  await send();
  const expected = [TICKETS_MAX, TICKETS_WITHOUT_ROOM, TICKETS_MAX];
  expect(counts).toEqual(expected.map((count) => [count, count]));
});

test("the requests of shared watches count toward their connection's buffers", async () => {
  const watch = async function* (_: unknown, { signal }: { readonly signal: AbortSignal }) {
    await once(signal, "abort");
    yield SERVED;
  };
  const limits = { bufferedBytesPerConnectionMax: 256 * 1024 };
  const { server } = await startHarness({ directory: { watch } }, { limits });
  const call = rawCall(server.address, WATCH_MANY.path);
  const request = ok({ ...WATCH, resumeToken: new Uint8Array(60 * 1024) });
  for (let id = 1; id <= 5; id++) {
    await until(() => server.load().watches === id - 1);
    void call.send(WATCH_MANY.encodeRequest({ id, kind: "start", request }));
  }
  expect(await call.end()).toBe(status.RESOURCE_EXHAUSTED);
});
