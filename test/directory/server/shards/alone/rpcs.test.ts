/** Every RPC against a dead shard and against a frozen holder (law 41). */

import { expect, test } from "vitest";
import { EMPTY_BYTES, utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import type { Result } from "../../../../../src/common/base/result.ts";
import { WHOLE_SPAN } from "../../../../../src/common/base/span.ts";
import type { CoordinationError } from "../../../../../src/library/client/errors.ts";
import type { Descriptor, Owner, Refusal } from "../../../../../src/common/wire/api.ts";
import { methodRows } from "../../../../../src/common/wire/methods.ts";
import { ROOT } from "../../../../kit/virtual/cluster.ts";
import { there } from "../../../../kit/there.ts";
import { FAULTS, HEALTHY as group, NAMES_DEAD_SHARD, Outage } from "./outage.ts";

/** These are read anew before each call. The ranges are two neighbours in "map". */
interface Facts {
  readonly owner: Owner;
  readonly left: Descriptor;
  readonly right: Descriptor;
}

interface Expected {
  /** The reason with which a healthy cluster rejects the request too. */
  readonly rejected?: string;
  readonly needsAll?: true;
}

type Row = readonly [string, object | ((facts: Facts) => object), Expected?];

const keyspace = "map";
const key = utf8ToBytes("x");
const ALL = { needsAll: true } as const;
const NOT_FOUND = { rejected: "NOT_FOUND" };
const PARTIAL = { allowPartial: true };
const TERMS = { leaseDurationMs: 60_000, renewIntervalMs: 1_000 };
const NEW = { kind: "range", leaseMode: "exclusive", dataKind: "local", ...TERMS };
const IMPORT = { keyspace: "new", importId: "i" };
const NODE = { dataUuid: "ab".repeat(16), addresses: ["x:1"], zone: "", labels: {}, capacity: 0 };
const WAITS = { ownersStopped: true, acceptDataLoss: false };
const LOAD = {
  sequence: 1,
  elapsedMs: 1_000,
  nodeRequests: 0,
  maxRequestsPerSecond: 0,
  ranges: [],
};
const MEMBERS = { addServerIds: [], promoteServerIds: [], removeServerIds: [3], dryRun: true };

const own =
  (more: object = {}) =>
  ({ owner }: Facts) => ({ owner, group, ...more });
const byId = ({ left }: Facts) => ({ rangeId: left.rangeId });
const held = ({ left, owner }: Facts) => ({ owner, group, ranges: [left] });
const expected = ({ descriptorRevision, epoch, rangeId }: Descriptor) => ({
  rangeId,
  expectedEpoch: epoch,
  expectedDescriptorRevision: descriptorRevision,
});

/** The rows run in this order, on one cluster. */
const ROWS: readonly Row[] = [
  ["lookup", { keyspace, key }],
  ["lookup", { keyspace: "wide", key }],
  ["lookup", { keyspace: "lost", key }, ALL],
  ["lookupBatch", { keyspace: "wide", keys: [key] }],
  ["getRange", byId],
  ["listRanges", { keyspace }],
  ["listRanges", { keyspace: "wide", span: { startKey: key } }],
  ["summarizeRanges", { keyspace, span: WHOLE_SPAN, buckets: 2 }],
  ["getHistory", { keyspace, key }],
  ["lookupAt", ({ left }) => ({ keyspace, key, revision: left.descriptorRevision })],
  ["listEvents", { group }],
  ["explainRange", byId],
  ["watch", { keyspace }],
  ["watch", { keyspace: "wide", span: { startKey: key } }],
  ["watchShardMap", {}],
  ["listWatches", {}],
  ["getRevocations", { knownDigests: [] }],
  ["getCallerSecret", {}],
  ["getVerdict", {}],
  ["getStatus", {}],
  ["listShards", {}],
  ["listKeyspaces", {}, ALL],
  ["listKeyspaces", PARTIAL],
  ["listKeyspaces", { skipCounts: true }],
  ["listNodes", {}, ALL],
  ["listNodes", PARTIAL],
  ["describeNode", { nodeId: "a" }, ALL],
  ["describeNode", { nodeId: "a", ...PARTIAL }],
  ["canStop", { nodeIds: ["a"] }, ALL],
  ["createKeyspace", { ...NEW, name: "new", shard: group }],
  ["createKeyspace", { ...NEW, name: "copies", replicas: 3, minInSync: 2 }],
  ["updateKeyspace", { keyspace: "copies", minInSync: 3 }],
  ["updateKeyspace", { keyspace, ...TERMS }],
  ["defineRanges", { keyspace: "copies", splitKeys: [key] }],
  ["stageImport", { ...IMPORT, part: 0, rows: [{ startKey: EMPTY_BYTES }] }],
  ["commitImport", { ...IMPORT, rowCount: 1 }],
  ["abortImport", IMPORT],
  ["deleteKeyspace", { keyspace: "new" }],
  ["updateBalancing", { keyspace: "kv", adviseOnly: true }],
  ["pauseBalancer", { durationMs: 1_000 }],
  ["getBalancer", { keyspace: "kv" }],
  ["getLoad", { keyspace: "kv", limit: 1, askLeader: true }],
  ["register", { ...NODE, nodeId: "x", keyspaces: [keyspace], severalShards: true }],
  ["openSession", own()],
  [
    "grant",
    ({ left }) => ({
      group,
      items: [{ ...expected(left), nodeId: "x" }],
      requireData: true,
      onlyUnowned: false,
    }),
  ],
  ["accept", held],
  [
    "renew",
    ({ left, owner }) => ({
      owner,
      group,
      asOf: left.epoch,
      except: [],
      pair: { sequence: 1, nonce: 1 },
      known: [],
    }),
  ],
  ["closeSession", own(), { rejected: "LEASE_HELD" }],
  ["reportEpochs", own({ marks: [], isLast: true })],
  ["reportLoad", own(LOAD)],
  ["reportReadiness", own({ sequence: 1, keyspaces: [], unready: [], handOvers: [] })],
  ["reportUnreachable", { group, nodeId: "x", address: "x:1", why: "refused" }],
  ["reportKeyRules", { keyspace, gateway: "g", rules: ["host"] }],
  ["reportLinks", { keyspace, senderId: "s", isProxy: true, isReady: true, links: [] }],
  ["checkIn", own({ address: "x:2", deleted: [] })],
  ["getCopy", ({ left }) => ({ ...left, nodeId: "a", copyId: 1 }), NOT_FOUND],
  [
    "reportCopies",
    ({ left, owner }) => ({
      owner,
      group,
      reports: [{ ...left, event: "failed", copyId: 1, nodeId: "a" }],
    }),
  ],
  ["startCheck", { group }],
  ["getCheck", { group }],
  ["acceptStore", { group, nodeId: "a" }],
  ["previewLoss", { group, nodeId: "a", rangeIds: [] }],
  ["reportHoldings", own({ checkId: 1, holdings: [] })],
  ["startMove", ({ left }) => ({ group, ...expected(left), toNodeId: "a" })],
  ["getMove", { group, moveId: 1 }, NOT_FOUND],
  ["abortMove", { group, moveId: 1 }, NOT_FOUND],
  ["reverseMove", { group, moveId: 1 }, NOT_FOUND],
  ["listMoves", { group, keyspace }],
  [
    "grantEach",
    ({ left }) => ({
      clientId: "each",
      seenRevision: left.descriptorRevision,
      acknowledgedBelow: 0,
      group,
      grants: [{ sequence: 1, item: { ...expected(left), nodeId: "nobody" } }],
    }),
  ],
  ["withdrawSuccessor", ({ left }) => ({ group, ...expected(left) })],
  ["refuseBounds", ({ left, owner }) => ({ ...left, owner, wishRevision: 1, why: "no" })],
  ["release", held],
  ["mergeRanges", ({ left, right }) => ({ group, left: expected(left), right: expected(right) })],
  ["splitRange", ({ left }) => ({ group, range: expected(left), splitKey: utf8ToBytes("g") })],
  ["setAddresses", own({ sequence: 1, addresses: ["x:3"] }), ALL],
  ["claimKeyRules", own({ keyspace: "kv", rules: ["host"] })],
  ["updateNode", { nodeId: "x", capacity: 2 }],
  ["logStorePosition", own({ position: 1, isFinal: false })],
  ["drainNode", { nodeId: "x" }],
  ["register", { ...NODE, nodeId: "y", severalShards: true }],
  [
    "register",
    { ...NODE, nodeId: "y", dataUuid: "cd".repeat(16), keyspaces: [keyspace], severalShards: true },
    { ...ALL, rejected: "NODE_ID_TAKEN" },
  ],
  ["removeNode", { nodeId: "y" }, ALL],
  ["readBackup", { backupId: "", page: 0 }, ALL],
  ["issueDataPass", { group, keyspace, nodeId: "x", mayImport: false }],
  ["checkDataPass", { group, nodeId: "x", pass: "none" }, NOT_FOUND],
  ["getRestoreStatus", {}, ALL],
  ["resumeGrants", WAITS, ALL],
  ["checkLineage", { nodeId: "x", dataUuid: "ab".repeat(16), epochs: [], generation: 0 }],
  ["adoptNode", { nodeId: "x" }, { ...ALL, ...NOT_FOUND }],
  ["raiseFleetVersion", {}, ALL],
  ["recover", { ...WAITS, apply: false, generation: 0, waitForNodes: [] }, { rejected: "DENIED" }],
  ["transferLeader", { group: 0, toServerId: 7 }, { rejected: "LEADER_STAYS" }],
  ["changeMembers", { group: 0, asOf: 0, ...MEMBERS }],
  [
    "putServer",
    {
      serverId: 8,
      grpcAddress: "s:1",
      peerAddress: "s:2",
      httpAddress: "s:3",
      storeUuid: "ef".repeat(16),
    },
  ],
  ["removeServer", { serverId: 8 }, ALL],
  ["enableShards", {}],
  ["moveShard", { group, serverIds: [1, 2, 3] }],
  ["splitShard", { keyspace, key: utf8ToBytes("t") }],
  ["abandonShardSplit", { group: 9 }, NOT_FOUND],
];

test("every RPC has a row", () => {
  expect(new Set(ROWS.map(([name]) => name))).toEqual(
    new Set(methodRows().map(({ method }) => method)),
  );
});

test.each(FAULTS)("every RPC with $name", { timeout: 120_000 }, async (fault) => {
  const outage = await Outage.start(fault);
  const wrong: string[] = [];
  for (const [name, make, { needsAll, rejected = "ok" } = {}] of ROWS) {
    const owner = { nodeId: "x", incarnation: outage.cluster.root.nodes.get("x")?.incarnation };
    const [left, right] = [await outage.range(keyspace, "a"), await outage.range(keyspace, "g")];
    const request = typeof make === "function" ? (make({ owner, left, right }) as object) : make;
    const { tookMs, value } = await outage.timed(() => outcomeOf(outage, name, request));
    const isRight =
      needsAll && fault.isDead
        ? /^(TRANSIENT|UNCERTAIN)/.test(value) && NAMES_DEAD_SHARD.test(value)
        : value.startsWith(rejected) && tookMs <= fault.limitMs;
    if (!isRight) wrong.push(`${name} after ${Math.round(tookMs)} ms: ${value}`);
  }
  expect(wrong).toEqual([]);
});

type Methods = Record<
  string,
  (request: object, context?: object) => Promise<Result<unknown, Refusal>>
>;

/** A call that is meant for one server has no method in the client, and is sent only once. */
async function outcomeOf(outage: Outage, name: string, request: object): Promise<string> {
  const { row, service } = there(methodRows().find(({ method }) => method === name));
  const client = outage.client();
  try {
    const stub = (client[service] as unknown as Methods)[name];
    if (row.kind === "serverStream") {
      const frames = name === "watch" ? client.watch(request) : client.watchShardMap();
      await frames[Symbol.asyncIterator]().next();
    } else if (stub === undefined) {
      const server = "group" in request ? await outage.cluster.leader(ROOT) : outage.fault.entry;
      const methods = outage.cluster.at(server)[service] as unknown as Methods;
      const answer = await there(methods[name])(request, { timeoutMs: 5_000 });
      if (!answer.ok) return `${answer.error.reason}: ${answer.error.message}`;
    } else await stub(request);
    return "ok";
  } catch (error) {
    const { message, reason } = error as CoordinationError;
    return `${reason}: ${message}`;
  } finally {
    client.close();
  }
}
