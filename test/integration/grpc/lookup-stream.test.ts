// Look-ups over one stream: gathered by the client, answered one by one, and each caller's own.
import { expect, test } from "vitest";
import { failed, ok, type Result } from "../../../src/common/base/result.ts";
import type * as api from "../../../src/common/wire/api.ts";
import type { CallContext } from "../../../src/common/wire/api-services.ts";
import type { GrpcLimits } from "../../../src/directory/server/transport/grpc/admission.ts";
import { GRPC_STATUS } from "../../../src/common/wire/errors.ts";
import { KEY_BYTES_MAX } from "../../../src/common/wire/limits.ts";
import { LOOKUP_STREAM } from "../../../src/common/wire/streams/lookup-stream.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { SAMPLES } from "../../common/wire/arbitraries/arbitraries.ts";
import { latch } from "../../kit/virtual/time.ts";
import { holdFor, pace, quietWindow, WAIT_MS } from "../../kit/processes/waiting.ts";
import { HEADER, type Harness, LOOKUP, sample, startHarness, until } from "./harness.ts";
import { rawCall } from "./raw-call.ts";

type Answered = Result<api.LookupBatchAnswer, api.Refusal>;

const { route } = await sample(SAMPLES.directory.lookup.answer);
const GATHERED = { gathersLookups: true };

/** Each key has a route of its own, which carries the key as its range id. */
function routesOf({ keys }: api.LookupBatchRequest): Answered {
  const routes = keys.map((key) => {
    return { ...route, descriptor: { ...route.descriptor, rangeId: `1.${key.join(".")}` } };
  });
  return ok({ header: HEADER, routes, routeOfKey: keys.map((_, at) => at), staleness: undefined });
}

interface World extends Harness {
  readonly batches: api.LookupBatchRequest[];
  readonly contexts: CallContext[];
  readonly lookup: (key: number, timeoutMs?: number) => Promise<string | undefined>;
}

/** Answers with the range id, or the reason of the refusal. */
async function start(
  answer: (batch: api.LookupBatchRequest) => Answered | Promise<Answered> = routesOf,
  limits: Partial<GrpcLimits> = {},
): Promise<World> {
  const batches: api.LookupBatchRequest[] = [];
  const contexts: CallContext[] = [];
  const services = {
    directory: {
      lookupBatch: async (batch, context) => {
        batches.push(batch);
        contexts.push(context);
        return answer(batch);
      },
      lookup: async () => failed(refusal("NOT_FOUND", "asked alone")),
    },
  } satisfies Parameters<typeof startHarness>[0];
  const harness = await startHarness(services, { limits });
  const { directory } = harness.channel(GATHERED).services;
  const lookup: World["lookup"] = async (key, timeoutMs = 5_000) => {
    const request = { ...LOOKUP, key: Uint8Array.of(key) };
    const found = await directory.lookup(request, { timeoutMs });
    return found.ok ? found.value.route.descriptor.rangeId : found.error.reason;
  };
  return { ...harness, batches, contexts, lookup };
}

test("what is asked for in one turn is one batch, and each gets its own answer", async () => {
  const { batches, lookup } = await start();
  const answers = await Promise.all([3, 1, 2, 1].map((key) => lookup(key)));
  expect(answers).toEqual(["1.3", "1.1", "1.2", "1.1"]);
  expect(batches.map(({ keys }) => keys.length)).toEqual([4]);
  expect(await lookup(9)).toBe("1.9");
  expect(batches).toHaveLength(2);
});

test("other keyspaces and levels of reading are batches of their own", async () => {
  const { batches, channel } = await start();
  const { directory } = channel(GATHERED).services;
  const local = { kind: "local" } as const;
  const requests = [LOOKUP, { ...LOOKUP, read: local }, { ...LOOKUP, keyspace: "k2" }, LOOKUP];
  await Promise.all(requests.map((request) => directory.lookup(request, { timeoutMs: 5_000 })));
  expect(batches.map(({ keys, keyspace, read }) => [keyspace, read.kind, keys.length])).toEqual([
    ["orders", "linearizable", 2],
    ["orders", "local", 1],
    ["k2", "linearizable", 1],
  ]);
});

test("a slow batch holds no other up, and each caller waits for its own time only", async () => {
  let release = (): void => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  const { contexts, lookup } = await start(async (batch) => {
    if (batch.keys[0]?.[0] === 1) await held;
    return routesOf(batch);
  });
  const startMs = performance.now();
  const [patient, hasty] = [lookup(1), lookup(2, 50)];
  expect(await hasty).toBe("TRANSIENT");
  expect(await lookup(3)).toBe("1.3");
  release();
  expect(await patient).toBe("1.1");
  const [batch] = contexts;
  expect(batch?.timeoutMs).toBeGreaterThan(5_000 - (performance.now() - startMs));
  expect(batch?.timeoutMs).toBeLessThanOrEqual(5_000);
});

test("a refusal of the whole is everybody's, but not what is wrong with the batch as such", async () => {
  const whole = await start(() => failed(refusal("UNOWNED", "no", { retryAfterMs: 7 })));
  expect(await Promise.all([whole.lookup(1), whole.lookup(2)])).toEqual(["UNOWNED", "UNOWNED"]);
  const tooLarge = await start(() => failed(refusal("INVALID", "ask for fewer keys")));
  const answers = await Promise.all([tooLarge.lookup(1), tooLarge.lookup(2)]);
  expect(answers).toEqual(["NOT_FOUND", "NOT_FOUND"]);
  const { channel, lookup } = await start();
  const longKey = { ...LOOKUP, key: new Uint8Array(KEY_BYTES_MAX + 1) };
  const { directory } = channel(GATHERED).services;
  const [refused, other] = await Promise.all([
    directory.lookup(longKey, { timeoutMs: 5_000 }),
    lookup(5),
  ]);
  expect(refused).toMatchObject({ ok: false, error: { reason: "INVALID", field: "key" } });
  expect(other).toBe("1.5");
});

test("a server that closes answers what it has taken, and refuses the rest as TRANSIENT", async () => {
  const closing = latch();
  const { lookup, server } = await start(async (batch) => {
    await closing.opened;
    await holdFor(100);
    return routesOf(batch);
  });
  const taken = lookup(1);
  await until(() => server.load().calls === 1);
  const closed = server.close(2_000);
  closing.open();
  expect(await taken).toBe("1.1");
  expect(await lookup(2)).toBe("TRANSIENT");
  await closed;
});

test("a bug in the service is INTERNAL for its batch, and the stream goes on", async () => {
  const { logged, lookup } = await start((batch) => {
    if (batch.keys[0]?.[0] === 1) throw new Error("a bug");
    return routesOf(batch);
  });
  expect(await lookup(1)).toBe("INTERNAL");
  expect(logged).toEqual(["serviceFailed"]);
  expect(await lookup(2)).toBe("1.2");
});

test("look-ups that get no answer hold up no others, however many there are", async () => {
  const { lookup } = await start((batch) =>
    batch.keys[0]?.[0] === 1 ? new Promise(() => {}) : routesOf(batch),
  );
  const stuck: Promise<string | undefined>[] = [];
  for (let turn = 0; turn < 100; turn++) {
    stuck.push(lookup(1, 300));
    await pace(0);
  }
  // Past the stream, when that has enough under way.
  expect(["1.2", "NOT_FOUND"]).toContain(await lookup(2));
  await Promise.all(stuck);
  expect(["1.3", "NOT_FOUND"]).toContain(await lookup(3));
});

test("a client that asks for nothing leaves its stream to others, who do without meanwhile", async () => {
  const { channel, lookup } = await start(routesOf, { lookupStreamsMax: 1 });
  expect(await lookup(1)).toBe("1.1");
  const { directory } = channel(GATHERED).services;
  const other = async (): Promise<string> => {
    const found = await directory.lookup(LOOKUP, { timeoutMs: WAIT_MS });
    return found.ok ? "on a stream" : found.error.message;
  };
  expect(await other()).toBe("asked alone");
  await until(async () => (await other()) === "on a stream");
  expect(await lookup(4)).toBe("NOT_FOUND");
});

test("a reader that takes no answers costs a bounded number of bytes, and loses none", async () => {
  const bound = new Uint8Array(4_000);
  const span = { startKey: bound, endKey: Uint8Array.of(...bound, 1) };
  const wide = { ...route, descriptor: { ...route.descriptor, span } };
  let release = (): void => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  const { batches, server } = await start(async () => {
    await held;
    const routes = Array.from({ length: 100 }, () => wide);
    return ok({ header: HEADER, routes, routeOfKey: [0], staleness: undefined });
  });
  const call = rawCall(server.address, LOOKUP_STREAM.path, 0);
  const { keyspace, key, read } = LOOKUP;
  for (let id = 1; id <= 24; id++) {
    const batch = ok({ keyspace, keys: [key], read });
    void call.send(LOOKUP_STREAM.encodeRequest({ id, timeoutMs: 60_000, batch }));
  }
  await until(() => batches.length === 24);
  const before = process.memoryUsage().arrayBuffers;
  release();
  await until(() => server.load().calls === 0);
  await quietWindow(100);
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(20_000_000);
  call.read();
  await until(() => call.messages.length === 24);
});

test("a stream that was refused keeps its place while its reader takes nothing", async () => {
  const { batches, server } = await start(routesOf, { lookupStreamsMax: 1 });
  const call = rawCall(server.address, LOOKUP_STREAM.path, 0);
  const { keyspace, key, read } = LOOKUP;
  const batch = ok({ keyspace, keys: [key], read });
  await call.send(LOOKUP_STREAM.encodeRequest({ id: 1, timeoutMs: 5_000, batch }));
  await until(() => batches.length === 1);
  await call.send(Buffer.from([0xff]));
  await quietWindow(100);
  const other = rawCall(server.address, LOOKUP_STREAM.path);
  expect(await other.end()).toBe(GRPC_STATUS.RESOURCE_EXHAUSTED);
  call.read();
  expect(await call.end()).toBe(GRPC_STATUS.INVALID_ARGUMENT);
  await until(async () => {
    const next = rawCall(server.address, LOOKUP_STREAM.path);
    void next.send(LOOKUP_STREAM.encodeRequest({ id: 2, timeoutMs: 5_000, batch }));
    await until(() => next.messages.length === 1 || next.status() !== undefined);
    return next.messages.length === 1;
  });
});

test("keys that the server is to hash are a batch of their own, and get their positions", async () => {
  const { batches, channel } = await start((batch) => {
    const answer = routesOf(batch);
    const positions = batch.hashKeys ? batch.keys.map((key) => Uint8Array.of(9, ...key)) : [];
    return answer.ok ? { ...answer, value: { ...answer.value, positions } } : answer;
  });
  const { directory } = channel(GATHERED).services;
  const requests = [1, 2, 3].map((n) => ({ ...LOOKUP, key: Uint8Array.of(n), hashKey: n !== 2 }));
  const answers = await Promise.all(
    requests.map((request) => directory.lookup(request, { timeoutMs: 5_000 })),
  );
  const positions = answers.map((answer) => answer.ok && answer.value.position);
  expect(positions).toEqual([Uint8Array.of(9, 1), undefined, Uint8Array.of(9, 3)]);
  expect(batches.map(({ keys }) => keys.length)).toEqual([2, 1]);
});
