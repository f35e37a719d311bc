// Taking backups and comparing digests on a virtual cluster that goes on working.
import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import {
  BACKUP_IDLE_MS,
  BACKUP_READERS_MAX,
} from "../../../src/directory/server/features/backups/readers.ts";
import { ROOT, SHARD } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import { backupOf, CALL, imageIn, ONE } from "./support.ts";

/** A backup of several pages. */
async function large(
  options: ConstructorParameters<typeof VirtualNodes>[0] = {},
): Promise<VirtualNodes> {
  const placed = await VirtualNodes.with(["a"], {}, options);
  const splitAt = Array.from({ length: 200 }, (_, at) => `${1_000 + at}`.padEnd(1_000, "x"));
  for (const name of ["x", "y", "z"]) {
    await placed.create(
      { kind: "range", partitions: undefined, splitAt, placement: "manual" },
      name,
    );
  }
  return placed;
}

test("a backup shows one moment, whatever happens between its pages", async () => {
  const placed = await large();
  let pages = 0;
  const backup = await backupOf(placed.cluster, ONE, async () => {
    await placed.create({}, `later-${pages++}`);
    if (pages === 1) await placed.kill("a");
    await placed.pass(5_000);
  });
  expect(pages).toBeGreaterThan(2);
  const { root, shards } = await imageIn(backup);
  const keyspaces = there(shards[0]).state.keyspaces.toValues();
  expect([...root.state.keyspaceIds.keys()]).toEqual(["kv", "x", "y", "z"]);
  expect(keyspaces.map(({ terms }) => terms.name)).toEqual(["kv", "x", "y", "z"]);
  expect(keyspaces[0]?.unownedCount).toBe(0);
});

test.each([ROOT, SHARD])(
  "a server whose group %i lags gives no backup until it has caught up",
  async (group) => {
    const placed = await VirtualNodes.with([]);
    const { cluster } = placed;
    const leaders = [await cluster.leader(ROOT), await cluster.leader(SHARD)];
    const follower = there(cluster.ids.find((id) => !leaders.includes(id)));
    cluster.stall(follower, group);
    await placed.create({}, "acknowledged");
    await expect(backupOf(cluster, follower)).rejects.toThrow("TRANSIENT");
    cluster.unstall(follower, group);
    const { root, shards } = await imageIn(await backupOf(cluster, follower));
    expect([root.state.keyspaces.size, shards[0]?.state.keyspaces.size]).toEqual([2, 2]);
  },
);

test("a backup waits for a keyspace that only the root has so far", async () => {
  const { cluster } = await VirtualNodes.with([]);
  for (const id of cluster.ids) cluster.stall(id, SHARD);
  const { groups } = cluster.core(ONE);
  const settings = { ...there(groups.rootState.keyspaces.get(1)).settings, name: "half" };
  const command = { kind: "createKeyspace", settings, group: SHARD } as const;
  await cluster.result(groups.root.submit({ requestId: undefined, command }, 5_000));
  await expect(backupOf(cluster)).rejects.toThrow("keyspace half is being changed");
});

test("pages come in order, can be repeated, and a reader that goes away frees its place", async () => {
  const { cluster } = await large();
  const read = (backupId = "", page = 0) =>
    cluster.result(cluster.core(ONE).services.cluster.readBackup({ backupId, page }, CALL));
  const first = await read();
  const { backupId } = first.ok ? first.value : { backupId: "none" };
  expect(await read(backupId, 2)).toMatchObject({ error: { reason: "INVALID" } });
  const second = await read(backupId, 1);
  expect(second.ok).toBe(true);
  expect(await read(backupId, 1)).toEqual(second);
  for (let open = 1; open < BACKUP_READERS_MAX; open++) expect((await read()).ok).toBe(true);
  expect(await read()).toMatchObject({ error: { reason: "OVERLOADED" } });
  await cluster.clock.advance(BACKUP_IDLE_MS);
  expect(await read(backupId, 2)).toMatchObject({ error: { reason: "NOT_FOUND" } });
  expect((await read()).ok).toBe(true);
});

test("a server that stops in the middle of a page does not call it the last", async () => {
  const { cluster } = await large();
  const { readBackup } = cluster.core(ONE).services.cluster;
  const { backupId } = await cluster.answer(readBackup({ backupId: "", page: 0 }, CALL));
  const second = readBackup({ backupId, page: 1 }, CALL);
  cluster.drain(ONE);
  expect(await cluster.result(second)).toMatchObject({ error: { reason: "NOT_FOUND" } });
});

class Checked {
  readonly diverged = new Set<ServerId>();
  readonly options = {
    integrity: { checkEveryMs: 1_000 },
    onError: (_: ServerId, event: string) => expect(event).toBe("digestMismatch"),
    backupPortsOf: (id: ServerId) => ({
      wallNowMs: () => 0,
      replaceStore: async () => {},
      onDiverged: () => void this.diverged.add(id),
    }),
  };
}

function countsOf({ cluster }: VirtualNodes, id: ServerId, group: number) {
  return there(cluster.core(id).safetyMetrics().digests[group]).counts;
}

/** As a flipped bit in memory would. */
function corrupt({ cluster }: VirtualNodes, id: ServerId, group: number, by = 1): void {
  const { rootState, shards } = cluster.core(id).groups;
  if (group === ROOT) rootState.lastKeyspaceId += by;
  else there(shards.get(SHARD)).state.deletedKeyspaceIdMax += by;
}

test("busy replicas agree, also with one of them down, and after it has caught up", async () => {
  const checked = new Checked();
  const placed = await large(checked.options);
  const { cluster } = placed;
  cluster.crash(ONE);
  await placed.join("b");
  await placed.pass(5_000);
  cluster.restart(ONE);
  await placed.pass(5_000);
  for (const id of cluster.ids) {
    for (const group of [ROOT, SHARD]) {
      expect(countsOf(placed, id, group).match).toBeGreaterThan(1);
      expect(countsOf(placed, id, group).mismatch).toBe(0);
    }
  }
  expect([...checked.diverged]).toEqual([]);
});

test.each([
  ["leader", ROOT],
  ["leader", SHARD],
  ["follower", SHARD],
])("only the replica that differs is quarantined: the %s of group %i", async (role, group) => {
  const checked = new Checked();
  const placed = await VirtualNodes.with(["a"], {}, checked.options);
  const leader = await placed.cluster.leader(group);
  const victim = there(placed.cluster.ids.find((id) => (id === leader) === (role === "leader")));
  corrupt(placed, victim, group);
  await placed.pass(3_000);
  expect([...checked.diverged]).toEqual([victim]);
  expect(countsOf(placed, victim, group).mismatch).toBeGreaterThan(0);
});

test("without a majority for any digest, the mismatch is reported and nobody stops", async () => {
  const checked = new Checked();
  const placed = await VirtualNodes.with(["a"], {}, checked.options);
  for (const id of placed.cluster.ids) corrupt(placed, id, ROOT, id);
  await placed.pass(3_000);
  expect([...checked.diverged]).toEqual([]);
  expect(countsOf(placed, ONE, ROOT).mismatch).toBeGreaterThan(0);
});
