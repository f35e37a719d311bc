/**
 * The parts of backups and recovery that need a real process: the data directory, the wall clock
 * and the folder of scheduled backups.
 */

import { type FenceRecord, stageStore, writeFence } from "../../backup/data-dir.ts";
import { expectedLineage } from "../../machine/root/lineage.ts";
import type { Logger } from "../../replica/ports.ts";
import { StorageError } from "../../../common/disk/errors.ts";
import type { ServerConfig } from "../config/schema.ts";
import type { Participation } from "./participation.ts";
import type { ServerCore } from "./server-core.ts";
import { systemClock, systemTimers } from "../transport/system.ts";
import { productVersion } from "../config/version.ts";
import type { BackupPorts } from "../features/backups/duties.ts";
import { BackupSchedule } from "../features/backups/schedule.ts";
import { openBackup } from "../features/backups/take.ts";

/** Time for the answer to the operator to leave, before the ports close. */
const RESTART_DELAY_MS = 50;
/** Covers the first election after a start. */
const SNAPSHOT_TIMEOUT_MS = 30_000;
/** A new cluster's first backup waits so long for a lineage, without which it is never deleted. */
const FOUNDING_MS = 10_000;

export function backupPorts(
  { server: { dataDir } }: ServerConfig,
  participation: Participation,
  restart: () => void,
  stored: FenceRecord | undefined,
): BackupPorts {
  return {
    wallNowMs: Date.now,
    fenceStore: { stored, write: (record) => writeFence(dataDir, record) },
    replaceStore: async (store) => {
      await stageStore(dataDir, store, systemTimers);
      systemTimers.after(RESTART_DELAY_MS, restart);
    },
    onDiverged: (what) => {
      participation.distrustStore(new StorageError("diverged", { dir: dataDir, what }));
    },
  };
}

/** undefined: none is configured. */
export function backupSchedule(
  { backup, cluster, server }: ServerConfig,
  { clusterFacts, groups }: ServerCore,
  logger: Logger,
): BackupSchedule | undefined {
  if (backup?.dir === undefined) return undefined;
  const source = { groups, productVersion: productVersion(), wallNowMs: Date.now };
  return new BackupSchedule({
    ...backup,
    dir: backup.dir,
    prefix: `${cluster.name}-${cluster.id.slice(0, 8)}-s${server.id}-`,
    isActive: () => {
      const knowsItself = expectedLineage(groups.rootState) !== undefined;
      const isFounded =
        knowsItself || groups.rootState.generation > 0 || clusterFacts.uptimeMs() > FOUNDING_MS;
      return isFounded && clusterFacts.abstention() === undefined;
    },
    open: () => openBackup(source, SNAPSHOT_TIMEOUT_MS),
    clock: systemClock,
    wallNowMs: Date.now,
    logger,
  });
}
