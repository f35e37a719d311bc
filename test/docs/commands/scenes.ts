// The state that a documented command expects. Every command gets a new cluster, with the keyspace
// and the storage nodes that it names. A command that needs more has a row in SCENES.

import type { ServerId } from "../../../src/common/base/brands.ts";
import { backupOf, restore } from "../../directory/backup/support.ts";
import { Stage } from "./stage.ts";

type Scene = (stage: Stage, text: string) => unknown;

const HOUR_MS = 3_600_000;
const NAMED_KEYSPACE = /(?:--keyspace|keyspace (?:update|delete|show)|range list) (\w+)/;
const NAMED_NODES = /\b(?:n|s|node-)\d\b|(?<=^node \S+ (?:a )?)[ab]\b/g;

/** The first match gives the options of the keyspace. Default: ordered keys with local data. */
const KEYSPACES: readonly (readonly [RegExp, string])[] = [
  [/--token/, "--kind hash --partitions 2"],
  [/--min-in-sync|--repair-after|^range check/, "--replicas 3"],
  [/^node (drain|can-stop)|--balance|--reassign-after/, "--placement auto --data none"],
  [/^grant/, "--split-at g,m,t --data none"],
  [/^split/, "--split-at t"],
];

/** Every row that matches is played, in this order. */
const SCENES: readonly (readonly [RegExp, Scene])[] = [
  [/^backup (status|resume(?! --overrule))/, restoreBackup],
  [/--overrule/, showHigherEpoch],
  [/^node adopt/, callWithOtherData],
  [/^cluster (add|promote|replace)/, startFourthServer],
  [/^cluster promote/, (stage) => stage.must("cluster add server-4:1")],
  [/^cluster remove/, (stage) => stage.values.set("ID", "2")],
  [/^cluster promote/, (stage) => stage.placed.pass(2_000)],
  [/^shard (split|abandon)/, (stage) => stage.must("shard enable --yes")],
  [/^shard abandon/, (stage) => stage.must("shard split --keyspace demo --at m")],
  [/^watch /, ({ placed }) => placed.kill("n1")],
  [/^grant --withdraw/, (stage) => stage.must("grant --range RANGE-ID --to n2")],
  [/^release |^node remove/, (stage) => stage.placed.kill(stage.values.get("ID") ?? "")],
  [/^node remove/, (stage) => stage.placed.pass(15_000)],
  [/^node undrain/, (stage) => stage.must("node drain ID")],
  [/^node re-onboard/, grantWithoutData],
  [/^move (get|list|abort|reverse)/, startMove],
  [/^move reverse/, (stage) => stage.placed.pass(3_000)],
  [/^balancer resume/, (stage) => stage.must("balancer pause --for 1h")],
  [/^top /, (stage) => stage.placed.pass(11_000)],
  [/^route .* --at /, (stage) => (stage.wallStartMs += HOUR_MS)],
  [/--at-revision/, async (stage) => stage.values.set("57", await stage.field("epoch", "route k"))],
  [/^import nodes/, (stage) => stage.useMap("redis/recorded-nodes.txt")],
  [/^import .*ring/, (stage) => stage.useMap("invented-ring-3-nodes-96-tokens.txt")],
  [/^import ranges/, (stage) => stage.useMap("invented-cockroach-3.txt")],
];

/** Keyspaces in which the manual looks up another system's keys. */
const IMPORTED: readonly (readonly [RegExp, string])[] = [
  [/^route t_/, "invented-regions-4.txt"],
  [/^route '\//, "invented-cockroach-3.txt"],
];

export async function stageFor(text: string): Promise<Stage> {
  const stage = new Stage(text.startsWith("shard move") ? { count: 7, shards: 2 } : {});
  const named = text.match(NAMED_NODES) ?? [];
  // A verb about a node finds it owning ranges. Any other verb finds them on n1.
  const owner = (/^(node|release) /.test(text) ? named[0] : undefined) ?? "n1";
  stage.values.set("ID", owner).set("CODE", "STALE_EPOCH");
  for (const id of new Set([owner, "n1", "n2", "n3", ...named])) await stage.join(id);
  if (!/^(keyspace create|import) /.test(text)) await createKeyspace(stage, text);
  for (const [pattern, scene] of SCENES) if (pattern.test(text)) await scene(stage, text);
  return stage;
}

async function createKeyspace(stage: Stage, text: string): Promise<void> {
  const name = NAMED_KEYSPACE.exec(text)?.[1] ?? "demo";
  const options = KEYSPACES.find(([pattern]) => pattern.test(text))?.[1] ?? "--split-at g,m,t";
  const map = IMPORTED.find(([pattern]) => pattern.test(text))?.[1];
  if (map === undefined) await stage.must(`keyspace create ${name} ${options}`);
  else {
    stage.useMap(map);
    await stage.must(`import - --keyspace ${name} --data none --no-replicas --extend --apply`);
  }
  const staysUnowned = /^keyspace delete(?!.*--force)|^grant .*--all|^node remove \S+$|re-onboard/;
  if (!staysUnowned.test(text) && !options.includes("auto")) {
    await stage.must(`grant --keyspace ${name} --all --to ID`);
  }
  await stage.placed.pass(1_500);
  const rangeId = await stage.field("rangeId", `range list ${name}`);
  stage.values.set("1.12.0", rangeId).set("RANGE-ID", rangeId);
}

async function restoreBackup({ placed: { cluster } }: Stage): Promise<void> {
  await restore(cluster, await backupOf(cluster));
}

async function showHigherEpoch({ placed }: Stage): Promise<void> {
  const { cluster, lineage } = placed.cluster.root;
  const epochs = [{ keyspace: "demo", key: new Uint8Array(), epoch: 1e6, group: 1 }];
  const seen = { clusterId: cluster?.clusterId, lineage, epochs };
  const request = { owner: { nodeId: "n1", incarnation: 1 }, group: 1, seen };
  await placed.error(placed.client.ownership.openSession(request));
}

async function callWithOtherData({ placed }: Stage): Promise<void> {
  const other = { nodeId: "n1", dataUuid: "1".repeat(32), lineage: "2".repeat(32) };
  await placed.run(placed.client.ownership.checkLineage({ ...other, epochs: [], generation: 0 }));
}

function startFourthServer({ placed, values }: Stage, text: string): void {
  placed.cluster.join(4 as ServerId);
  for (const address of text.match(/\S+:7400/g) ?? []) values.set(address, "server-4:1");
}

async function grantWithoutData(stage: Stage): Promise<void> {
  for (const id of ["n2", "ID"]) {
    await stage.must(`grant --range RANGE-ID --to ${id} --hand-over --has-data`);
    await stage.placed.pass(1_500);
  }
}

async function startMove(stage: Stage): Promise<void> {
  stage.values.set("57", await stage.field("moveId", "move start RANGE-ID --to n2"));
}
