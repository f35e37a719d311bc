/**
 * A server's data directory as far as the log store goes: `raft/`, the LevelDB store,
 * `acknowledged`, the second record, and `raft.initialised`, the marker that their creation was
 * completed. Others may keep files beside.
 *
 * The marker is written last at creation. So a store without one was never used: nothing was
 * acknowledged from it, and it may be made anew. With one, whatever cannot be read is damage.
 */

import { rename } from "node:fs/promises";
import { join } from "node:path";
import { bytesToUtf8, utf8ToBytes } from "../../common/base/bytes.ts";
import { crc32c } from "../../common/base/crc32c.ts";
import { readAcknowledged, removeAcknowledged } from "./log/acknowledged-file.ts";
import { damaged, fromLevelError, missing, StorageError } from "../../common/disk/errors.ts";
import { type FileStore, publishWhole } from "../../common/disk/files.ts";
import { type KeyValueStore, openLevelDb } from "./level-db.ts";
import { NodeFileStore } from "../../common/disk/node-files.ts";
import { isUsableDirectory, readIfPresent, syncPath } from "../../common/disk/paths.ts";
import { STORE_FORMAT } from "./log/records.ts";
import { recoverStore } from "./log/recovery.ts";
import { hasSnapshots } from "./snapshots/snapshot-files.ts";

/** A store's first write, of its creation, is number 1. */
export const CREATION_SEQUENCE = 1;

const MARKER = "raft.initialised";
const DISOWNED = "disowned";
const MARKER_FIRST_LINE = `cadastre log store ${STORE_FORMAT}`;
/** From format 2 on each has a checksum of its own, which tells it from a rotten number. */
const MARKER_CHECKSUM_START = STORE_FORMAT - 2;

/**
 * "absent": nothing of a log store. "neverInitialised": the remains of a creation that was
 * interrupted. "initialised": creation was completed; whether the store is sound, opening tells.
 */
export type DataDirState = "absent" | "neverInitialised" | "initialised";

export function markerOf(dataDir: string): string {
  return join(dataDir, MARKER);
}

export function raftDirOf(dataDir: string): string {
  return join(dataDir, "raft");
}

/**
 * Tells whether a server is to be created or to be opened here. Rejects with a StorageError:
 * `notADirectory`, `permissionDenied`, `dataDirInUse` (creation is under way elsewhere), `damaged`
 * (a used store whose marker is missing), `missing` (its traces, and no store), `ioError`.
 */
export async function inspectDataDir(dataDir: string): Promise<DataDirState> {
  if (!(await isUsableDirectory(dataDir))) return "absent";
  if ((await readIfPresent(join(dataDir, MARKER))) !== undefined) return "initialised";
  const raftDir = raftDirOf(dataDir);
  const files = new NodeFileStore(dataDir);
  const record = await readAcknowledged(files, dataDir);
  const hadState = await hasSnapshots(files);
  if (!(await isUsableDirectory(raftDir))) {
    if (record === undefined && !hadState) return "absent";
    throw missing(dataDir, "its log store");
  }
  const wasTold = record?.slot.groups.some(({ term }) => term > 0) === true;
  if (hadState || wasTold || (await isUsedStore(raftDir))) {
    throw damaged(raftDir, "a store in use whose marker raft.initialised is missing");
  }
  return "neverInitialised";
}

/** Whether a store without a marker holds more than its creation wrote. */
async function isUsedStore(raftDir: string): Promise<boolean> {
  if ((await readIfPresent(join(raftDir, "CURRENT"))) === undefined) return false;
  const opened = await openLevelDb(raftDir, "openUnchecked").catch((error: unknown) => {
    const failure = fromLevelError(error, raftDir);
    if (failure.code === "damaged" || failure.code === "ioError") return undefined;
    throw failure;
  });
  if (opened === undefined) return false;
  try {
    if (await isEmptyStore(opened)) return false;
    const { head } = await recoverStore(opened, raftDir);
    return head.writeSequence > CREATION_SEQUENCE;
  } finally {
    await opened.close();
  }
}

async function isEmptyStore(db: KeyValueStore): Promise<boolean> {
  for await (const portion of db.scan()) {
    if (portion.length > 0) return false;
  }
  return true;
}

/**
 * Puts the LevelDB of an interrupted creation out of the way; it is not deleted. Its second record,
 * which holds no promise, goes first: left alone by a crash, it would tell of a lost store.
 */
export async function setAside(files: FileStore, dataDir: string, suffix: string): Promise<void> {
  await removeAcknowledged(files);
  await syncPath(dataDir);
  await rename(raftDirOf(dataDir), `${raftDirOf(dataDir)}.unfinished-${suffix}`);
  await syncPath(dataDir);
}

/** States, durably, that the store with this uuid is complete. */
export function writeMarker(files: FileStore, storeUuid: string): Promise<void> {
  return publishWhole(files, MARKER, utf8ToBytes(markerText(storeUuid)));
}

/** The uuid of the store that was completed here. Throws `damaged` or `formatUnknown`. */
export async function readMarker(files: FileStore, dataDir: string): Promise<string> {
  const content = await files.readWhole(MARKER);
  const text = content === undefined ? undefined : bytesToUtf8(content);
  const [firstLine = "", storeUuid = ""] = (text ?? "").split("\n");
  if (text === markerText(storeUuid)) return storeUuid;
  const format = Number(/^cadastre log store (\d+)$/.exec(firstLine)?.[1] ?? STORE_FORMAT);
  const hasOurChecksum = text?.replace(firstLine, MARKER_FIRST_LINE) === markerText(storeUuid);
  if (format === 1 || (format !== STORE_FORMAT && !hasOurChecksum)) {
    const what = `the log store in ${dataDir} has an unknown format (${firstLine})`;
    throw new StorageError("formatUnknown", { dir: dataDir, what });
  }
  throw damaged(dataDir, "a marker raft.initialised that is not as it was written");
}

/**
 * Notes, durably, that other servers hold proof against this store: it stays with the directory,
 * as those who hold the proof may forget it with their processes.
 */
export function writeDisowned(files: FileStore, what: string): Promise<void> {
  return publishWhole(files, DISOWNED, utf8ToBytes(`${what}\n`));
}

/** Rejects with `disowned` when there is such a note. */
export async function checkNotDisowned(files: FileStore, dataDir: string): Promise<void> {
  const content = await files.readWhole(DISOWNED);
  if (content === undefined) return;
  const what = bytesToUtf8(content) ?? "a note that cannot be read";
  throw new StorageError("disowned", { dir: dataDir, what: `${dataDir} was disowned: ${what}` });
}

function markerText(storeUuid: string): string {
  const checksum = crc32c(utf8ToBytes(storeUuid), MARKER_CHECKSUM_START);
  return `${MARKER_FIRST_LINE}\n${storeUuid}\n${checksum.toString(16).padStart(8, "0")}\n`;
}
