// The limits of earlier cluster versions, which no recorded log is long enough to reach.
import { expect, test } from "vitest";
import type { GroupId, LogIndex, LogTimeMs, Term } from "../../../../src/common/base/brands.ts";
import { REVISION_INDEX_LIMIT } from "../../../../src/common/base/brands.ts";
import type { RootCommand, RootResult } from "../../../../src/directory/machine/root/commands.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import { REGISTRY_BYTES_MAX } from "../../../../src/directory/machine/root/nodes.ts";
import { there } from "../../../kit/there.ts";
import { CLUSTER, SETTINGS } from "../root/harness.ts";
import { ShardHarness } from "../shard/harness.ts";

function rootAt(version: number, generation = 0) {
  const machine = new RootMachine(generation);
  const apply = (command: RootCommand): RootResult => {
    const index = ((machine.revision % REVISION_INDEX_LIMIT) + 1) as LogIndex;
    const meta = { index, term: 1 as Term, timeMs: 0 as LogTimeMs };
    return there(machine.apply(meta, { requestId: undefined, command }).answer).result;
  };
  apply({ kind: "initCluster", cluster: CLUSTER });
  machine.state.version = version;
  return { apply, state: machine.state };
}

test.each([
  [1, "nodeRegistered"],
  [2, "refused"],
])("at version %i, a registration in a full registry is %s", (version, kind) => {
  const { apply, state } = rootAt(version);
  state.registryBytes = REGISTRY_BYTES_MAX;
  const node = {
    nodeId: "a",
    dataUuid: "a",
    start: undefined,
    addresses: ["a:1"],
    labels: [{ name: "k", value: "v" }],
  };
  expect(apply({ kind: "registerNode", ...node, zone: "", capacity: 0 }).kind).toBe(kind);
});

test.each([
  [3, { reason: "tooManyShards" }],
  [4, { child: 10_001 }],
])("at version %i, a split beyond the first generation's ids gives %o", (version, result) => {
  const { apply, state } = rootAt(version, 2);
  const parent = 1 as GroupId;
  apply({ kind: "createKeyspace", settings: SETTINGS, group: parent });
  apply({ kind: "markKeyspaceReady", keyspaceId: 1 });
  state.lastGroup = 10_000 as GroupId;
  const plan = { parent, keyspaceId: 1, startKey: Uint8Array.of(1), serverIds: [] };
  expect(apply({ kind: "planSplit", ...plan } as never)).toMatchObject(result);
});

test.each([
  [2, "refused"],
  [3, "importStaged"],
])("at version %i, a part beyond a million staged rows is %s", (version, kind) => {
  const shard = new ShardHarness();
  const { state } = shard.machine;
  const stage = (importId: string): string => {
    const rows = [{ startKey: new Uint8Array(), intendedNodeId: undefined }];
    const command = { kind: "stageImport", importId, keyspaceId: 1, part: 0, rows } as const;
    const meta = {
      index: (state.revision + 1) as LogIndex,
      term: 1 as Term,
      timeMs: 0 as LogTimeMs,
    };
    return there(shard.machine.apply(meta, { requestId: undefined, command }).answer).result.kind;
  };
  shard.keyspace("kv");
  state.version = version;
  stage("first");
  Object.defineProperty(there(state.imports.get("first")).draft, "rowCount", { value: 1_000_000 });
  expect(stage("second")).toBe(kind);
});
