/**
 * A file of the code cache: a SHA-1 digest in hex, and then a map in V8's serialization.
 * V8 runs cached code without checking it, so a file counts only if its digest matches and no
 * other user can have written it. Nothing here throws, because the cache only saves time.
 */

import { createHash, randomUUID } from "node:crypto";
import fs from "node:fs";
import { homedir } from "node:os";
import path from "node:path";
import { cachedDataVersionTag, deserialize, serialize } from "node:v8";

/** Beyond this, the files that were written longest ago are deleted. */
export const FOLDER_BYTES_MAX: number = 64 * 2 ** 20;
/** It is part of a file's name, so a change of the format needs no migration. */
const FORMAT = 1;
const SUFFIX = ".v8cache";
const DIGEST_CHARS = 40;
const WRITABLE_BY_OTHERS = 0o022;

export interface CacheEntry {
  /** The digest of the source that the code was compiled from. */
  readonly digest: string;
  readonly code: Uint8Array;
}

export class CacheFile {
  readonly #folder: string;
  readonly #path: string;
  /** It stands for V8's version and flags, and for the processor's features. */
  readonly #engineTag = cachedDataVersionTag();

  /** Returns undefined if this user has no private folder for the cache. */
  static open(key: { name: string; installation: string }): CacheFile | undefined {
    return attempt(() => {
      const folder = privateFolder();
      return folder === undefined ? undefined : new CacheFile(folder, key);
    });
  }

  private constructor(folder: string, key: { name: string; installation: string }) {
    const { arch, execPath, version } = process;
    const digest = digestOf([FORMAT, arch, execPath, this.#engineTag, key.installation].join());
    this.#folder = folder;
    this.#path = path.join(folder, `${key.name}-${version}-${digest.slice(0, 16)}${SUFFIX}`);
  }

  read(): Map<string, CacheEntry> {
    return attempt(() => readEntries(this.#path)) ?? new Map<string, CacheEntry>();
  }

  /** It is false once a flag of V8 has changed, because the next start would reject the code. */
  isWritable(): boolean {
    const hasAccess = attempt(() => {
      fs.accessSync(this.#folder, fs.constants.W_OK);
      return true;
    });
    return hasAccess === true && cachedDataVersionTag() === this.#engineTag;
  }

  /** Of processes that write at once, the last one's file stays. */
  write(entries: ReadonlyMap<string, CacheEntry>): void {
    const draft = path.join(this.#folder, `draft-${randomUUID()}${SUFFIX}`);
    attempt(() => {
      const body = serialize(entries);
      const bytes = Buffer.concat([Buffer.from(digestOf(body)), body]);
      fs.writeFileSync(draft, bytes, { flag: "wx", mode: 0o600 });
      fs.renameSync(draft, this.#path);
      deleteOldest(this.#folder);
    });
    attempt(() => fs.unlinkSync(draft));
  }
}

/** It guards against accidents only, and SHA-256 would be a twelfth of a server's start. */
export function digestOf(content: string | Uint8Array): string {
  return createHash("sha1").update(content).digest("hex");
}

function privateFolder(): string | undefined {
  // Windows has no owner and mode to check.
  if (process.geteuid === undefined) return undefined;
  const given = process.env["XDG_CACHE_HOME"] ?? "";
  const isGiven = path.isAbsolute(given);
  if (!isGiven && !fs.existsSync(homedir())) return undefined;
  const folder = path.resolve(isGiven ? given : path.join(homedir(), ".cache"), "cadastre");
  let existing = folder;
  while (!fs.existsSync(existing) && existing !== "/") existing = path.dirname(existing);
  // Under sudo, root must not create folders in the home of another user.
  if (process.geteuid() === 0 && fs.statSync(existing).uid !== 0) return undefined;
  if (existing !== folder) fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
  return isPrivate(fs.statSync(folder)) ? folder : undefined;
}

function isPrivate({ mode, uid }: fs.Stats): boolean {
  return uid === process.geteuid?.() && (mode & WRITABLE_BY_OTHERS) === 0;
}

/** It checks the open file, because the owner of a folder above it could swap what a path names. */
function readEntries(file: string): Map<string, CacheEntry> | undefined {
  const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = fs.constants;
  const descriptor = fs.openSync(file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  try {
    const stats = fs.fstatSync(descriptor);
    if (!isPrivate(stats) || stats.size > FOLDER_BYTES_MAX) return undefined;
    const bytes = fs.readFileSync(descriptor);
    const body = bytes.subarray(DIGEST_CHARS);
    if (bytes.toString("latin1", 0, DIGEST_CHARS) !== digestOf(body)) return undefined;
    return deserialize(body) as Map<string, CacheEntry>;
  } finally {
    fs.closeSync(descriptor);
  }
}

function deleteOldest(folder: string): void {
  const files = fs
    .readdirSync(folder)
    .filter((name) => name.endsWith(SUFFIX))
    .map((name) => path.join(folder, name))
    .flatMap((file) => attempt(() => ({ file, stats: fs.lstatSync(file) })) ?? []);
  let bytes = 0;
  for (const { file, stats } of files.toSorted((a, b) => b.stats.mtimeMs - a.stats.mtimeMs)) {
    bytes += stats.size;
    if (bytes > FOLDER_BYTES_MAX) attempt(() => fs.unlinkSync(file));
  }
}

function attempt<Value>(work: () => Value): Value | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
