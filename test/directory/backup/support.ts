// Backups, restores and recoveries of a virtual cluster with real storage nodes.
import { firstStep, writeSnapshots } from "../../../src/directory/backup/data-dir.ts";
import { beginGeneration, type NewGeneration } from "../../../src/directory/backup/generation.ts";
import { type ClusterImage, imageOf, loadBackup } from "../../../src/directory/backup/load.ts";
import { REVISION_INDEX_LIMIT, type ServerId } from "../../../src/common/base/brands.ts";
import { type Bytes, concatBytes } from "../../../src/common/base/bytes.ts";
import { configurationOf } from "../../../src/directory/raft/configuration.ts";
import { replicaOf } from "../../../src/directory/replica/host.ts";
import { MemoryLogStore } from "../../../src/testing/memory/memory-log-store.ts";
import { MemorySnapshotStore } from "../../../src/testing/memory/memory-snapshots.ts";
import type { Disk, VirtualCluster } from "../../kit/virtual/cluster.ts";
import type { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";

export const CALL = { timeoutMs: 5_000 };
export const ONE = 1 as ServerId;

/** `between` runs after each page. */
export async function backupOf(
  cluster: VirtualCluster,
  server: ServerId = ONE,
  between: () => Promise<unknown> = async () => {},
): Promise<Bytes> {
  const { readBackup } = cluster.core(server).services.cluster;
  const pages: Bytes[] = [];
  for (let backupId = "", isLast = false; !isLast; await between()) {
    const page = await cluster.answer(readBackup({ backupId, page: pages.length }, CALL));
    ({ backupId, isLast } = page);
    pages.push(page.bytes);
  }
  return concatBytes(...pages);
}

export async function imageIn(backup: Bytes): Promise<ClusterImage> {
  return imageOf((await loadBackup([backup])).machines);
}

export function nextOf(image: ClusterImage, choices: Partial<NewGeneration> = {}): NewGeneration {
  const { clusterId, servers } = there(image.root.state.cluster);
  const waits = { ownersStopped: false, acceptDataLoss: false, waitForNodes: [] };
  return { generation: 1, clusterId, servers, removed: [], ...waits, ...choices };
}

/** `lacksLineage` drops the backup's lineage, which those before version 7 do not have. */
export type RestoreChoices = Partial<NewGeneration> & { readonly lacksLineage?: boolean };

/** Every server loses its disk, and starts again from the backup under the same cluster id. */
export async function restore(
  cluster: VirtualCluster,
  backup: Bytes,
  { lacksLineage, ...choices }: RestoreChoices = {},
): Promise<void> {
  for (const id of cluster.ids) cluster.crash(id);
  const image = await imageIn(backup);
  if (lacksLineage) image.root.state.lineage = undefined;
  beginGeneration(image, nextOf(image, choices));
  for (const id of cluster.ids) cluster.startFrom(id, await diskOf(image, id, cluster.ids));
}

export async function diskOf(
  image: ClusterImage,
  id: ServerId,
  voters: readonly ServerId[],
): Promise<Disk> {
  const configuration = configurationOf(voters.map(replicaOf));
  const replicas = [image.root, ...image.shards].map(({ group }) => ({
    group,
    replicaId: replicaOf(id),
    configuration,
  }));
  const store = new MemoryLogStore({ replicas });
  const snapshots = new MemorySnapshotStore();
  await writeSnapshots(snapshots, image);
  for (const { group } of replicas) store.submit(firstStep(group, configuration));
  store.completeAll();
  store.crash();
  snapshots.crash();
  return { store, snapshots };
}

/** The epochs under which the nodes serve now. */
export function servedEpochs(placed: VirtualNodes): number[] {
  return [...placed.nodes.values()].flatMap((node) => node.ranges().map(({ epoch }) => epoch));
}

export async function untilServed(
  placed: VirtualNodes,
  count: number,
  generation: number,
): Promise<void> {
  const isNew = (epoch: number): boolean => Math.floor(epoch / REVISION_INDEX_LIMIT) === generation;
  await placed.cluster.until(() => servedEpochs(placed).filter(isNew).length === count);
}
