/** Concurrent grants share a call, and each keeps its own request id, deadline and outcome. */

import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { failed, type Result } from "../../../../src/common/base/result.ts";
import type {
  GrantAnswer,
  GrantEachAnswer,
  GrantEachRequest,
} from "../../../../src/common/wire/api.ts";
import type { CallContext, Unary } from "../../../../src/common/wire/api-services.ts";
import { encodeExactly } from "../../../../src/common/wire/exact-request.ts";
import { METHODS } from "../../../../src/common/wire/methods.ts";
import { refusal } from "../../../../src/common/wire/refusal.ts";
import type { MethodRow } from "../../../../src/common/wire/rpc.ts";
import {
  BATCH_GRANTS_MAX,
  BATCH_GRANTS_MIN,
  CROWDED_GRANTS,
  HOLD_MS,
} from "../../../../src/library/client/calls/grant-batches.ts";
import type { ServerChannel } from "../../../../src/library/client/channel.ts";
import type { CoordinationError } from "../../../../src/library/client/errors.ts";
import { grantItem } from "../../../kit/values.ts";
import { clusterWith, join } from "../../../kit/virtual/calls.ts";
import { clientOf, VirtualClients } from "../../../kit/virtual/clients.ts";
import { SHARD, type VirtualClusterOptions } from "../../../kit/virtual/cluster.ts";
import { pass } from "../../../kit/virtual/time.ts";
import { keyspace, scanned } from "../../../directory/server/spans/world.ts";
import { there } from "../../../kit/there.ts";

const keyOf = (at: number) => String(1_000 + at);

type Ended = Partial<GrantAnswer & CoordinationError>;

/** Grants are checked and copied on their way, as over gRPC. */
function withCodecs(channel: ServerChannel): ServerChannel {
  const ownership: Record<string, unknown> = channel.services.ownership;
  for (const method of ["grant", "grantEach"] as const) {
    const row = METHODS.ownership[method] as MethodRow<unknown, unknown>;
    const send = ownership[method] as Unary<unknown, unknown>;
    ownership[method] = async (request: unknown, context: CallContext) => {
      const bytes = encodeExactly(row, request);
      const read = bytes.ok ? row.decodeRequest(bytes.value) : bytes;
      const answer = read.ok ? await send(read.value, context) : read;
      return answer.ok ? row.decodeAnswer(row.encodeAnswer(answer.value)) : answer;
    };
  }
  return channel;
}

async function setUp(count: number, options: VirtualClusterOptions = {}, keyBytes = 0) {
  const keys = Array.from({ length: count - 1 }, (_, at) => keyOf(at + 1).padEnd(keyBytes, "x"));
  const cluster = await clusterWith(keys, options);
  const clients = new VirtualClients(cluster);
  const endpoints = cluster.ids.map((id) => `server-${id}:1`);
  const client = clientOf(cluster.clock, endpoints, (at) => withCodecs(clients.channel(at)));
  const run = <T>(call: Promise<T>) => cluster.result(call);
  const terms = { keyspace, leaseDurationMs: 600_000, renewIntervalMs: 100_000 };
  await run(client.keyspaces.updateKeyspace(terms));
  const leader = await cluster.leader(SHARD);
  for (const nodeId of ["n1", "n2"]) await join(cluster, leader, nodeId);
  const ranges = await run(scanned(client));
  await run(client.cluster.getStatus());
  /** Resolves with the answer or the error. */
  const grant = (at: number, item = {}, limits = {}, terms = {}): Promise<Ended> => {
    const items = [{ ...grantItem(ranges[at], { nodeId: "n1" }), ...item }];
    const request = { group: SHARD, items, onlyUnowned: true, ...terms };
    return client.ownership.grant(request, limits).catch((error: CoordinationError) => error);
  };
  /** The grants from here on find the client crowded. They use the last ranges. */
  const crowd = () => Array.from({ length: CROWDED_GRANTS }, (_, at) => grant(count - 1 - at));
  const all = <T = Ended>(
    length: number,
    one: (at: number) => Promise<T> = (at) => grant(at) as never,
  ) => Array.from({ length }, (_, at) => one(at));
  const batches = () =>
    clients
      .answeredOf("grantEach")
      .map(({ request }) => (request as GrantEachRequest).grants.length);
  const owners = async () => (await run(scanned(client))).map(({ owner }) => owner?.nodeId);
  const settle = <T>(calls: Promise<T>[]) => run(Promise.all(calls));
  return {
    all,
    batches,
    client,
    clients,
    cluster,
    crowd,
    grant,
    leader,
    owners,
    ranges,
    run,
    settle,
  };
}

const kindOf = (one: Ended) => one.outcomes?.[0].kind ?? `${one.reason} ${one.outcome}`;

test("a burst takes a few calls and entries, and each grant gets the answer of its range", async () => {
  const { all, batches, cluster, leader, ranges, settle } = await setUp(256);
  const before = cluster.entries(leader, SHARD).length;
  const answers = await settle(all(256));
  expect(batches()).toEqual([BATCH_GRANTS_MAX, 256 - CROWDED_GRANTS - BATCH_GRANTS_MAX]);
  expect(cluster.entries(leader, SHARD).length - before).toBeLessThan(CROWDED_GRANTS + 3);
  for (const [at, { header, outcomes, replayed }] of answers.entries()) {
    const { rangeId, span } = there(ranges[at]);
    const descriptor = { rangeId, span, epoch: header.revision, owner: { nodeId: "n1" } };
    expect(outcomes).toMatchObject([{ rangeId, kind: "granted", range: { descriptor } }]);
    expect(replayed).toBe(false);
  }
});

test.each([
  [BATCH_GRANTS_MIN - 1, []],
  [BATCH_GRANTS_MIN, [BATCH_GRANTS_MIN]],
])("%i grants behind a crowd make the batches %j", async (count, sizes) => {
  const { all, batches, crowd, settle } = await setUp(40);
  const answers = await settle([...crowd(), ...all(count)]);
  expect(new Set(answers.map(kindOf))).toEqual(new Set(["granted"]));
  expect(batches()).toEqual(sizes);
});

test("a small batch waits only briefly for grants that are stuck", async () => {
  const { all, clients, cluster, crowd, settle } = await setUp(40);
  clients.tamper = ({ method }, answer) => (method === "grant" ? undefined : answer);
  void crowd();
  const startMs = cluster.clock.nowMs();
  const endsMs = await settle(all(8).map((one) => one.then(() => cluster.clock.nowMs())));
  expect(Math.min(...endsMs) - startMs).toBeGreaterThanOrEqual(HOLD_MS);
  expect(Math.max(...endsMs) - startMs).toBeLessThan(2 * HOLD_MS);
});

test.each([
  ["a stale epoch", { expectedDescriptorRevision: 1 }],
  ["a node without a session", { nodeId: "nobody" }],
  ["an unknown range", { rangeId: "1.999.0" }],
  ["a name that the wire rejects", { nodeId: "no spaces" }],
  ["a value of the wrong type", { nodeId: 7 }],
  ["a number that no field holds", { expectedEpoch: -1 }],
])("a grant with %s fails as it does alone, and leaves the others alone", async (_, item) => {
  const { all, crowd, grant, run, settle } = await setUp(40);
  const alone = await run(grant(3, item));
  const answers = await settle([...crowd(), ...all(10, (at) => grant(at, at === 3 ? item : {}))]);
  const [shared] = answers.splice(CROWDED_GRANTS + 3, 1);
  expect(new Set(answers.map(kindOf))).toEqual(new Set(["granted"]));
  const facts = ({ attempts, message, outcome, reason, refusal: why }: Ended) => {
    const { descriptors, field } = there(why);
    return { message, outcome, reason, descriptors, field, last: attempts.at(-1)?.reason };
  };
  expect(alone.outcome).toBe("notApplied");
  expect(facts(shared)).toEqual(facts(alone));
  expect(shared.requestId.sequence).toBeGreaterThan(alone.requestId.sequence);
});

test("of two grants of one range in a batch, the first wins", async () => {
  const { all, crowd, grant, owners, settle } = await setUp(40);
  const answers = await settle([...crowd(), ...all(8), grant(0, { nodeId: "n2" })]);
  expect(kindOf(answers.at(-1))).toBe("STALE_EPOCH notApplied");
  expect((await owners())[0]).toBe("n1");
});

test("a caller may reuse its request for the next grant", async () => {
  const { client, crowd, owners, ranges, settle } = await setUp(40);
  const request = { group: SHARD, items: [grantItem(ranges[0], { nodeId: "n2" })] };
  const calls = crowd();
  for (const { rangeId } of ranges.slice(0, 8)) {
    request.items[0].rangeId = rangeId;
    calls.push(client.ownership.grant(request));
  }
  await settle(calls);
  expect((await owners()).filter((owner) => owner === "n2")).toHaveLength(8);
});

test("the history has each grant's own reason, also for a successor", async () => {
  const { all, batches, client, crowd, grant, ranges, run, settle } = await setUp(40);
  await settle(all(8));
  ranges.splice(0, 40, ...(await run(scanned(client))));
  const terms = (at: number) => ({ onlyUnowned: false, reason: `reason ${at % 2}` });
  await settle([...crowd(), ...all(8, (at) => grant(at, { nodeId: "n2" }, {}, terms(at)))]);
  expect(batches()).toEqual([4, 4]);
  for (const at of [0, 1]) {
    const owner = there(ranges[at]?.owner);
    await run(client.ownership.release({ owner, group: SHARD, ranges: ranges.slice(at, at + 1) }));
    const page = await run(client.directory.getHistory({ keyspace, key: utf8ToBytes(keyOf(at)) }));
    expect(page.events.at(-1)).toMatchObject({ cause: "granted", reason: `reason ${at}` });
  }
});

test("a batch whose answer is lost is replayed, and not run again", async () => {
  const { all, clients, crowd, settle } = await setUp(40);
  let lost: Result<GrantEachAnswer, unknown> | undefined;
  clients.tamper = ({ method }, answer) =>
    method === "grantEach" && lost === undefined ? void (lost = answer as typeof lost) : answer;
  const answers = (await settle([...crowd(), ...all(8)])).slice(CROWDED_GRANTS);
  const header = { revision: lost?.ok && lost.value.header.revision };
  for (const answer of answers) expect(answer).toMatchObject({ replayed: true, header });
});

test("each grant ends at its own deadline, and its id repeats it alone", async () => {
  const { all, batches, clients, cluster, crowd, grant, run, settle } = await setUp(40);
  void crowd();
  clients.tamper = () => undefined;
  const startMs = cluster.clock.nowMs();
  const deadlineOf = (at: number) => [1_000, 1_100, 4_000][at % 3];
  const ended = await settle(
    all(12, async (at) => {
      const error = await grant(at, {}, { deadlineMs: deadlineOf(at) });
      return { error, tookMs: cluster.clock.nowMs() - startMs };
    }),
  );
  expect(batches().length).toBeGreaterThan(1);
  clients.tamper = (_call, answer) => answer;
  for (const [at, { error, tookMs }] of ended.entries()) {
    expect(Math.abs(tookMs - deadlineOf(at))).toBeLessThan(10);
    expect(kindOf(error)).toBe("UNCERTAIN unknown");
    const again = await run(grant(at, {}, {}, { requestId: error.requestId }));
    expect(again).toMatchObject({ replayed: true, outcomes: [{ kind: "granted" }] });
  }
});

test("a cancelled grant ends at once, and later attempts of its batch leave it out", async () => {
  const { all, batches, cluster, crowd, grant, owners, run, settle } = await setUp(40);
  const [early, late] = [new AbortController(), new AbortController()];
  const signals = [early.signal, late.signal];
  const { ownership } = cluster.core(await cluster.leader(SHARD)).services;
  const served = ownership.grantEach;
  ownership.grantEach = async () => {
    ownership.grantEach = served;
    late.abort();
    return failed(refusal("OVERLOADED", "full", { retryAfterMs: 100 }));
  };
  const calls = [...crowd(), ...all(8, (at) => grant(at, {}, { signal: signals[at] }))];
  early.abort();
  const answers = (await settle(calls)).slice(CROWDED_GRANTS).map(kindOf);
  expect(answers.slice(0, 3)).toEqual(["TRANSIENT notApplied", "UNCERTAIN unknown", "granted"]);
  expect(batches()).toEqual([7, 6]);
  await run(pass(cluster.clock, 1_000));
  expect((await owners()).slice(0, 8)).toEqual([
    undefined,
    undefined,
    ...Array.from({ length: 6 }, () => "n1"),
  ]);
});

test("closing the client ends the grants that wait and those that were sent", async () => {
  const { all, client, clients, cluster, crowd, run, settle } = await setUp(120);
  clients.tamper = () => undefined;
  const sent = [...crowd(), ...all(64)];
  await run(pass(cluster.clock, 5));
  const waiting = all(8);
  client.close();
  expect(new Set((await settle(sent)).map(kindOf))).toEqual(new Set(["UNCERTAIN unknown"]));
  expect(new Set((await settle(waiting)).map(kindOf))).toEqual(new Set(["TRANSIENT notApplied"]));
});

test("a channel of an earlier release, which lacks the call, still gives clear errors", async () => {
  const { clients, cluster, ranges, run, settle } = await setUp(40);
  const older = clientOf(
    cluster.clock,
    ["server-1:1"],
    (address) => {
      const channel = clients.channel(address);
      Reflect.deleteProperty(channel.services.ownership, "grantEach");
      return channel;
    },
    { seed: 2 },
  );
  await run(older.newRequestId(SHARD));
  const calls = ranges.map((range): Promise<Ended> => {
    const items = [grantItem(range, { nodeId: "nobody" })];
    const request = { group: SHARD, items, onlyUnowned: true };
    return older.ownership.grant(request).catch((error: CoordinationError) => error);
  });
  const outcomes = (await settle(calls)).map(({ outcome }) => outcome);
  expect(new Set(outcomes)).toEqual(new Set(["notApplied"]));
});

test("grants whose records do not fit in one answer go on alone", async () => {
  const { all, clients, settle } = await setUp(144, {}, 4_000);
  expect(new Set((await settle(all(144))).map(kindOf))).toEqual(new Set(["granted"]));
  const alone = clients.answeredOf("grant").length - CROWDED_GRANTS;
  expect(alone).toBeGreaterThan(0);
  expect(alone).toBeLessThan(64);
});

test("grants follow a split, and one that ran before it is replayed", async () => {
  const { all, clients, cluster, crowd, grant, owners, run, settle } = await setUp(60);
  clients.tamper = ({ method }, answer) => (method === "grantEach" ? undefined : answer);
  const before = [...crowd(), ...all(20, (at) => grant(at, {}, { deadlineMs: 60_000 }))];
  await cluster.until(() => clients.answeredOf("grantEach").length > 0);
  await cluster.split(keyspace, keyOf(10));
  clients.tamper = (_call, answer) => answer;
  const replays = (await settle(before)).slice(CROWDED_GRANTS);
  expect(replays.filter(({ replayed }) => replayed)).toHaveLength(20);
  await run(pass(cluster.clock, 100));
  const moved = await settle(all(24, (at) => grant(20 + at)));
  expect(new Set(moved.map(({ header }) => header.group))).toEqual(new Set([2]));
  expect(new Set(await owners())).toEqual(new Set(["n1"]));
});

test.each([1, 2])("through faults, no grant misstates its outcome (seed %i)", async (seed) => {
  const { batches, client, clients, cluster, grant, run, settle } = await setUp(400, { seed });
  const prng = Prng.fromSeed(seed);
  clients.tamper = (_call, answer) => (prng.chance(0.3) ? undefined : answer);
  const calls: Promise<{ at: number; nodeId: string; end: Ended }>[] = [];
  for (let burst = 0; burst < 8; burst++) {
    for (let count = 0; count < 100; count++) {
      const [at, nodeId] = [prng.nextInteger(0, 399), prng.pick(["n1", "n2"])];
      const deadlineMs = prng.pick([250, 700, 10_000]);
      calls.push(grant(at, { nodeId }, { deadlineMs }).then((end) => ({ at, nodeId, end })));
    }
    await run(pass(cluster.clock, prng.nextInteger(0, 30)));
    const victim = prng.pick(cluster.ids);
    cluster.crash(victim);
    await run(pass(cluster.clock, prng.nextInteger(0, 900)));
    cluster.restart(victim);
  }
  const ends = await settle(calls);
  clients.tamper = (_call, answer) => answer;
  expect(batches().length).toBeGreaterThan(5);
  for (const [at, { epoch, owner }] of (await run(scanned(client))).entries()) {
    const own = ends.filter((one) => one.at === at);
    const won = own.filter(({ end }) => kindOf(end) === "granted");
    const possible = own.filter(({ end }) => end.outcome !== "notApplied");
    expect(won.length).toBeLessThanOrEqual(1);
    for (const { end, nodeId } of won)
      expect([end.header.revision, nodeId]).toEqual([epoch, owner?.nodeId]);
    if (owner) expect(possible.map(({ nodeId }) => nodeId)).toContain(owner.nodeId);
  }
});
