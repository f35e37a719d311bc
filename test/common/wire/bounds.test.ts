import { expect, test } from "vitest";
import { serviceOf } from "./loaded.ts";
import { methodRows } from "../../../src/common/wire/methods.ts";

// A request in the form that goes into the serializer: what any client in any language can send.
type Plain = Readonly<Record<string, unknown>>;

const requestId = { clientId: "importer-1", sequence: "7", seenRevision: "12" };
const owner = { nodeId: "node-a", incarnation: "41" };
const rangeEpochs = { owner, group: 1, ranges: [{ rangeId: "1.17.0", epoch: "17" }] };
const grantItem = {
  rangeId: "1.17.0",
  expectedEpoch: "0",
  expectedDescriptorRevision: "17",
  nodeId: "node-a",
};
const expectedRange = { rangeId: "1.17.0", expectedEpoch: "0", expectedDescriptorRevision: "17" };
const start = { bootId: "0".repeat(32), lockFile: "2049:77", startCount: "3" };
const copy = { rangeId: "1.17.0", nodeId: "node-b", copyId: "57" };
const copyReport = { ...copy, epoch: "17", event: "CAUGHT_UP" };
const pair = { sequence: "7", nonce: "123456789" };
const MAX_UINT64 = "18446744073709551615";
const TWO_53 = "9007199254740992";
const tooLongKey = Buffer.alloc(4_097);
const longName = "n".repeat(65);
const key = (text: string): Buffer => Buffer.from(text);

const singleGrant = (sequence: number) => ({ sequence: String(sequence), item: grantItem });

const VALID: Readonly<Record<string, Plain>> = {
  issueDataPass: { nodeId: "a", keyspace: "kv" },
  checkDataPass: { nodeId: "a", pass: "p" },
  lookup: { keyspace: "orders", key: key("k") },
  lookupBatch: { keyspace: "orders", keys: [key("k")] },
  getRange: { rangeId: "1.17.0" },
  listRanges: { keyspace: "orders" },
  getHistory: { keyspace: "orders" },
  lookupAt: { keyspace: "orders", revision: "7" },
  summarizeRanges: { keyspace: "orders" },
  getCallerSecret: {},
  reportKeyRules: { keyspace: "orders" },
  reportLinks: { keyspace: "orders", senderId: "s" },
  reportUnreachable: { group: 1, nodeId: "node-a", address: "10.0.0.1:7000" },
  listNodes: {},
  startMove: { requestId, ...expectedRange, toNodeId: "node-b" },
  getMove: { moveId: "57" },
  abortMove: { moveId: "57" },
  reverseMove: { moveId: "57" },
  canStop: { nodeIds: ["node-a"] },
  acceptStore: { nodeId: "node-a" },
  previewLoss: { nodeId: "node-a" },
  logStorePosition: { owner },
  checkIn: { owner, address: "10.0.0.1:7001" },
  getCopy: copy,
  reportCopies: { owner, reports: [copyReport] },
  reportHoldings: { owner, checkId: "57" },
  reportLoad: { owner, group: 1 },
  reportReadiness: { owner, group: 1 },
  getLoad: { keyspace: "orders" },
  closeSession: { owner, group: 1 },
  reportEpochs: { owner, group: 1 },
  checkLineage: { nodeId: "n", dataUuid: "0".repeat(32) },
  adoptNode: { nodeId: "n" },
  watch: {},
  register: {
    requestId,
    nodeId: "node-a",
    dataUuid: "0123456789abcdef0123456789ABCDEF",
    addresses: ["10.0.0.1:7000"],
  },
  openSession: { owner, group: 1 },
  claimKeyRules: { owner, keyspace: "kv", rules: ["host"] },
  setAddresses: { owner, sequence: "1", addresses: ["10.0.0.1:7000"] },
  accept: rangeEpochs,
  renew: { owner, group: 1, asOf: "41", pair },
  grant: { requestId, group: 1, items: [grantItem] },
  grantEach: { clientId: "c", group: 1, grants: [singleGrant(1)] },
  withdrawSuccessor: {
    requestId,
    group: 1,
    rangeId: "1.17.0",
    expectedEpoch: "17",
    expectedDescriptorRevision: "18",
  },
  release: rangeEpochs,
  splitRange: { requestId, group: 1, range: expectedRange, splitKey: key("k") },
  mergeRanges: { requestId, group: 1, left: expectedRange, right: expectedRange },
  refuseBounds: { owner, group: 1, rangeId: "1.17.0", epoch: "17", wishRevision: "18", why: "w" },
  createKeyspace: { requestId, name: "orders", kind: "RANGE" },
  updateKeyspace: { requestId, keyspace: "orders", leaseDurationMs: 10_000 },
  drainNode: { requestId, nodeId: "node-a" },
  updateNode: { requestId, nodeId: "node-a" },
  removeNode: { nodeId: "node-a" },
  describeNode: { nodeId: "node-a" },
  explainRange: { rangeId: "1.17.0" },
  updateBalancing: { requestId, keyspace: "orders" },
  pauseBalancer: { requestId, durationMs: 60_000 },
  getBalancer: { keyspace: "orders" },
  deleteKeyspace: { keyspace: "orders" },
  listKeyspaces: {},
  listShards: {},
  watchShardMap: {},
  enableShards: {},
  splitShard: { keyspace: "k" },
  moveShard: { group: 2, serverIds: [1, 2, 3] },
  abandonShardSplit: { group: 2 },
  defineRanges: { requestId, keyspace: "orders", splitKeys: [key("a"), key("b")] },
  stageImport: { keyspace: "orders", importId: "i1", rows: [{ startKey: key("") }] },
  commitImport: { keyspace: "orders", importId: "i1", rowCount: "1" },
  abortImport: { keyspace: "orders", importId: "i1" },
  getStatus: {},
  transferLeader: { group: 1, toServerId: 2 },
  changeMembers: { group: 1, addServerIds: [4], asOf: "3" },
  putServer: { serverId: 4, grpcAddress: "h:1", peerAddress: "h:2", httpAddress: "h:3" },
  removeServer: { serverId: 4 },
};

/** What is changed in the valid request of a method, and the field that the refusal must name. */
type Case = readonly [method: string, change: Plain, field: string];

const many = <T>(count: number, item: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => item(at));
const badNames = ["", longName, "a b", "a/b", "é", "a\n"];

function namesOf(method: string, field: string, protoField: string): Case[] {
  return badNames.map((bad) => [method, { [field]: bad }, protoField]);
}

const DIRECTORY: readonly Case[] = [
  ...namesOf("lookup", "keyspace", "keyspace"),
  ["lookup", { key: tooLongKey }, "key"],
  ["lookup", { read: { consistency: 9 } }, "read.consistency"],
  ["lookup", { read: { consistency: 2, atLeastRevision: TWO_53 } }, "read.at_least_revision"],
  ["lookup", { read: { consistency: 2, atLeastRevision: MAX_UINT64 } }, "read.at_least_revision"],
  ["lookup", { read: { consistency: 2, atLeastRevision: "-1" } }, "read.at_least_revision"],
  ["lookup", { read: { consistency: 1, atLeastRevision: "5" } }, "read.at_least_revision"],
  ["lookup", { read: { consistency: 3, atLeastRevision: "5" } }, "read.at_least_revision"],
  ["lookup", { read: { consistency: 1, maxStalenessMs: 5 } }, "read.max_staleness_ms"],
  ["lookupBatch", { keys: [] }, "keys"],
  ["lookupBatch", { keys: many(1_001, () => key("k")) }, "keys"],
  ["lookupBatch", { keys: [key("k"), tooLongKey] }, "keys[1]"],
  ...namesOf("getRange", "rangeId", "range_id"),
  ...namesOf("listRanges", "keyspace", "keyspace"),
  ["listRanges", { span: { startKey: key("b"), endKey: key("a") } }, "span.end_key"],
  ["listRanges", { span: { startKey: key("a"), endKey: key("a") } }, "span.end_key"],
  ["listRanges", { span: { startKey: tooLongKey } }, "span.start_key"],
  ["listRanges", { span: { endKey: tooLongKey } }, "span.end_key"],
  ["listRanges", { nodeId: "a b" }, "node_id"],
  ["listRanges", { pageSize: 10_001 }, "page_size"],
  ["listRanges", { pageSize: -1 }, "page_size"],
  ["listRanges", { pageToken: "x".repeat(40_000) }, "page_token"],
  ["listNodes", { pageSize: 10_001 }, "page_size"],
  ["listNodes", { pageToken: "x".repeat(40_000) }, "page_token"],
  ["watch", { keyspace: "a b" }, "keyspace"],
  ["watch", { span: { startKey: key("a") } }, "keyspace"],
  ["watch", { keyspace: "k", span: { startKey: key("b"), endKey: key("a") } }, "span.end_key"],
  ["watch", { nodeId: longName }, "node_id"],
  ["watch", { resumeToken: Buffer.alloc(70_000) }, "resume_token"],
];

const REQUEST_ID_USERS = ["register", "grant", "withdrawSuccessor", "createKeyspace"];
const REQUEST_IDS: readonly Case[] = [
  ...REQUEST_ID_USERS,
  "updateKeyspace",
  "defineRanges",
  "splitRange",
  "mergeRanges",
].flatMap((method): Case[] => [
  ...(method === "grant" ? [] : [[method, { requestId: null }, "request_id"] as const]),
  [method, { requestId: { ...requestId, clientId: "" } }, "request_id.client_id"],
  [method, { requestId: { ...requestId, clientId: longName } }, "request_id.client_id"],
  [method, { requestId: { ...requestId, sequence: "0" } }, "request_id.sequence"],
  [method, { requestId: { ...requestId, sequence: TWO_53 } }, "request_id.sequence"],
  [method, { requestId: { ...requestId, seenRevision: TWO_53 } }, "request_id.seen_revision"],
  [
    method,
    { requestId: { ...requestId, acknowledgedBelow: "8" } },
    "request_id.acknowledged_below",
  ],
]);

const OWNERS: readonly Case[] = [
  "openSession",
  "accept",
  "renew",
  "release",
  "refuseBounds",
].flatMap((method): Case[] => [
  [method, { owner: null }, "owner"],
  [method, { owner: { ...owner, nodeId: "" } }, "owner.node_id"],
  [method, { owner: { ...owner, incarnation: "0" } }, "owner.incarnation"],
  [method, { owner: { ...owner, incarnation: TWO_53 } }, "owner.incarnation"],
  [method, { group: 4_294_967_295 }, "group"],
]);

const OWNERSHIP: readonly Case[] = [
  ...namesOf("register", "nodeId", "node_id"),
  ["register", { dataUuid: "" }, "data_uuid"],
  ["register", { dataUuid: "0123" }, "data_uuid"],
  ["register", { dataUuid: "g".repeat(32) }, "data_uuid"],
  ["register", { dataUuid: "-".repeat(100_000) }, "data_uuid"],
  ["register", { start: { ...start, bootId: "" } }, "start.boot_id"],
  ["register", { start: { ...start, lockFile: "2049" } }, "start.lock_file"],
  ["register", { start: { ...start, lockFile: `1:${"2".repeat(21)}` } }, "start.lock_file"],
  ["register", { start: { ...start, startCount: "0" } }, "start.start_count"],
  ["register", { start: { ...start, startCount: TWO_53 } }, "start.start_count"],
  ["renew", { pair: null }, "pair"],
  ["renew", { pair: { ...pair, sequence: "0" } }, "pair.sequence"],
  ["register", { keyspaces: many(65, (at) => `k${at}`) }, "keyspaces"],
  ["register", { keyspaces: ["a b"] }, "keyspaces[0]"],
  ["createKeyspace", { reassignAfterMs: 3_600_001 }, "reassign_after_ms"],
  ["createKeyspace", { requiredLabels: { "a b": "c" } }, "required_labels"],
  ["createKeyspace", { splitKeys: [key("b"), key("a")] }, "split_keys[1]"],
  ["updateKeyspace", { reassignAfterMs: 5 }, "placement"],
  ["updateKeyspace", { leaseDurationMs: 0 }, "lease_duration_ms"],
  ["drainNode", { nodeId: "" }, "node_id"],
  ["removeNode", { incarnation: TWO_53 }, "incarnation"],
  ["deleteKeyspace", { keyspace: longName }, "keyspace"],
  ["renew", { known: many(65, () => pair) }, "known"],
  ["renew", { known: [pair, { ...pair, sequence: TWO_53 }] }, "known[1].sequence"],
  ["register", { addresses: many(9, () => "h:1") }, "addresses"],
  ["register", { addresses: ["h:1", ""] }, "addresses[1]"],
  ["register", { addresses: ["h".repeat(257)] }, "addresses[0]"],
  ["register", { addresses: ["h 1"] }, "addresses[0]"],
  ["register", { member: "a b" }, "member"],
  ["register", { member: "m".repeat(65) }, "member"],
  ["register", { zone: "a b" }, "zone"],
  ["register", { zone: longName }, "zone"],
  ["register", { labels: Object.fromEntries(many(33, (at) => [`l${at}`, ""])) }, "labels"],
  ["register", { labels: { "": "x" } }, "labels"],
  ["register", { labels: { [longName]: "x" } }, "labels"],
  ["register", { labels: { rack: "x".repeat(257) } }, 'labels["rack"]'],
  ["register", { capacity: TWO_53 }, "capacity"],
  ...["accept", "release"].flatMap((method): Case[] => [
    [method, { ranges: [] }, "ranges"],
    [method, { ranges: many(1_001, () => ({ rangeId: "r", epoch: "1" })) }, "ranges"],
    [method, { ranges: [{ rangeId: "", epoch: "1" }] }, "ranges[0].range_id"],
    [method, { ranges: [{ rangeId: "r", epoch: "0" }] }, "ranges[0].epoch"],
    [method, { ranges: [{ rangeId: "r", epoch: TWO_53 }] }, "ranges[0].epoch"],
  ]),
  ["renew", { asOf: TWO_53 }, "as_of"],
  ["renew", { except: many(257, () => ({ keyspace: "k", span: {} })) }, "except"],
  ["renew", { except: [{ keyspace: "", span: {} }] }, "except[0].keyspace"],
  ["renew", { except: [{ keyspace: "k" }] }, "except[0].span"],
  [
    "renew",
    { except: [{ keyspace: "k", span: { startKey: key("b"), endKey: key("a") } }] },
    "except[0].span.end_key",
  ],
  ["grant", { items: [] }, "items"],
  ["grant", { items: many(1_001, (at) => ({ ...grantItem, rangeId: `r${at}` })) }, "items"],
  ["grant", { items: [grantItem, grantItem] }, "items[1].range_id"],
  ["grant", { items: [{ ...grantItem, rangeId: "" }] }, "items[0].range_id"],
  ["grant", { items: [{ ...grantItem, expectedEpoch: TWO_53 }] }, "items[0].expected_epoch"],
  [
    "grant",
    { items: [{ ...grantItem, expectedDescriptorRevision: "0" }] },
    "items[0].expected_descriptor_revision",
  ],
  ["grant", { items: [{ ...grantItem, nodeId: "" }] }, "items[0].node_id"],
  ["grant", { items: [{ ...grantItem, incarnation: TWO_53 }] }, "items[0].incarnation"],
  ["grant", { group: 4_294_967_295 }, "group"],
  ["grant", { nowWhy: "w".repeat(257) }, "now_why"],
  ["grant", { nowWhy: "w", handOver: true }, "now_why"],
  ["grant", { nowWhy: "w", onlyUnowned: true }, "now_why"],
  ["grantEach", { grants: [] }, "grants"],
  ["grantEach", { grants: many(257, (at) => singleGrant(at + 1)) }, "grants"],
  ["grantEach", { grants: [singleGrant(2), singleGrant(2)] }, "grants[1].sequence"],
  ["grantEach", { acknowledgedBelow: "2" }, "grants[0].sequence"],
  ["grantEach", { group: 0 }, "group"],
  ...namesOf("withdrawSuccessor", "rangeId", "range_id"),
  ["withdrawSuccessor", { expectedEpoch: "0" }, "expected_epoch"],
  ["withdrawSuccessor", { expectedDescriptorRevision: "0" }, "expected_descriptor_revision"],
  ["splitRange", { range: null }, "range"],
  ["splitRange", { range: { ...expectedRange, rangeId: "" } }, "range.range_id"],
  [
    "splitRange",
    { range: { ...expectedRange, expectedDescriptorRevision: "0" } },
    "range.expected_descriptor_revision",
  ],
  ["splitRange", { splitKey: key("") }, "split_key"],
  ["splitRange", { splitKey: tooLongKey }, "split_key"],
  ["mergeRanges", { right: { ...expectedRange, expectedEpoch: TWO_53 } }, "right.expected_epoch"],
  ["claimKeyRules", { rules: [""] }, "rules[0]"],
  ["setAddresses", { sequence: "0" }, "sequence"],
  ["setAddresses", { addresses: [] }, "addresses"],
  ["refuseBounds", { epoch: "0" }, "epoch"],
  ["refuseBounds", { wishRevision: "0" }, "wish_revision"],
  ["refuseBounds", { why: "" }, "why"],
  ["refuseBounds", { why: "w".repeat(257) }, "why"],
];

/** Lease terms in milliseconds: zero is a default, everything else is taken or refused. */
const DURATIONS: readonly Case[] = [
  ...["createKeyspace", "updateKeyspace"].flatMap((method): Case[] => [
    ...[1, 1_499, 600_001, 86_400_000, 4_294_967_295, -1].map((leaseDurationMs): Case => [
      method,
      { leaseDurationMs },
      "lease_duration_ms",
    ]),
    ...[1, 499, 3_334, 4_294_967_295, -1].map((renewIntervalMs): Case => [
      method,
      { renewIntervalMs },
      "renew_interval_ms",
    ]),
  ]),
  // An update says what it wants.
  ["updateKeyspace", { leaseDurationMs: 0 }, "lease_duration_ms"],
];

const CLUSTER: readonly Case[] = [
  ["transferLeader", { group: 4_294_967_295 }, "group"],
  ["transferLeader", { toServerId: 4_294_967_295 }, "to_server_id"],
  ["changeMembers", { group: 4_294_967_295 }, "group"],
  ["changeMembers", { addServerIds: [0] }, "add_server_ids[0]"],
  [
    "changeMembers",
    { promoteServerIds: Array.from({ length: 17 }, () => 1) },
    "promote_server_ids",
  ],
  ["changeMembers", { removeServerIds: [1, 4_294_967_295] }, "remove_server_ids[1]"],
  ["changeMembers", { asOf: "9007199254740992" }, "as_of"],
  ["putServer", { serverId: 0 }, "server_id"],
  ["putServer", { grpcAddress: "h".repeat(257) }, "grpc_address"],
  ["putServer", { peerAddress: "h".repeat(257) }, "peer_address"],
  ["putServer", { httpAddress: "h".repeat(257) }, "http_address"],
  ["putServer", { storeUuid: "u".repeat(65) }, "store_uuid"],
  ["removeServer", { serverId: 0 }, "server_id"],
];

const KEYSPACES: readonly Case[] = [
  ...namesOf("createKeyspace", "name", "name"),
  ["createKeyspace", { kind: 0 }, "kind"],
  ["createKeyspace", { kind: 3 }, "kind"],
  ["createKeyspace", { kind: "HASH" }, "hash_function"],
  ["createKeyspace", { hashFunction: "GIVEN" }, "hash_function"],
  ["createKeyspace", { kind: "HASH", hashFunction: 5 }, "hash_function"],
  ["createKeyspace", { leaseMode: 3 }, "lease_mode"],
  ["createKeyspace", { dataKind: 4 }, "data_kind"],
  ["createKeyspace", { balanceBy: "BY_LOAD", placement: "MANUAL" }, "balance_by"],
  ["createKeyspace", { splitBytes: 1 }, "split_bytes"],
  ["createKeyspace", { kind: "HASH", hashFunction: "XXH64", tenantFields: 1 }, "tenant_fields"],
  ...["createKeyspace", "updateKeyspace"].flatMap((method): Case[] => [
    [method, { tenantSeparator: "::" }, "tenant_separator"],
    [method, { tenantSeparator: "é" }, "tenant_separator"],
    [method, { tenantFields: 17 }, "tenant_fields"],
    [method, { tenantSeparator: "/", tenantFields: 1 }, "tenant_fields"],
  ]),
  ["getLoad", { tenantFields: 17 }, "tenant_fields"],
  ["listKeyspaces", { pageSize: 10_001 }, "page_size"],
  ["listKeyspaces", { pageToken: "x".repeat(40_000) }, "page_token"],
  ...namesOf("updateKeyspace", "keyspace", "keyspace"),
  ...namesOf("defineRanges", "keyspace", "keyspace"),
  ["defineRanges", { splitKeys: [key("")] }, "split_keys[0]"],
  ["defineRanges", { splitKeys: [key("b"), key("a")] }, "split_keys[1]"],
  ["defineRanges", { splitKeys: [key("a"), key("a")] }, "split_keys[1]"],
  ["defineRanges", { splitKeys: [key("a"), tooLongKey] }, "split_keys[1]"],
  ["defineRanges", { splitKeys: many(10_001, (at) => key(String(at + 10_000))) }, "split_keys"],
  [
    "defineRanges",
    { splitKeys: many(65, (at) => Buffer.alloc(4_096, String(at + 10))) },
    "split_keys",
  ],
  ...namesOf("stageImport", "keyspace", "keyspace"),
  ...namesOf("stageImport", "importId", "import_id"),
  ["stageImport", { part: 4_294_967_295, rows: [{ startKey: key("a") }] }, "part"],
  ["stageImport", { rows: [] }, "rows"],
  ["stageImport", { rows: [{ startKey: key("a") }] }, "rows[0].start_key"],
  ["stageImport", { part: 1 }, "rows[0].start_key"],
  [
    "stageImport",
    { rows: [{}, { startKey: key("b") }, { startKey: key("a") }] },
    "rows[2].start_key",
  ],
  ["stageImport", { rows: [{ intendedNodeId: "a b" }] }, "rows[0].intended_node_id"],
  ["stageImport", { rows: [{ intendedReplicas: ["a b"] }] }, "rows[0].intended_replicas[0]"],
  ["stageImport", { rows: [{ intendedReplicas: ["a", "a"] }] }, "rows[0].intended_replicas"],
  [
    "stageImport",
    { rows: [{ intendedReplicas: "abcdefgh".split("") }] },
    "rows[0].intended_replicas",
  ],
  ["stageImport", { rows: [{}, { startKey: tooLongKey }] }, "rows[1].start_key"],
  [
    "stageImport",
    { part: 1, rows: many(65, (at) => ({ startKey: Buffer.alloc(4_096, String(at + 10)) })) },
    "rows",
  ],
  ...namesOf("commitImport", "importId", "import_id"),
  ["commitImport", { rowCount: "0" }, "row_count"],
  ["commitImport", { rowCount: TWO_53 }, "row_count"],
  ...namesOf("abortImport", "keyspace", "keyspace"),
  ...namesOf("startMove", "toNodeId", "to_node_id"),
  ["startMove", { settleMs: 86_400_001 }, "settle_ms"],
  ["canStop", { nodeIds: [] }, "node_ids"],
  ["checkIn", { address: "" }, "address"],
  ["reportCopies", { reports: [{ ...copyReport, event: "CONFIRMED" }] }, "reports[0].event"],
  ["createKeyspace", { replicas: 8 }, "replicas"],
  ["createKeyspace", { replicas: 2, dataKind: "NO_DATA" }, "replicas"],
];

const SERVICES = {
  directory: serviceOf("cadastre.v1.Directory"),
  ownership: serviceOf("cadastre.v1.Ownership"),
  keyspaces: serviceOf("cadastre.v1.Keyspaces"),
  moves: serviceOf("cadastre.v1.Moves"),
  cluster: serviceOf("cadastre.admin.v1.Cluster"),
};

function decode(method: string, request: Plain): unknown {
  const named = methodRows().find((one) => one.method === method);
  if (named === undefined) throw new Error(`no method ${method}`);
  const loaded = Object.values(SERVICES[named.service]).find(({ path }) => path === named.row.path);
  if (loaded === undefined) throw new Error(`no proto of ${method}`);
  return named.row.decodeRequest(loaded.requestType.serialize(request));
}

test.each(methodRows().map(({ method }) => method))(
  "the smallest valid request of %s is taken",
  (method) => {
    expect(decode(method, VALID[method] ?? {})).toMatchObject({ ok: true });
  },
);

/** With a short text of the change, which can be large. */
function named<T extends readonly [string, Plain, unknown?]>(cases: readonly T[]): [string, T][] {
  return cases.map((one) => [`${one[0]} ${JSON.stringify(one[1]).slice(0, 60)}`, one]);
}

const REFUSED = [
  ...DIRECTORY,
  ...REQUEST_IDS,
  ...OWNERS,
  ...OWNERSHIP,
  ...DURATIONS,
  ...KEYSPACES,
  ...CLUSTER,
];

test.each(named(REFUSED))("%s is refused and its field named", (_, [method, change, field]) => {
  expect(decode(method, { ...VALID[method], ...change })).toMatchObject({
    ok: false,
    error: { reason: "INVALID", field, metadata: { field } },
  });
});

const AT_BOUNDS: readonly (readonly [method: string, change: Plain])[] = [
  ["lookup", { key: Buffer.alloc(4_096) }],
  ["lookup", { read: { consistency: 2, atLeastRevision: "9007199254740991" } }],
  ["lookupBatch", { keys: many(1_000, () => key("k")) }],
  ["listRanges", { pageSize: 10_000, span: { startKey: key("a") } }],
  ["register", { addresses: many(8, () => "h".repeat(256)) }],
  ["register", { dataUuid: "01234567-89ab-cdef-0123-456789abcdef" }],
  ["grant", { items: many(1_000, (at) => ({ ...grantItem, rangeId: `r${at}` })) }],
  ["renew", { except: many(256, () => ({ keyspace: "k", span: {} })) }],
  ["createKeyspace", { leaseDurationMs: 1_500, renewIntervalMs: 500 }],
  ["createKeyspace", { leaseDurationMs: 600_000, renewIntervalMs: 200_000 }],
  ["updateKeyspace", { leaseDurationMs: 1_500, renewIntervalMs: 500 }],
  ["updateKeyspace", { leaseDurationMs: 600_000, renewIntervalMs: 200_000 }],
  ["defineRanges", { splitKeys: many(64, (at) => Buffer.alloc(4_096, String(at + 10))) }],
  ["defineRanges", { splitKeys: [] }],
];

test.each(named(AT_BOUNDS))("%s at its bounds is taken", (_, [method, change]) => {
  expect(decode(method, { ...VALID[method], ...change })).toMatchObject({ ok: true });
});

const DEFAULTS: readonly (readonly [method: string, change: Plain, inside: Plain])[] = [
  ["lookup", {}, { read: { kind: "linearizable" } }],
  ["lookup", { read: {} }, { read: { kind: "linearizable" } }],
  ["listRanges", {}, { pageSize: 1_000, span: { endKey: undefined } }],
  ["createKeyspace", {}, { leaseMode: "exclusive", dataKind: "local", hashFunction: undefined }],
  ["createKeyspace", {}, { leaseDurationMs: 10_000, renewIntervalMs: 3_333 }],
  ["createKeyspace", { leaseDurationMs: 1_500 }, { renewIntervalMs: 500 }],
  ["updateKeyspace", { leaseDurationMs: 30_000 }, { renewIntervalMs: 10_000 }],
  ["grant", {}, { items: [{ incarnation: undefined, expectedEpoch: 0 }] }],
  ["register", {}, { dataUuid: "0123456789abcdef0123456789abcdef", zone: "", capacity: 0 }],
];

test.each(named(DEFAULTS))("%s gets the documented defaults", (_, [method, change, expected]) => {
  expect(decode(method, { ...VALID[method], ...change })).toMatchObject({
    ok: true,
    value: expected,
  });
});

test("a message that is not protobuf is refused without a field", () => {
  const lookup = methodRows().find(({ method }) => method === "lookup");
  expect(lookup?.row.decodeRequest(Buffer.from([0xff, 0xff, 0xff]))).toMatchObject({
    ok: false,
    error: { reason: "INVALID", field: undefined },
  });
});
