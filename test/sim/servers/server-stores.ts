/** The stores of simulated servers: made and opened as a real process does. */

import type { Configuration } from "../../../src/directory/raft/configuration.ts";
import { replicaOf } from "../../../src/directory/replica/host.ts";
import type { SnapshotWriter } from "../../../src/directory/replica/ports.ts";
import type { ServerConfig } from "../../../src/directory/server/config/schema.ts";
import type { OpenedDataStore } from "../../../src/directory/server/process/data-store.ts";
import {
  checkNotDisowned,
  readMarker,
  writeMarker,
} from "../../../src/directory/storage/data-dir.ts";
import { fromLevelError, StorageError } from "../../../src/common/disk/errors.ts";
import type { FileStore } from "../../../src/common/disk/files.ts";
import { attachLogStore, writeFirstRecords } from "../../../src/directory/storage/log/log-store.ts";
import {
  checkSnapshots,
  SnapshotFiles,
} from "../../../src/directory/storage/snapshots/snapshot-files.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";
import { ROOT, SHARD } from "../../kit/virtual/cluster.ts";
import type { SimServer } from "./sim-server.ts";

const DIR = "virtual";

export interface OpenStoreOptions {
  readonly config: ServerConfig;
  /** What its groups are told at first, if the store has to be made. */
  readonly configuration: Configuration;
  /** Of the store, likewise. */
  readonly storeUuid: string;
  /** What it takes to write a piece of a checkpoint. */
  readonly pieceMs: number;
  readonly onFatal: (error: StorageError) => void;
}

export interface SimDataStore extends OpenedDataStore {
  readonly files: FileStore;
}

/** As a process opens its data directory: the store, or why it can't be had. */
export async function openStore(
  server: SimServer,
  clock: ProcessClock,
  options: OpenStoreOptions,
): Promise<SimDataStore | StorageError> {
  try {
    return await open(server, clock, options);
  } catch (error) {
    if (error instanceof StorageError) return error;
    if (error instanceof Error && error.message.startsWith("IO error")) {
      return fromLevelError(error, DIR);
    }
    throw error;
  }
}

async function open(
  server: SimServer,
  clock: ProcessClock,
  { config, configuration, storeUuid, pieceMs, onFatal }: OpenStoreOptions,
): Promise<SimDataStore> {
  const { id } = server;
  const clusterId = config.cluster.id;
  const expect = { clusterId, serverId: id };
  const db = server.disk.open(clock);
  const files = server.files.open(clock);
  if (!server.isCreated) {
    const replicas = [ROOT, SHARD].map((group) => ({
      group,
      replicaId: replicaOf(id),
      configuration,
    }));
    await writeFirstRecords(db, files, { identity: { ...expect, storeUuid }, replicas });
    await writeMarker(files, storeUuid);
    server.isCreated = true;
  }
  await checkNotDisowned(files, DIR);
  const markedUuid = await readMarker(files, DIR);
  const opened = await attachLogStore(db, files, { dir: DIR, expect, timers: clock, onFatal });
  if (opened.identity.storeUuid !== markedUuid) {
    throw new StorageError("foreign", { dir: DIR, what: "the marker is another store's" });
  }
  const snapshots = new SnapshotFiles({ files, dir: DIR, clusterId });
  await checkSnapshots(snapshots, opened.replicas);
  const create = snapshots.create.bind(snapshots);
  snapshots.create = (name) => slowed(create(name), () => clock.passing(pieceMs));
  return { ...opened, snapshots, files };
}

function slowed(writer: SnapshotWriter, wait: () => Promise<void>): SnapshotWriter {
  return {
    append: (piece) => writer.append(piece).then(wait),
    publish: () => writer.publish(),
    abort: () => writer.abort(),
  };
}
