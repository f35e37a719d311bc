/**
 * Restoring a backup file into the empty data directories of a new cluster's servers. Everything
 * is checked before the first byte is written.
 */

import { generationOf, type ServerId } from "../../common/base/brands.ts";
import { isTrialCluster } from "../../common/base/trial-cluster.ts";
import type { ServerRecord } from "../machine/root/types.ts";
import type { Timers } from "../replica/ports.ts";
import { holdsStore, installStagedStore, stageStore } from "./data-dir.ts";
import { datalessNodeIds } from "./dataless-nodes.ts";
import { BackupError } from "./errors.ts";
import { readBackupFile } from "./file.ts";
import type { BackupHeader, Pieces } from "./format.ts";
import { beginGeneration, checkUnused, nextGeneration, type RestoreChoices } from "./generation.ts";
import { lineageOf } from "./lineage.ts";
import { type ClusterImage, imageOf, loadBackup } from "./load.ts";

export interface VerifiedBackup {
  readonly header: BackupHeader;
  readonly sha256: string;
  readonly image: ClusterImage;
}

export interface RestoreOptions extends RestoreChoices {
  /** Only a trial may omit it, and then gets the one above the backup's. */
  readonly generation: number | undefined;
  /** The operator states that no server of the old cluster will run again. */
  readonly isOldClusterDead: boolean;
  readonly clusterId: string;
  readonly name: string;
  /** All servers of the new cluster. */
  readonly servers: readonly ServerRecord[];
  /** Those of them whose data directories are on this machine. */
  readonly targets: readonly { readonly serverId: ServerId; readonly dataDir: string }[];
  readonly timers: Timers;
}

export interface Restored {
  readonly generation: number;
  /** Equal on all servers that were restored alike. */
  readonly lineage: string;
  /** The workers and sidecars whose reports are not awaited. */
  readonly datalessIds: readonly string[];
}

/** Reads the whole file or stream, and builds every group's state from it. Throws a BackupError. */
export async function verifyBackup(source: string | Pieces): Promise<VerifiedBackup> {
  const pieces = typeof source === "string" ? readBackupFile(source) : source;
  const { header, machines, sha256 } = await loadBackup(pieces);
  return { header, sha256, image: imageOf(machines) };
}

/** Judges the options alone, for a caller that has something to delete first. */
export function checkRestore(
  { image }: Pick<VerifiedBackup, "image">,
  options: Pick<RestoreOptions, "clusterId" | "generation">,
): number {
  const saved = generationOf(image.root.revision);
  if (options.generation === undefined && !isTrialCluster(options.clusterId)) {
    throw new BackupError(
      "--generation is missing, and this command cannot know of earlier restores",
      `give ${saved + 1} if the cluster was ${saved === 0 ? "never" : "not"} restored, recovered ` +
        `or rebuilt${saved === 0 ? "" : " after this backup"}, and otherwise a number above the ` +
        "last one used, which `cadastre backup status` shows for a cluster and `cadastre backup " +
        "verify` for its newest backup; if in doubt, skip some",
    );
  }
  const generation = nextGeneration(saved, options.generation);
  checkUnused(image.shards, generation);
  return generation;
}

/** Uses the backup's state up. Throws a BackupError or a StorageError. */
export async function restoreBackup(
  backup: VerifiedBackup,
  options: RestoreOptions,
): Promise<Restored> {
  const { clusterId } = options;
  const { header, image } = backup;
  checkRestore(backup, options);
  if (clusterId === header.clusterId && !options.isOldClusterDead) {
    throw new BackupError(
      `the configuration states or derives the id of the cluster that was backed up, ${clusterId}`,
      "give another cluster.id, or add --old-cluster-dead if none of its servers will run again",
    );
  }
  return await restoreImage(image, options);
}

/** Writes the image as the first state of a new generation. Throws as {@link restoreBackup}. */
export async function restoreImage(
  image: ClusterImage,
  options: Omit<RestoreOptions, "isOldClusterDead">,
): Promise<Restored> {
  const { clusterId, servers, targets, timers } = options;
  const generation = checkRestore({ image }, options);
  for (const { dataDir } of targets) {
    if (!(await holdsStore(dataDir))) continue;
    throw new BackupError(
      `${dataDir} already holds a server's data`,
      "check the path, and give another directory; or stop that server and move this one away",
    );
  }
  const datalessIds = [...datalessNodeIds(image)].filter(
    (id) => !options.waitForNodes.includes(id),
  );
  beginGeneration(image, { ...options, generation, removed: [] });
  const lineage = lineageOf(image);
  const voters = servers.map(({ serverId }) => serverId);
  for (const { dataDir, serverId } of targets) {
    await stageStore(dataDir, { image, clusterId, lineage, serverId, voters }, timers);
    await installStagedStore(dataDir);
  }
  return { generation, lineage, datalessIds };
}
