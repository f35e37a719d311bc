/**
 * A storage node's own durable memory, in a small LevelDB store inside its data directory: the
 * uuid that binds the node id to these data, how often they were opened (law 13), and the epochs
 * under which they were used (law 17).
 *
 * The directory is locked for the life of the process (disk/directory-lock.ts), so a second
 * process is refused by name. Every record carries a CRC-32C of its key and value; a damaged one
 * stops the opening, because an epoch that is forgotten fences nothing. A torn write is cut off.
 * If it had been synced after all, the next grant asks for its epoch and is refused (law 46).
 */

import { existsSync } from "node:fs";
import { createHash, randomUUID } from "node:crypto";
import { readdir, readFile, stat } from "node:fs/promises";
import { hostname } from "node:os";
import path from "node:path";
import type { Level } from "level";
import type { Epoch } from "../../../common/base/brands.ts";
import type { Span } from "../../../common/base/span.ts";
import {
  type DirectoryLock,
  FolderInUseError,
  mayRunFlock,
} from "../../../common/disk/directory-lock.ts";
import { findManifestDamage } from "../../../common/disk/level/level-files.ts";
import { loadLevel } from "../../../common/disk/level/load-level.ts";
import { LockedLevel } from "../../../common/disk/level/locked-level.ts";
import type { DamagedLogs } from "../../../common/disk/level/torn-logs.ts";
import { EpochMap, spanKey } from "../epochs/epoch-map.ts";
import { foreignKeyspaces, withOrigin, withoutOrigins } from "../epochs/epoch-origins.ts";
import { epochToText, textToEpoch } from "../epochs/epoch-text.ts";
import type { EpochMemory, RememberedEpoch } from "../epochs/epochs.ts";
import { NodeDataError, untrusted } from "../epochs/node-data-error.ts";
import type { ProcessStart } from "../process/process-start.ts";
import {
  FORMAT,
  type Meta,
  metaToText,
  sealed,
  type StoreIds,
  textToMeta,
  unsealed,
} from "./node-records.ts";
import { keepPrivate } from "../../../common/disk/private-directory.ts";
import { isTrialCluster } from "../../../common/base/trial-cluster.ts";
import { codeOf } from "../../../common/disk/errors.ts";
import { isError } from "../../../common/base/result.ts";

const OPEN_REMEDIES: Readonly<Record<string, string>> = {
  ERR_ACCESS_DENIED: "name it in Node's --allow-fs-read and --allow-fs-write",
  EROFS: "its file system is read-only, so put dataDir or --data-dir on a writable volume",
  ENOSPC: "its file system is full, so free some space there",
  EDQUOT: "its disk quota is used up, so free some space there",
};

const BOOT_ID_FILE = "/proc/sys/kernel/random/boot_id";

/** Beside whatever else the node keeps in its data directory. */
const STORE_FOLDER = "cadastre-node";
const META_KEY = "meta";
const START_KEY = "start";
const EPOCH_PREFIX = "epoch/";
/** Records are loaded a page at a time: a restart must not outlast the leases. */
const PAGE = { records: 2_000, bytes: 512 * 1024 };
const NO_CHILD_WARNING =
  "Node's permission model does not let this process run `flock`, so a restarted node waits for " +
  "its old leases to end; start it with --allow-child-process to avoid that";

/** An open data directory. */
export interface NodeData extends EpochMemory {
  /** Created when the directory was first opened, and never changes. */
  readonly dataUuid: string;
  /**
   * Pass it as {@link SeatOptions.start}, so that a restarted process gets its dead predecessor's
   * ranges at once. undefined without a boot id or the `flock` program; the old leases must then
   * expire.
   */
  readonly start: ProcessStart | undefined;
  /** Equal for all nodes on this machine, also in containers. It may change with a reboot. */
  readonly machine?: string | undefined;
  /**
   * Durably increments the start count, so that the next process on this data cannot prove this one
   * dead while a clone of it is running. Rejects if the storage fails.
   */
  voidProof(): Promise<void>;
  /** The serial of the store that the node's mover last used, as of this opening. 0: none. */
  readonly storeSerial?: number | undefined;
  /** A release before 0.4.0 used the directory last, so a serial of 0 tells nothing. */
  readonly predatesStoreSerial?: boolean | undefined;
  /** The ids of the node's own store and of the one that it last used, as of this opening. */
  readonly storeIds?: StoreIds | undefined;
  /** Durably records that serial and those ids. */
  noteStore?(serial: number, ids?: StoreIds): Promise<void>;
  /**
   * Waits for pending writes and releases the lock. Call it only after the last seat on this data
   * has closed: the next process takes the lock as proof that this one has stopped serving.
   */
  close(): Promise<void>;
}

/**
 * Opens a storage node's data directory, and creates it if it is missing.
 *
 * Throws a {@link NodeDataError}: "locked" while another process has it open, "damaged" if a record
 * fails its checksum or there are epochs but no uuid, "missing" if the newest records are gone, and
 * "unusable" if it cannot be opened at all (permissions, disk).
 */
export async function openNodeData(dataDir: string): Promise<NodeData> {
  // A missing addon is no fault of the directory, so its error passes as it is.
  await loadLevel();
  const folder = path.join(dataDir, STORE_FOLDER);
  const isNew = !existsSync(dataDir);
  keepPrivate(dataDir, { folders: [STORE_FOLDER] });
  const level = await openFolder(folder);
  if (isNew) keepPrivate(dataDir, { isNew });
  const { db: store, lock } = level;
  const closeStore = (): Promise<void> => level.close();
  try {
    const loaded = await load(store, folder);
    const start = await noteStart(store, lock, loaded.startCount);
    const place = { folder: path.resolve(folder), machine: await machineName() };
    return new LevelNodeData({ ...place, store, closeStore, start, ...loaded });
  } catch (error) {
    await closeStore();
    if (error instanceof NodeDataError) throw error;
    throw untrusted("damaged", `${folder} can't be read`, { cause: error });
  }
}

async function openFolder(folder: string): Promise<LockedLevel<string, string>> {
  let level: LockedLevel<string, string> | undefined;
  try {
    // A compressed table could not be verified.
    level = await LockedLevel.lock(folder, { compression: false });
    await level.open({ mayCreate: true, check: (logs) => checkFiles(folder, logs) });
    return level;
  } catch (error) {
    await level?.close();
    throw error instanceof NodeDataError ? error : fromOpenError(error, folder);
  }
}

/**
 * LevelDB drops those of its newest writes that it can't read, and opens all the same; so it does
 * when their file is gone. Once it has written tables, it never is without such a file.
 */
async function checkFiles(folder: string, damagedLogs: DamagedLogs): Promise<void> {
  const names = await readdir(folder);
  const logs = names.filter((name) => name.endsWith(".log"));
  const hasTables = names.some((name) => name.endsWith(".ldb"));
  if (logs.length === 0 && hasTables) {
    throw untrusted("missing", `${folder}: the file of its newest writes is gone`);
  }
  const [inLog] = damagedLogs.values();
  // Nor does it look at the checksums of its tables.
  const found = inLog ?? (hasTables ? await findManifestDamage(folder) : undefined);
  if (found !== undefined) throw damaged(folder, found);
}

/** Counts this start, durably, before anything is done with the data. */
async function noteStart(
  store: Level<string, string>,
  { fileId }: DirectoryLock,
  before: number,
): Promise<ProcessStart | undefined> {
  const startCount = before + 1;
  await putStartCount(store, startCount);
  if (!mayRunFlock()) process.emitWarning(NO_CHILD_WARNING, { code: "CADASTRE_NO_RESTART_PROOF" });
  const bootId = await readBootId();
  if (bootId === undefined || fileId === undefined) return undefined;
  return { bootId, lockFile: fileId, startCount, lockSurvivesClose: true };
}

async function putStartCount(store: Level<string, string>, count: number): Promise<void> {
  await store.put(START_KEY, sealed(START_KEY, String(count)), { sync: true });
}

class LevelNodeData implements NodeData {
  readonly dataUuid: string;
  readonly start: ProcessStart | undefined;
  readonly machine: string;
  readonly storeSerial: number;
  readonly predatesStoreSerial: boolean;
  readonly storeIds: StoreIds | undefined;
  readonly lineage: EpochMemory["lineage"];
  readonly origins: EpochMemory["origins"] = {
    note: (keyspaces, clusterId) =>
      this.#inTurn(async () => {
        const origins = withOrigin(this.#meta.origins, keyspaces, clusterId);
        if (origins !== this.#meta.origins) await this.#putMeta({ origins });
      }),
    foreignKeyspaces: (clusterId) => foreignKeyspaces(this.#meta.origins, clusterId),
    dropForeign: (keyspaces, clusterId) =>
      this.#inTurn(() => {
        const foreign = foreignKeyspaces(this.#meta.origins, clusterId);
        return this.#drop(
          keyspaces.filter((name) => foreign.includes(name)),
          () => true,
        );
      }),
  };
  #meta: Meta;
  /** A record that waits for its turn. Epochs that are written before then take it along. */
  #nextLineage: Meta["lineage"];
  readonly #folder: string;
  readonly #store: Level<string, string>;
  readonly #closeStore: () => Promise<void>;
  readonly #epochs: EpochMap;
  /**
   * Writes go one after another, so that a change is computed from what is really stored. Once one
   * is rejected, so is every later one: LevelDB would put it behind the torn record.
   */
  #lastWrite: Promise<void> = Promise.resolve();

  constructor(
    opened: Meta & {
      readonly folder: string;
      readonly machine: string;
      readonly store: Level<string, string>;
      readonly closeStore: () => Promise<void>;
      readonly start: ProcessStart | undefined;
      readonly epochs: EpochMap;
    },
  ) {
    const { dataUuid, inode, lineage: stored, origins, storeIds, storeSerial } = opened;
    this.#meta = { dataUuid, inode, lineage: stored, origins, storeIds, storeSerial };
    this.lineage = {
      place: path.dirname(opened.folder),
      stored,
      write: (lineage) => {
        this.#nextLineage = lineage;
        return this.#inTurn(() => this.#write([]));
      },
    };
    this.machine = opened.machine;
    this.storeSerial = storeSerial ?? 0;
    this.predatesStoreSerial = storeSerial === undefined;
    this.storeIds = storeIds;
    this.#folder = opened.folder;
    this.#store = opened.store;
    this.#closeStore = opened.closeStore;
    this.dataUuid = opened.dataUuid;
    this.start = opened.start;
    this.#epochs = opened.epochs;
  }

  remember(epochs: readonly RememberedEpoch[]): Promise<void> {
    return this.#inTurn(() => this.#write(epochs));
  }

  async enterCluster(clusterId: string): Promise<void> {
    const inode = await originalInode(this.#folder, this.#meta.inode, clusterId);
    if (inode !== this.#meta.inode) await this.#inTurn(() => this.#putMeta({ inode }));
  }

  voidProof(): Promise<void> {
    if (this.start === undefined) return Promise.resolve();
    const { startCount } = this.start;
    return this.#inTurn(() => putStartCount(this.#store, startCount + 1));
  }

  noteStore(storeSerial: number, storeIds?: StoreIds): Promise<void> {
    return this.#inTurn(() => this.#putMeta({ storeSerial, storeIds }));
  }

  highWater(keyspace: string, span: Span): Epoch {
    return this.#epochs.highWater(keyspace, span);
  }

  lowWater(keyspace: string, span: Span): Epoch {
    return this.#epochs.lowWater(keyspace, span);
  }

  marks(): Iterable<RememberedEpoch> {
    return this.#epochs.marks();
  }

  markedKeyspaces(): Iterable<string> {
    return this.#epochs.keyspaces();
  }

  dropMarks(
    keyspaces: readonly string[],
    isGone: (mark: RememberedEpoch) => boolean,
  ): Promise<void> {
    return this.#inTurn(() => this.#drop(keyspaces, isGone));
  }

  #inTurn(write: () => Promise<void>): Promise<void> {
    this.#lastWrite = this.#lastWrite.then(write);
    return this.#lastWrite;
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#lastWrite]);
    await this.#closeStore();
  }

  async #putMeta(change: Partial<Meta>): Promise<void> {
    const meta = { ...this.#meta, ...change };
    await putMeta(this.#store, meta);
    this.#meta = meta;
  }

  /** One batch, because marks that were left without their origin would stay for ever. */
  async #drop(
    keyspaces: readonly string[],
    isGone: (mark: RememberedEpoch) => boolean,
  ): Promise<void> {
    const emptied = keyspaces.filter((name) => this.#epochs.marksOf([name]).every(isGone));
    const gone = this.#epochs.marksOf(keyspaces).filter(isGone);
    const meta = { ...this.#meta, origins: withoutOrigins(this.#meta.origins, emptied) };
    if (gone.length === 0 && meta.origins.size === this.#meta.origins.size) return;
    const batch = this.#store.batch().put(META_KEY, sealed(META_KEY, metaToText(meta)));
    for (const mark of gone) batch.del(EPOCH_PREFIX + spanKey(mark));
    await batch.write({ sync: true });
    this.#meta = meta;
    this.#epochs.remove(gone);
  }

  async #write(epochs: readonly RememberedEpoch[]): Promise<void> {
    const change = this.#epochs.changeFor(epochs);
    const lineage = this.#nextLineage;
    if (change.put.length === 0 && lineage === undefined) return;
    this.#nextLineage = undefined;
    const meta = lineage === undefined ? this.#meta : { ...this.#meta, lineage };
    const batch = this.#store.batch();
    if (lineage !== undefined) batch.put(META_KEY, sealed(META_KEY, metaToText(meta)));
    for (const old of change.drop) batch.del(EPOCH_PREFIX + spanKey(old));
    for (const next of change.put) {
      const key = EPOCH_PREFIX + spanKey(next);
      batch.put(key, sealed(key, epochToText(next)));
    }
    await batch.write({ sync: true });
    this.#meta = meta;
    this.#epochs.apply(change);
  }
}

interface Loaded extends Meta {
  /** How often these data were opened before. */
  readonly startCount: number;
  readonly epochs: EpochMap;
}

async function load(store: Level<string, string>, folder: string): Promise<Loaded> {
  const epochs = new EpochMap();
  let meta: Meta | undefined;
  let startCount = 0;
  let count = 0;
  for await (const page of pagesOf(store)) {
    for (const [key, value] of page) {
      const text = unsealed(key, value);
      if (text === undefined) throw damaged(folder, `record ${key} fails its checksum`);
      count++;
      if (key === META_KEY) {
        meta = textToMeta(text);
        if (meta === undefined) throw damaged(folder, `its format is not ${FORMAT}`);
        continue;
      }
      if (key === START_KEY) {
        startCount = Number(text);
        if (!Number.isSafeInteger(startCount)) throw damaged(folder, "its starts are not counted");
        continue;
      }
      const epoch = key.startsWith(EPOCH_PREFIX) ? textToEpoch(text) : undefined;
      if (epoch === undefined) throw damaged(folder, `record ${key} is not understood`);
      epochs.apply({ put: [epoch], drop: [] });
    }
  }
  if (meta !== undefined) return { ...meta, startCount, epochs };
  if (count > 0) throw damaged(folder, "it holds epochs and no uuid");
  const fresh = { dataUuid: randomUUID(), storeSerial: 0, origins: new Map() };
  await putMeta(store, fresh);
  return { ...fresh, startCount, epochs };
}

async function putMeta(store: Level<string, string>, meta: Meta): Promise<void> {
  await store.put(META_KEY, sealed(META_KEY, metaToText(meta)), { sync: true });
}

async function* pagesOf(store: Level<string, string>): AsyncGenerator<[string, string][]> {
  const options = { keys: true, highWaterMarkBytes: PAGE.bytes };
  const iterator = store.iterator(options);
  try {
    for (;;) {
      const page = await iterator.nextv(PAGE.records);
      if (page.length === 0) return;
      yield page;
    }
  } finally {
    await iterator.close();
  }
}

function damaged(folder: string, what: string): NodeDataError {
  return untrusted("damaged", `${folder}: ${what}`);
}

// Which boot of the kernel this process runs on. A lock proves a process dead only within one boot
// of one machine.

/**
 * Drawn by the kernel at each boot, as 32 hex digits with dashes; undefined where there is no such
 * kernel. A suspended and resumed machine keeps it, and so does the copy of a virtual one.
 */
async function readBootId(): Promise<string | undefined> {
  try {
    const text = (await readFile(BOOT_ID_FILE, "utf8")).trim();
    return /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(text) ? text : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Containers on one host share its boot id, whereas each has its own host name, and often the
 * `/etc/machine-id` of its image (decision 0158). The digest makes any host name a valid name.
 */
async function machineName(): Promise<string> {
  const bootId = await readBootId();
  return bootId ?? createHash("sha256").update(hostname()).digest("hex");
}

// Keeps a real node's data directory out of a trial restore (decision 0043). The directory records
// its own inode while it belongs to a real cluster. A copy has another inode, and may join a trial.

/** Returns the inode to keep on record. Throws if this is the original and the cluster a trial. */
async function originalInode(
  folder: string,
  recorded: string | undefined,
  clusterId: string,
): Promise<string | undefined> {
  const inode = String((await stat(folder, { bigint: true })).ino);
  if (!isTrialCluster(clusterId)) return inode;
  if (inode !== recorded) return recorded;
  throw new NodeDataError(
    "unusable",
    `cluster ${clusterId} is a trial restore, and ${path.dirname(folder)} could not return to ` +
      "its own cluster after serving it; check the endpoints, or start this node on a copy of " +
      "that directory and of its store; if the old cluster is gone for good, restore again with " +
      "--old-cluster-dead",
  );
}

// Why a storage node's data directory cannot be opened, with the remedy for each cause.

function fromOpenError(error: unknown, folder: string): NodeDataError {
  const code = innermostCode(error);
  const cause = { cause: error };
  const isOurs = error instanceof FolderInUseError && error.holder === "this process";
  if (isOurs) return locked(folder, "this process already");
  if (code === "LEVEL_LOCKED") return locked(folder, "another process", cause);
  if (code === "LEVEL_CORRUPTION") return untrusted("damaged", `${folder} is corrupt`, cause);
  const remedy = OPEN_REMEDIES[code ?? ""] ?? "check the directory and its permissions";
  const message = `${folder} can't be opened (${String(code ?? error)}); ${remedy}`;
  return new NodeDataError("unusable", message, cause);
}

function locked(folder: string, by: string, cause?: ErrorOptions): NodeDataError {
  return new NodeDataError(
    "locked",
    `${folder} is in use by ${by}; close it there, or give this node its own data directory`,
    cause,
  );
}

/** LevelDB's reason stands in the cause of the error that `level` throws. */
function innermostCode(error: unknown): string | undefined {
  if (!isError(error)) return undefined;
  const inner = innermostCode(error.cause);
  if (inner !== undefined) return inner;
  return codeOf(error);
}
