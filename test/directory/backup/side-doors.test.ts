// Ways around the waits and checks of a restore or a recovery (law 31), on virtual time.
import { afterEach, expect, test, vi } from "vitest";
import { beginGeneration } from "../../../src/directory/backup/generation.ts";
import {
  type Epoch,
  type Incarnation,
  REVISION_INDEX_LIMIT,
} from "../../../src/common/base/brands.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { gateOf } from "../../../src/directory/machine/shard/restore/gate.ts";
import { requestDenial, scopeOf } from "../../../src/directory/server/transport/auth/policy.ts";
import { reportEpochs } from "../../../src/common/wire/rpcs/cluster/backups.ts";
import { Rig } from "../server/heartbeat/rig.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { latch } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";
import { backupOf, CALL, diskOf, imageIn, nextOf, ONE, restore, servedEpochs } from "./support.ts";

const STOPPED = { ownersStopped: true };

afterEach(() => vi.restoreAllMocks());

test("an import grants no local data while a node has yet to report", async () => {
  const placed = new VirtualNodes();
  for (const id of ["a", "b"]) await placed.join(id);
  await placed.create({ data: "local", partitions: undefined, kind: "range", placement: "manual" });
  const backup = await backupOf(placed.cluster);
  const importFor = async (intendedNodeId: string): Promise<unknown> => {
    const { keyspaces } = placed.client;
    const ids = { keyspace: "kv", importId: intendedNodeId };
    const rows = [{ startKey: Uint8Array.of(), intendedNodeId }];
    await keyspaces.stageImport({ ...ids, part: 0, rows });
    return keyspaces.commitImport({ ...ids, rowCount: 1 });
  };
  await placed.run(importFor("a"));
  await placed.until({ a: 1 });
  await placed.kill("a");
  await restore(placed.cluster, backup, STOPPED);
  await placed.pass(5_000);
  expect((await placed.error(importFor("b"))).message).toContain("node a may have the newest");
  await placed.pass(2_000);
  expect(servedEpochs(placed)).toEqual([]);
});

test("a restore waits for every node but the workers and sidecars that have no data", async () => {
  const placed = new VirtualNodes();
  const sidecar = { keyspaces: ["web"], key: { header: "x-user" } };
  await placed.join("former");
  await placed.create({ data: "local", placement: "auto" });
  await placed.until({ former: 12 });
  await placed.kill("former");
  for (const name of ["web", "jobs"]) await placed.create({}, name);
  for (const id of ["former", "sidecar", "named"]) await placed.join(id, sidecar);
  await placed.join("plain", { keyspaces: ["web"] });
  await placed.join("keyed", { ...sidecar, keyspaces: ["kv"] });
  await placed.run(placed.cadastre.work("jobs", async () => {}, { id: "worker" }));
  await placed.pass(15_000);
  const image = await imageIn(await backupOf(placed.cluster));
  const awaited = () => gateOf(there(image.shards[0]).state).awaited.toValues();
  beginGeneration(image, nextOf(image, { waitForNodes: ["named"] }));
  expect(awaited()).toEqual(["former", "keyed", "named", "plain"]);
});

test("a restore waits for a Heartbeat node only if it may have local data", async () => {
  const rig = await Rig.start({}, { dataKind: "shared" });
  await rig.addKeyspace({ name: "own", dataKind: "local" });
  for (const identity of [
    { nodeId: "any" },
    { nodeId: "directory", keyspaces: ["demo"], dataUuid: "1".repeat(32) },
    { nodeId: "local", keyspaces: ["own"] },
    { nodeId: "shared", keyspaces: ["demo"] },
  ])
    await rig.owner(identity.nodeId, [], { identity: { ...identity, addresses: ["n:1"] } });
  const image = await imageIn(await backupOf(rig));
  beginGeneration(image, nextOf(image));
  const { awaited } = gateOf(there(image.shards[0]).state);
  expect(awaited.toValues()).toEqual(["any", "directory", "local"]);
});

test("a recovery waits for a worker's id that a shard knows from a later registration", async () => {
  const placed = new VirtualNodes();
  await placed.create();
  const worker = await placed.run(
    placed.cadastre.work("kv", async () => {}, { id: "w", dataDir: "w" }),
  );
  const { root } = await imageIn(await backupOf(placed.cluster));
  await placed.run(worker.leave());
  await placed.join("w");
  await placed.until({ w: 12 });
  const image = { root, shards: (await imageIn(await backupOf(placed.cluster))).shards };
  beginGeneration(image, nextOf(image));
  expect(gateOf(there(image.shards[0]).state).awaited.toValues()).toEqual(["w"]);
});

test("a report waits for a keyspace that the recovered shard has yet to create", async () => {
  const placed = new VirtualNodes();
  const { cluster } = placed;
  await placed.join("a");
  const { shards } = await imageIn(await backupOf(cluster));
  await placed.create({ data: "local", placement: "auto" });
  await placed.until({ a: 12 });
  const image = { root: (await imageIn(await backupOf(cluster))).root, shards };
  beginGeneration(image, nextOf(image, STOPPED));
  const shard = () => there(cluster.core(ONE).groups.shards.get(SHARD));
  const accesses = Object.getPrototypeOf(shard().access) as ReturnType<typeof shard>["access"];
  const submit = Reflect.get(accesses, "submit");
  const { opened: isReleased, open: release } = latch();
  vi.spyOn(accesses, "submit").mockImplementation(async function (this: unknown, ...call) {
    if (call[0].command.kind === "createKeyspace") await isReleased;
    return submit.apply(this, call);
  });
  for (const id of cluster.ids) cluster.crash(id);
  for (const id of cluster.ids) cluster.startFrom(id, await diskOf(image, id, cluster.ids));
  await placed.pass(8_000);
  expect(shard().state.keyspaces.size).toBe(0);
  expect(gateOf(shard().state).awaited.toValues()).toEqual(["a"]);
  release();
  await cluster.until(() => gateOf(shard().state).awaited.size === 0);
  const slots = there(shard().state.keyspaces.get(1)).ranges.values();
  expect(new Set([...slots].map(({ holder }) => holder?.nodeId))).toEqual(new Set(["a"]));
});

test("a generation that the saved state knows to be used is not begun again", async () => {
  const placed = await VirtualNodes.with(["a"]);
  await restore(placed.cluster, await backupOf(placed.cluster), STOPPED);
  await placed.pass(5_000);
  const { incarnation } = there(placed.cluster.core(ONE).groups.rootState.nodes.get("a"));
  const epoch = (3 * REVISION_INDEX_LIMIT + 5) as Epoch;
  const marks = [{ keyspace: "kv", span: WHOLE_SPAN, epoch }];
  const report = { owner: { nodeId: "a", incarnation }, group: SHARD, marks, isLast: true };
  await placed.run(placed.client.ownership.reportEpochs(report));
  const image = await imageIn(await backupOf(placed.cluster));
  for (const generation of [2, 3]) {
    expect(() => beginGeneration(image, nextOf(image, { generation }))).toThrow(
      "storage node a remembers an epoch of generation 3",
    );
  }
  expect(beginGeneration(image, nextOf(image, { generation: 4 }))).toEqual([]);
});

test("a working cluster is not recovered, even if its other servers are too old to report", async () => {
  const { cluster } = await VirtualNodes.with([]);
  const { groups, services } = cluster.core(ONE);
  const forward = groups.forwarder.forward.bind(groups.forwarder);
  vi.spyOn(groups.forwarder, "forward").mockImplementation(async (server, call) =>
    call.method?.endsWith("SurvivorReport") === true
      ? { kind: "failed", outcome: "notApplied", reason: "notLeader" }
      : forward(server, call),
  );
  const choices = { generation: undefined, acceptDataLoss: false, waitForNodes: [], ...STOPPED };
  const planned = cluster.answer(services.cluster.recover({ ...choices, apply: false }, CALL));
  await expect(planned).rejects.toThrow("has a quorum, with servers that do not answer");
});

test("a node that is limited to keyspaces cannot claim the data of another", () => {
  const identity = { role: "node", name: "a", keyspaces: ["own"] } as const;
  const row = reportEpochs as unknown as Parameters<typeof scopeOf>[0];
  const causeOf = (nodeId: string, ...keyspaces: string[]): string | undefined => {
    const marks = keyspaces.map((keyspace) => ({ keyspace, span: WHOLE_SPAN, epoch: 9 as Epoch }));
    const owner = { nodeId, incarnation: 1 as Incarnation };
    const scope = scopeOf(row, { owner, group: SHARD, marks, isLast: true });
    return requestDenial(identity, row, { ...scope, found: [] })?.cause;
  };
  expect([causeOf("a"), causeOf("a", "own")]).toEqual([undefined, undefined]);
  expect([causeOf("b", "own"), causeOf("a", "own", "other")]).toEqual(["otherNode", "keyspace"]);
});
