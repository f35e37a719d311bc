/**
 * Writing a new generation into a server's data directory, for restores and recoveries alike.
 *
 * The new store is built in a sub-folder, and one rename commits it. Installing it then takes
 * several renames, which every start of a server repeats until they are done. A crash therefore
 * leaves the old store or the new one. The old store is moved aside and never deleted.
 */

import { randomUUID } from "node:crypto";
import { readdir, rename, rm, rmdir } from "node:fs/promises";
import { join } from "node:path";
import type { GroupId, LogIndex, LogTimeMs, ServerId, Term } from "../../common/base/brands.ts";
import { utf8ToBytes } from "../../common/base/bytes.ts";
import { type Configuration, configurationOf } from "../raft/configuration.ts";
import type { LogPosition } from "../raft/types.ts";
import { replicaOf } from "../replica/host.ts";
import type { DurableStep, SnapshotStore, Timers } from "../replica/ports.ts";
import { fromLevelError, StorageError } from "../../common/disk/errors.ts";
import { publishWhole } from "../../common/disk/files.ts";
import { createLogStore, openLogStore } from "../storage/log/log-store.ts";
import { NodeFileStore } from "../../common/disk/node-files.ts";
import {
  createDirectory,
  isUsableDirectory,
  readIfPresent,
  syncPath,
} from "../../common/disk/paths.ts";
import { SnapshotFiles } from "../storage/snapshots/snapshot-files.ts";
import type { ClusterImage } from "./load.ts";
import { createPrivate, keepPrivate } from "../../common/disk/private-directory.ts";

const BUILDING = "next-generation.partial";
const COMMITTED = "next-generation";
const INSTALLING = "next-generation.installing";
const LINEAGE = "generation";
const FENCE = "recovering";
/** What a server keeps in its data directory. Anything else there is not ours to move. */
const STORE_NAMES: ReadonlySet<string> = new Set([
  "raft",
  "raft.initialised",
  "acknowledged",
  "peers-acknowledged",
  "snapshots",
  "disowned",
  "servers",
  LINEAGE,
  FENCE,
]);

/** Every group of a new generation begins with a snapshot here, and an empty log. */
const FIRST_POSITION: LogPosition = {
  index: 1 as LogIndex,
  term: 1 as Term,
  timeMs: 0 as LogTimeMs,
};

export interface NewStore {
  readonly image: ClusterImage;
  readonly clusterId: string;
  /** See lineage.ts. */
  readonly lineage: string;
  readonly serverId: ServerId;
  readonly voters: readonly ServerId[];
}

/** This names the recovery that has stopped a server: who runs it, and for which generation. */
export interface FenceRecord {
  readonly serverId: ServerId;
  readonly generation: number;
}

export async function holdsStore(dataDir: string): Promise<boolean> {
  return (await namesIn(dataDir)).some(
    (name) => STORE_NAMES.has(name) || name === COMMITTED || name === INSTALLING,
  );
}

export function keepDataPrivate(dataDir: string): void {
  keepPrivate(dataDir, { folders: [...STORE_NAMES] });
}

/** Builds and commits the store beside the present one, which may be in use. */
export function stageStore(dataDir: string, store: NewStore, timers: Timers): Promise<void> {
  return stageWith(dataDir, (dir) => writeStore(dir, store, timers));
}

/** The same for any store that `write` creates in the folder that it is given. */
export async function stageWith(
  dataDir: string,
  write: (dir: string) => Promise<void>,
): Promise<void> {
  const dir = join(dataDir, BUILDING);
  try {
    if (!(await isUsableDirectory(dataDir))) await createDirectory(dataDir);
    keepDataPrivate(dataDir);
    await rm(dir, { recursive: true, force: true });
    await write(dir);
    await rename(dir, join(dataDir, COMMITTED));
    await syncPath(dataDir).catch(async (error: unknown) => {
      // The operator may now recover on another server, so a restart must not install this store.
      await rename(join(dataDir, COMMITTED), dir);
      throw error;
    });
  } catch (error) {
    await rm(dir, { recursive: true, force: true }).catch(() => {});
    throw fromLevelError(error, dataDir);
  }
}

/** Puts a committed store in place, if there is one. No store in the directory may be open. */
export async function installStagedStore(dataDir: string): Promise<void> {
  try {
    const names = await namesIn(dataDir);
    const installing = join(dataDir, INSTALLING);
    if (names.includes(COMMITTED)) {
      const old = names.filter((name) => STORE_NAMES.has(name));
      const name = (await readLineage(join(dataDir, COMMITTED))) || randomUUID();
      const aside = join(dataDir, `before-${name}`);
      if (old.length > 0) await move(old, dataDir, aside);
      await rename(join(dataDir, COMMITTED), installing);
      await syncPath(dataDir);
    } else if (!names.includes(INSTALLING)) return;
    await move(await readdir(installing), installing, dataDir);
    await rmdir(installing);
    await syncPath(dataDir);
  } catch (error) {
    throw fromLevelError(error, dataDir);
  }
}

/** Empty in the first generation. */
export async function readLineage(dataDir: string): Promise<string> {
  return (await readIfPresent(join(dataDir, LINEAGE)))?.trim() ?? "";
}

export function writeLineage(dataDir: string, lineage: string): Promise<void> {
  return publishWhole(new NodeFileStore(dataDir), LINEAGE, utf8ToBytes(`${lineage}\n`));
}

/** A fence that cannot be read is damage, which keeps the server out of its groups too. */
export async function readFence(dataDir: string): Promise<FenceRecord | undefined> {
  const text = await readIfPresent(join(dataDir, FENCE));
  if (text === undefined) return undefined;
  const found = /^server (\d{1,10}), generation (\d{1,3})\n$/.exec(text);
  if (found) return { serverId: Number(found[1]) as ServerId, generation: Number(found[2]) };
  throw new StorageError("damaged", { dir: dataDir, what: `the file "${FENCE}" cannot be read` });
}

export function writeFence(dataDir: string, { generation, serverId }: FenceRecord): Promise<void> {
  const text = `server ${serverId}, generation ${generation}\n`;
  return publishWhole(new NodeFileStore(dataDir), FENCE, utf8ToBytes(text));
}

/** Writes the snapshot of every group, at {@link FIRST_POSITION}. */
export async function writeSnapshots(store: SnapshotStore, image: ClusterImage): Promise<void> {
  for (const machine of [image.root, ...image.shards]) {
    await writeSnapshot(store, machine, FIRST_POSITION);
  }
}

export async function writeSnapshot(
  store: SnapshotStore,
  machine: ClusterImage["root"] | ClusterImage["shards"][number],
  position: LogPosition,
): Promise<void> {
  const writer = store.create({ group: machine.group, position });
  const cut = machine.openCut();
  try {
    for (let piece = cut.next(); piece !== undefined; piece = cut.next()) {
      await writer.append(piece);
    }
    await writer.publish();
  } catch (error) {
    await writer.abort();
    throw error;
  } finally {
    cut.close();
  }
}

/** Makes an empty log begin after that snapshot. */
export function firstStep(group: GroupId, configuration: Configuration): DurableStep {
  const { index, term } = FIRST_POSITION;
  return {
    group,
    hardState: { term, votedFor: undefined, commitIndex: index },
    truncateFrom: undefined,
    base: FIRST_POSITION,
    snapshot: { ...FIRST_POSITION, configuration },
    entries: [],
    onDurable: () => {},
  };
}

async function writeStore(dir: string, store: NewStore, timers: Timers): Promise<void> {
  const { clusterId, image, serverId } = store;
  const groups = [image.root, ...image.shards].map(({ group }) => group);
  const configuration = configurationOf(store.voters.map(replicaOf));
  const replicas = groups.map((group) => ({
    group,
    replicaId: replicaOf(serverId),
    configuration,
  }));
  const expect = { clusterId, serverId };
  await createLogStore({ dir, identity: { ...expect, storeUuid: randomUUID() }, replicas });
  await writeSnapshots(new SnapshotFiles({ files: new NodeFileStore(dir), dir, clusterId }), image);
  await writeLineage(dir, store.lineage);
  let failure: Error | undefined;
  const opened = await openLogStore({ dir, expect, timers, onFatal: (error) => (failure = error) });
  for (const group of groups) opened.store.submit(firstStep(group, configuration));
  await opened.store.close();
  if (failure !== undefined) throw failure;
}

async function move(names: readonly string[], from: string, to: string): Promise<void> {
  createPrivate(to);
  for (const name of names) await rename(join(from, name), join(to, name));
  await syncPath(to);
  await syncPath(from);
}

async function namesIn(dir: string): Promise<readonly string[]> {
  return (await isUsableDirectory(dir)) ? readdir(dir) : [];
}
