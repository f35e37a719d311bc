/**
 * The server's log store: opened, or created at the very first start. What a group is born with
 * (its voters) is written here and nowhere else.
 */

import { randomUUID } from "node:crypto";
import { type FenceRecord, installStagedStore, readFence } from "../../backup/data-dir.ts";
import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import { ROOT_GROUP } from "../../../common/base/brands.ts";
import { replicaOf } from "../../replica/host.ts";
import { configurationOf, NO_CONFIGURATION } from "../../raft/configuration.ts";
import { promiseMsOf } from "../../raft/reads/read-lease.ts";
import type { Logger, SnapshotStore } from "../../replica/ports.ts";
import { inspectDataDir } from "../../storage/data-dir.ts";
import type { StorageError } from "../../../common/disk/errors.ts";
import { createLogStore, type OpenedLogStore, openLogStore } from "../../storage/log/log-store.ts";
import { NodeFileStore } from "../../../common/disk/node-files.ts";
import { checkSnapshots, SnapshotFiles } from "../../storage/snapshots/snapshot-files.ts";
import type { ServerConfig } from "../config/schema.ts";
import { takeOverPromises } from "./promise-file.ts";
import { systemTimers } from "../transport/system.ts";

export interface OpenedDataStore extends OpenedLogStore {
  readonly snapshots: SnapshotStore;
  readonly fence: FenceRecord | undefined;
}

/**
 * A server that has lost its data directory comes back here as a new one, with another store: the
 * others know its id with the old one, keep it out and tell it so (decision 0012).
 *
 * Rejects with a StorageError. One that says that the store cannot be trusted (isDistrust) does not
 * keep the server from starting, but from taking part.
 */
export async function openDataStore(
  config: ServerConfig,
  logger: Logger,
  onFatal: (error: StorageError) => void,
): Promise<OpenedDataStore> {
  const { dataDir } = config.server;
  const serverId = config.server.id as ServerId;
  const expect = { clusterId: config.cluster.id, serverId };
  await installStagedStore(dataDir);
  const found = await inspectDataDir(dataDir);
  const fence = await readFence(dataDir);
  if (found !== "initialised") {
    const voters = config.cluster.servers.map(({ id }) => replicaOf(id as ServerId));
    const groups = [ROOT_GROUP, ...shardGroups(config)];
    const identity = { ...expect, storeUuid: randomUUID() };
    const replicaId = replicaOf(serverId);
    const configuration = config.cluster.join ? NO_CONFIGURATION : configurationOf(voters);
    const replicas = groups.map((group) => ({ group, replicaId, configuration }));
    await createLogStore({ dir: dataDir, identity, replicas });
    logger.info("storeCreated", { dir: dataDir, clusterId: config.cluster.id });
  }
  const onTorn = (what: string): void => logger.warn("tornLogCut", { what });
  const opened = await openLogStore({
    dir: dataDir,
    expect,
    timers: systemTimers,
    onFatal,
    onTorn,
  });
  const files = new NodeFileStore(dataDir);
  const snapshots = new SnapshotFiles({ files, dir: dataDir, clusterId: config.cluster.id });
  try {
    await checkSnapshots(snapshots, opened.replicas);
    await takeOverPromises(files, systemTimers, promiseMsOf(config.raft));
  } catch (error) {
    await opened.store.close();
    throw error;
  }
  return { ...opened, snapshots, fence };
}

/** Shards are groups 1, 2, ... */
export function shardGroups(config: ServerConfig): GroupId[] {
  return Array.from({ length: config.shards }, (_, at) => (at + 1) as GroupId);
}
