// Which in-sync copy may take over an unowned range when stores fail or have lost their data.
import { expect, test } from "vitest";
import { noEligibleNodeText } from "../../../src/directory/balancer/explain/range.ts";
import { judgeUnowned } from "../../../src/directory/balancer/view/rules/unowned.ts";
import type { NodeView, RangeView } from "../../../src/directory/balancer/view/cluster.ts";
import type { Epoch, Incarnation, Revision } from "../../../src/common/base/brands.ts";

const policy = { placement: "auto", reassignAfterMs: 60_000, requiredLabels: [] } as const;
const KEYSPACE = { name: "kv", policy, hasLocalData: true, minInSync: 2 };
const NODE = {
  incarnation: 1 as Incarnation,
  dataUuid: "",
  capacity: 0,
  labels: [],
  keyspaces: [],
  isDraining: false,
  health: "up",
  upMs: 0,
  hasMover: true,
  enforcesMinInSync: true,
} as const;
const RANGE: RangeView = {
  rangeId: "1.1.0",
  epoch: 1 as Epoch,
  descriptorRevision: 1 as Revision,
  ownerId: undefined,
  successorId: undefined,
  isAccepted: true,
  ageMs: 0,
  holder: { nodeId: "a" },
  isPinned: true,
  untrustedNodeId: undefined,
  inSyncIds: ["a", "b"],
};
const FAILS = { storeError: "ENOSPC" };
const TO_B = { kind: "failover", nodes: [{ nodeId: "b" }] };
const TO_A = { kind: "return", node: { nodeId: "a" } };

interface Case {
  readonly a?: Partial<NodeView>;
  readonly b?: Partial<NodeView>;
  readonly lostIds?: readonly string[];
}

test.each<[Case, object]>([
  [{ a: FAILS }, TO_B],
  [{ a: FAILS, b: { isDraining: true } }, TO_B],
  [{ a: FAILS, b: FAILS }, TO_A],
  [{ a: FAILS, b: { enforcesMinInSync: false } }, TO_A],
  [{ a: { health: "down" }, b: FAILS }, { kind: "awaitData" }],
  [{ lostIds: ["a"] }, TO_B],
  [{ lostIds: ["a", "b"] }, { kind: "dataUntrusted" }],
])("a range last owned by a, with %j, is judged %j", (given, verdict) => {
  const nodes = new Map(
    (["a", "b"] as const).map((nodeId) => [nodeId, { ...NODE, nodeId, ...given[nodeId] }]),
  );
  const cluster = { nodes, keyspaces: [], movesUnderWay: 0, lostNodeCount: 0 };
  const range = { ...RANGE, lostIds: given.lostIds };
  expect(judgeUnowned(cluster, KEYSPACE, range)).toMatchObject(verdict);
});

test("when no node is eligible, the keyspace's own nodes are named, with what they lack", () => {
  const others = ["a", "b", "c", "d", "e"].map((nodeId) => ({ ...NODE, nodeId, keyspaces: ["x"] }));
  const all = [...others, { ...NODE, nodeId: "own", hasMover: false, enforcesMinInSync: false }];
  const nodes = new Map(all.map((node) => [node.nodeId, node]));
  expect(noEligibleNodeText({ nodes } as never, KEYSPACE as never)).toMatch(
    /\(own lacks the mover .*, 1 more\); start a storage node that has a mover and serves kv$/,
  );
});
