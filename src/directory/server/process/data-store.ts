/**
 * The server's log store: opened, or created at the very first start. What a group is born with
 * (its voters) is written here and nowhere else.
 */

import { randomUUID } from "node:crypto";
import {
  type FenceRecord,
  installStagedStore,
  readFence,
  keepDataPrivate,
  stageWith,
} from "../../backup/data-dir.ts";
import { type GroupId, ROOT_GROUP, type ServerId } from "../../../common/base/brands.ts";
import { replicaOf, serversOf } from "../../replica/host.ts";
import { configurationOf, NO_CONFIGURATION } from "../../raft/configuration.ts";
import type { ServerList } from "../../machine/root/types.ts";
import { promiseMsOf } from "../../raft/reads/read-lease.ts";
import type { Logger, SnapshotStore, Timers } from "../../replica/ports.ts";
import { inspectDataDir } from "../../storage/data-dir.ts";
import { StorageError } from "../../../common/disk/errors.ts";
import { createLogStore, type OpenedLogStore, openLogStore } from "../../storage/log/log-store.ts";
import { NodeFileStore } from "../../../common/disk/node-files.ts";
import { checkSnapshots, SnapshotFiles } from "../../storage/snapshots/snapshot-files.ts";
import type { ServerConfig } from "../config/schema.ts";
import { ServerListFile } from "./server-list-file.ts";
import { confirmCluster, isFalseStart, readClusterName } from "./stored-identity.ts";
import { systemTimers } from "../transport/system.ts";
import { utf8ToBytes } from "../../../common/base/bytes.ts";
import { type FileStore, publishWhole } from "../../../common/disk/files.ts";

const FILE = "promise-ms";

export interface OpenedDataStore extends OpenedLogStore {
  readonly snapshots: SnapshotStore;
  readonly fence: FenceRecord | undefined;
  /** The servers that the last process knew. */
  readonly serverList: ServerList | undefined;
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
  const files = new NodeFileStore(dataDir);
  await installStagedStore(dataDir);
  keepDataPrivate(dataDir);
  if ((await inspectDataDir(dataDir)) !== "initialised") await createStore(dataDir, config, logger);
  const fence = await readFence(dataDir);
  const opened = await openLogStore({
    dir: dataDir,
    expect: { serverId: config.server.id as ServerId },
    timers: systemTimers,
    onFatal,
    onTorn: (what) => logger.warn("tornLogCut", { what }),
  });
  const { clusterId } = opened.identity;
  try {
    const serverList = await new ServerListFile(files, logger).read();
    if (!isFalseStart(opened, config.cluster, serverList)) {
      await confirmCluster(files, opened, config.cluster, serverList);
      const snapshots = new SnapshotFiles({ files, dir: dataDir, clusterId });
      await checkSnapshots(snapshots, opened.replicas);
      await takeOverPromises(files, systemTimers, promiseMsOf(config.raft));
      return { ...opened, snapshots, fence, serverList };
    }
    logger.info("unusedStoreSetAside", { dir: dataDir, clusterId });
    await stageWith(dataDir, (dir) => createAgain(dir, opened, config, logger));
  } catch (error) {
    await opened.store.close();
    throw error;
  }
  await opened.store.close();
  return await openDataStore(config, logger, onFatal);
}

/** The configuration with the cluster's stored id. A quarantined server answers under it too. */
export async function withStoredId(
  config: ServerConfig,
  store: OpenedLogStore | StorageError,
): Promise<ServerConfig> {
  const { cluster, server } = config;
  if (cluster.isIdGiven) return config;
  const id =
    store instanceof StorageError
      ? (await readClusterName(new NodeFileStore(server.dataDir)))?.id
      : store.identity.clusterId;
  return { ...config, cluster: { ...cluster, id: id ?? cluster.id } };
}

/** A founder keeps its store's id and what it remembers, because peers may have met it already. */
async function createAgain(
  dir: string,
  { identity, memory, replicas }: OpenedLogStore,
  config: ServerConfig,
  logger: Logger,
): Promise<void> {
  if (config.cluster.join) return await createStore(dir, config, logger);
  await createStore(dir, config, logger, identity.storeUuid);
  let failure: StorageError | undefined;
  const onFatal = (error: StorageError): void => void (failure = error);
  const next = await openLogStore({
    dir,
    expect: { serverId: identity.serverId },
    timers: systemTimers,
    onFatal,
  });
  const voters = [...replicas, ...next.replicas].flatMap(
    ({ configuration }) => configuration.voters,
  );
  for (const peer of new Set(serversOf(voters))) {
    const storeUuid = memory.storeOf(peer);
    if (storeUuid !== undefined) void next.memory.remember(peer, storeUuid);
  }
  await next.store.close();
  if (failure !== undefined) throw failure;
}

async function createStore(
  dir: string,
  config: ServerConfig,
  logger: Logger,
  storeUuid: string = randomUUID(),
): Promise<void> {
  const { id: clusterId, join, servers } = config.cluster;
  const serverId = config.server.id as ServerId;
  const voters = servers.map(({ id }) => replicaOf(id as ServerId));
  // A server that joins learns the other shards from the cluster, which may lack those of its file.
  const groups = [ROOT_GROUP, ...shardGroups(config).slice(0, join ? 1 : undefined)];
  const identity = { clusterId, serverId, storeUuid };
  const replicaId = replicaOf(serverId);
  const configuration = join ? NO_CONFIGURATION : configurationOf(voters);
  const replicas = groups.map((group) => ({ group, replicaId, configuration }));
  await createLogStore({ dir, identity, replicas });
  logger.info("storeCreated", { dir: config.server.dataDir, clusterId });
}

/** Shards are groups 1, 2, ... */
export function shardGroups(config: ServerConfig): GroupId[] {
  return Array.from({ length: config.shards }, (_, at) => (at + 1) as GroupId);
}

// How long this server's promises to leaders last (raft/reads/read-lease.ts), in a file of its data
// directory. A core that starts keeps those of its predecessor only as far as its own settings tell
// of them; this is for the restart that shortens the timeouts or turns lease reads off.

/**
 * Waits out longer promises of the last process, then notes how long ours are. To be awaited with
 * the store locked, before any group runs. Who never had lease reads on has no file.
 */
export async function takeOverPromises(
  files: FileStore,
  timers: Pick<Timers, "after">,
  promiseMs: number,
): Promise<void> {
  const formerMs = await readPromiseMs(files);
  if (formerMs === promiseMs) return;
  if (formerMs > promiseMs) await new Promise<void>((resolve) => timers.after(formerMs, resolve));
  await publishWhole(files, FILE, utf8ToBytes(`${promiseMs}\n`));
}

async function readPromiseMs(files: FileStore): Promise<number> {
  const content = await files.readWhole(FILE);
  if (content === undefined) return 0;
  const text = new TextDecoder().decode(content);
  if (/^\d{1,7}\n$/.test(text)) return Number(text);
  throw new Error(
    `${FILE} in the data directory is damaged: wait for an election timeout, then remove it`,
  );
}
