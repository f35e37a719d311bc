/**
 * A storage node's memory of epochs (law 17) in one small file beside its data, for nodes that keep
 * those in something else than LevelDB. A write makes the whole file anew, so that it suits a node
 * of some thousand ranges.
 *
 * A file can't tell by itself that it is the newest, or that it belongs here. So the store that
 * holds the data keeps a mark of it: which file it is, and how often that was written.
 */

import { randomUUID } from "node:crypto";
import path from "node:path";
import type { Epoch } from "../../../common/base/brands.ts";
import {
  type Bytes,
  bytesEqual,
  bytesToUtf8,
  EMPTY_BYTES,
  utf8ToBytes,
} from "../../../common/base/bytes.ts";
import {
  brandedUint,
  byteString,
  decode,
  encode,
  list,
  optional,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import type { Span } from "../../../common/base/span.ts";
import { type OptionCheck, optionCheck } from "../../../common/base/text/unknown-options.ts";
import { CHECKSUM_BYTES, openRecord, RecordWriter } from "../../../common/disk/binary.ts";
import { StorageError } from "../../../common/disk/errors.ts";
import { type FileStore, publishWhole } from "../../../common/disk/files.ts";
import { NodeFileStore } from "../../../common/disk/node-files.ts";
import { EpochMap, spanKey } from "../epochs/epoch-map.ts";
import type { EpochMemory, RememberedEpoch } from "../epochs/epochs.ts";
import { NodeDataError, untrusted } from "../epochs/node-data-error.ts";
import { jsonToLineage, type LineageMemory, lineageToJson } from "../lineage/lineage-record.ts";
import { sealed, unsealed } from "./node-records.ts";
import { keepPrivate } from "../../../common/disk/private-directory.ts";

const warnOfUnknown: OptionCheck = optionCheck<EpochFileOptions>("openEpochFile", {
  dataDir: true,
  mark: true,
});

const FILE = "cadastre-epochs";
/** A file of its own, so that older releases can still read the epochs. */
const LINEAGE_FILE = "cadastre-lineage";
/** 1: the first. */
const FORMAT = 1;

/** The file's location, and the mark that the node's data store has kept for it. */
export interface EpochFileOptions {
  /** Created if missing. The file in it is named `cadastre-epochs`. */
  readonly dataDir: string;
  /** The {@link EpochFile.mark} that the data store has kept; undefined: none yet. */
  readonly mark: string | undefined;
}

/** An open epoch file. It does not need to be closed. */
export interface EpochFile extends EpochMemory {
  /** Created with the file, and never changes. Pass it as {@link SeatOptions.dataUuid}. */
  readonly dataUuid: string;
  /**
   * Save this durably in the data store after every open, before calling `takeSeat`. It changes
   * with each write, so a copy of the file that is older than the saved mark is detected.
   */
  readonly mark: string;
}

/**
 * Opens a storage node's epoch file, and creates it if the data never had one.
 *
 * The file is not locked, so open it only while your data store is open and locked. If a second
 * process opens it anyway, the first can no longer store epochs. Without a lock there is also no
 * proof that the previous process is dead, so a restarted node waits for its old leases to expire.
 *
 * Throws a {@link NodeDataError}: "damaged", "missing", "foreign" or "regressed" if the epochs
 * cannot be trusted, and "unusable" if the file cannot be read or written. `remember` can reject
 * with one too, and then keeps rejecting until the file is reopened. Tests use `files` to inject
 * disk failures.
 */
export async function openEpochFile(
  options: EpochFileOptions,
  files: FileStore = new NodeFileStore(options.dataDir),
): Promise<EpochFile> {
  warnOfUnknown(options);
  const { dataDir, mark } = options;
  const file = path.join(dataDir, FILE);
  const bytes = await translated(file, files.readWhole(FILE));
  const found = bytes === undefined ? undefined : decodeContent(bytes, file);
  const content = trustedContent(found, mark, file);
  const lineage = await openLineage(files, dataDir, content.dataUuid);
  const opened = new StoredEpochs({ files, file, bytes: bytes ?? EMPTY_BYTES, content, lineage });
  await opened.write(content.epochs);
  if (files instanceof NodeFileStore) keepPrivate(dataDir);
  return opened;
}

/** A record that names another uuid is left from an epoch file that was deleted, and is ignored. */
async function openLineage(
  files: FileStore,
  dataDir: string,
  dataUuid: string,
): Promise<LineageMemory> {
  const file = path.join(dataDir, LINEAGE_FILE);
  const bytes = await translated(file, files.readWhole(LINEAGE_FILE));
  const json = bytes && unsealed(LINEAGE_FILE, bytesToUtf8(bytes) ?? "");
  if (bytes !== undefined && json === undefined) throw untrusted("damaged", `${file} is damaged`);
  const found = json === undefined ? undefined : (JSON.parse(json) as { dataUuid: string });
  let lastWrite = Promise.resolve();
  return {
    place: path.resolve(dataDir),
    stored: found?.dataUuid === dataUuid ? jsonToLineage(found) : undefined,
    write(record) {
      const next = sealed(LINEAGE_FILE, JSON.stringify({ dataUuid, ...lineageToJson(record) }));
      const publish = (): Promise<void> => publishWhole(files, LINEAGE_FILE, utf8ToBytes(next));
      lastWrite = lastWrite.then(() => translated(file, publish()));
      return lastWrite;
    },
  };
}

/** What the memory starts from, if the mark agrees with what was found. */
function trustedContent(
  found: Content | undefined,
  mark: string | undefined,
  file: string,
): Content {
  if (mark === undefined) {
    // An unused file is what a first start left behind that ended before its mark was kept.
    const isNew = found === undefined || found.epochs.length === 0;
    if (isNew) return { dataUuid: randomUUID(), writeCount: 0, epochs: [] };
    throw untrusted("foreign", `${file} records epochs, but the node's data has none`);
  }
  if (found === undefined) throw untrusted("missing", `${file} is gone`);
  const [dataUuid, writeCount] = mark.split("/");
  if (dataUuid !== found.dataUuid) throw untrusted("foreign", `${file} belongs to different data`);
  if (found.writeCount >= Number(writeCount)) return found;
  throw untrusted("regressed", `${file} is an older copy`);
}

class StoredEpochs implements EpochFile {
  readonly dataUuid: string;
  readonly lineage: LineageMemory;
  readonly #files: FileStore;
  readonly #file: string;
  readonly #epochs = new EpochMap();
  #writeCount: number;
  /** The file as this process read or wrote it last; empty: there was none. */
  #bytes: Bytes;
  /** Writes go one after another; when one has failed, so do all that follow. */
  #lastWrite: Promise<void> = Promise.resolve();

  constructor(opened: {
    readonly files: FileStore;
    readonly file: string;
    readonly content: Content;
    readonly bytes: Bytes;
    readonly lineage: LineageMemory;
  }) {
    const { dataUuid, writeCount, epochs } = opened.content;
    this.#files = opened.files;
    this.#file = opened.file;
    this.dataUuid = dataUuid;
    this.lineage = opened.lineage;
    this.#writeCount = writeCount;
    this.#bytes = opened.bytes;
    this.#epochs.apply({ put: epochs, drop: [] });
  }

  get mark(): string {
    return `${this.dataUuid}/${this.#writeCount}`;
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
    this.#lastWrite = this.#lastWrite.then(async () => {
      const gone = this.#epochs.marksOf(keyspaces).filter(isGone);
      if (gone.length === 0) return;
      const keys = new Set(gone.map(spanKey));
      await this.write([...this.marks()].filter((mark) => !keys.has(spanKey(mark))));
      this.#epochs.remove(gone);
    });
    return this.#lastWrite;
  }

  remember(epochs: readonly RememberedEpoch[]): Promise<void> {
    this.#lastWrite = this.#lastWrite.then(() => this.#remember(epochs));
    return this.#lastWrite;
  }

  async #remember(epochs: readonly RememberedEpoch[]): Promise<void> {
    const change = this.#epochs.changeFor(epochs);
    if (change.put.length === 0) return;
    const stored = new Map([...this.marks()].map((one) => [spanKey(one), one]));
    for (const old of change.drop) stored.delete(spanKey(old));
    for (const next of change.put) stored.set(spanKey(next), next);
    await this.write([...stored.values()]);
    this.#epochs.apply(change);
  }

  /** Makes the file anew, unless it is not as this process left it. */
  async write(epochs: readonly RememberedEpoch[]): Promise<void> {
    const { dataUuid } = this;
    const writeCount = this.#writeCount + 1;
    const bytes = encodeContent({ dataUuid, writeCount, epochs });
    const present = (await translated(this.#file, this.#files.readWhole(FILE))) ?? EMPTY_BYTES;
    if (!bytesEqual(present, this.#bytes)) {
      const advice = "stop one of the two, or give each its own data directory";
      throw new NodeDataError("locked", `another process has changed ${this.#file}; ${advice}`);
    }
    await translated(this.#file, publishWhole(this.#files, FILE, bytes));
    this.#writeCount = writeCount;
    this.#bytes = bytes;
  }
}

interface Content {
  readonly dataUuid: string;
  /** How often the file was written; every opening writes it, too. */
  readonly writeCount: number;
  readonly epochs: readonly RememberedEpoch[];
}

const contentCodec = struct<Content>({
  dataUuid: text,
  writeCount: uint,
  epochs: list(
    struct<RememberedEpoch>({
      keyspace: text,
      span: struct<Span>({ startKey: byteString, endKey: optional(byteString) }),
      epoch: brandedUint<Epoch>(),
    }),
  ),
});

function encodeContent(content: Content): Bytes {
  const body = encode(contentCodec, content);
  return new RecordWriter(FORMAT, 1 + body.length + CHECKSUM_BYTES).append(body).finish();
}

/** Total: any bytes give a content or a NodeDataError. */
function decodeContent(bytes: Bytes, file: string): Content {
  const record = openRecord(bytes, FORMAT);
  if (!record.ok) {
    const { kind, found } = record.error;
    if (kind === "damaged") throw untrusted(kind, `${file} is damaged (${found})`);
    const advice = "start a version of this program that knows it";
    throw new NodeDataError("unusable", `${file} has an unknown format (${found}); ${advice}`);
  }
  const content = decode(contentCodec, record.value.take(record.value.remaining));
  if (!content.ok) throw untrusted("damaged", `${file} is damaged (${content.error})`);
  return content.value;
}

/** A failure of the disk as one of the node's data. */
async function translated<T>(file: string, act: Promise<T>): Promise<T> {
  try {
    return await act;
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    const what = `${file} can't be read or written (${error.code})`;
    const advice = "check the disk, the directory and its permissions";
    throw new NodeDataError("unusable", `${what}; ${advice}`, { cause: error });
  }
}
