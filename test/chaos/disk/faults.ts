/**
 * What may become of a disk at one moment of a recorded life, and what a store then owes.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import type { Duty } from "./judge.ts";
import { ALL, type Image, NONE, type ReplayedDisk, type Write } from "./replayed-disk.ts";

export interface Moment {
  readonly disk: ReplayedDisk;
  /** The disk at earlier moments since the store was created, oldest first. */
  readonly past: readonly Image[];
  readonly prng: Prng;
}

export interface CrashState {
  readonly image: Image;
  readonly duty: Duty;
  /** The file that was harmed, if it is one. */
  readonly path?: string;
}

/** Undefined where it finds nothing to harm. */
export type Fault = (moment: Moment) => CrashState | undefined;

const BLOCK_BYTES = 32 * 1024;
const SECTOR_BYTES = 512;
const RECORD_HEADER_BYTES = 7;
const ANY_FILE = /(\.log|\.ldb|MANIFEST-\d+|CURRENT|acknowledged|initialised)$/;
const LARGE_FILE = /(\.log|\.ldb|MANIFEST-\d+)$/;

/** The disk keeps its word: all that was synced is there. */
export const CRASHES: Record<string, Fault> = {
  "process killed": ({ disk }) => ({ image: disk.image(ALL), duty: "open" }),
  "all unsynced lost": ({ disk }) => ({ image: disk.image(NONE), duty: "open" }),
  "names kept, data lost": ({ disk }) => ({
    image: disk.image({ ...ALL, writes: () => [] }),
    duty: "open",
  }),
  "unsynced tails cut": ({ disk, prng }) => ({
    image: disk.image({
      names: (count) => prng.nextInteger(0, count),
      writes: (unsynced) => cutAnywhere(unsynced, prng),
    }),
    duty: "open",
  }),
  "unsynced sectors lost": ({ disk, prng }) => ({
    image: disk.image({ ...ALL, writes: (unsynced) => someSectors(unsynced, prng) }),
    duty: "open",
  }),
  "sectors, tails, names lost": ({ disk, prng }) => ({
    image: disk.image({
      names: (count) => prng.nextInteger(0, count),
      writes: (unsynced) => someSectors(cutAnywhere(unsynced, prng), prng),
    }),
    duty: "open",
  }),
};

/** The disk, or somebody, changes what was synced. */
export const DAMAGES: Record<string, Fault> = {
  "deleted files back": ({ disk, prng }) => {
    const image = disk.image(ALL);
    for (const [path, content] of disk.deleted) {
      if (!image.has(path) && prng.chance(0.5)) image.set(path, content);
    }
    return { image, duty: "open" };
  },
  "bit flipped": harm(ANY_FILE, (file, { prng }) => flip(file, 0, file.length, prng)),
  "bit of a table's end flipped": harm(/\.ldb$/, (file, { prng }) =>
    flip(file, Math.max(0, file.length - 200), file.length, prng),
  ),
  "bit of a last header flipped": harm(/(\.log|MANIFEST-\d+)$/, (file, { prng }) => {
    const at = lastHeaderOf(file);
    return flip(file, at, Math.min(file.length, at + RECORD_HEADER_BYTES), prng);
  }),
  "sector zeroed": harm(ANY_FILE, (file, { prng }) => zero(file, SECTOR_BYTES, prng)),
  "32 KiB block zeroed": harm(LARGE_FILE, (file, { prng }) => zero(file, BLOCK_BYTES, prng)),
  "32 KiB block torn": harm(LARGE_FILE, (file, { prng }) => {
    const start = floorTo(prng.nextInteger(0, file.length - 1), SECTOR_BYTES);
    const end = Math.min(file.length, floorTo(start, BLOCK_BYTES) + BLOCK_BYTES);
    for (let at = start; at < end; at++) file[at] = prng.nextUint32();
    return file;
  }),
  "file cut": harm(ANY_FILE, (file, { prng }) =>
    file.subarray(0, prng.nextInteger(0, file.length - 1)),
  ),
  "file lost": harm(ANY_FILE, () => undefined),
  "file rolled back": harm(ANY_FILE, (file, moment, path) => {
    const old = earlier(moment).get(path);
    return old instanceof Buffer ? old : file;
  }),
  "LevelDB rolled back": (moment) => {
    const others = [...moment.disk.image(ALL)].filter(([path]) => !isOfLevelDb(path));
    const old = [...earlier(moment)].filter(([path]) => isOfLevelDb(path));
    return { image: new Map([...others, ...old]), duty: "keepPromises" };
  },
};

/** Harms one file with such a name. `change` gets a copy, and answers undefined to delete it. */
function harm(
  name: RegExp,
  change: (file: Buffer, moment: Moment, path: string) => Buffer | undefined,
): Fault {
  return (moment) => {
    const image = moment.disk.image(ALL);
    const files = [...image].flatMap(([path, before]) => {
      const isChosen = name.test(path) && !path.includes("unfinished") && before.length > 0;
      return isChosen && before !== "folder" ? [{ path, before }] : [];
    });
    if (files.length === 0) return undefined;
    const { path, before } = moment.prng.pick(files);
    const after = change(Buffer.from(before), moment, path);
    if (after?.equals(before) === true) return undefined;
    if (after === undefined) image.delete(path);
    else image.set(path, after);
    const looksEarlier =
      isWal(path) &&
      (after === undefined
        ? [...image.keys()].some((other) => isWal(other) && other < path)
        : isBeginning(after, before) || hasLostSector(after, before));
    return { image, path, duty: looksEarlier ? "keepPromises" : "notice" };
  };
}

/** Zeros at its end aside. */
function isBeginning(part: Buffer, whole: Buffer): boolean {
  const end = part.findLastIndex((byte) => byte !== 0) + 1;
  return part.subarray(0, end).equals(whole.subarray(0, end));
}

/** Whether the first change is a zeroed sector, which law 46 lets pass as a tear. */
function hasLostSector(after: Buffer, before: Buffer): boolean {
  const start = floorTo(
    after.findIndex((byte, at) => byte !== before[at]),
    SECTOR_BYTES,
  );
  return after.subarray(start, start + SECTOR_BYTES).every((byte) => byte === 0);
}

function isWal(path: string): boolean {
  return isOfLevelDb(path) && path.endsWith(".log");
}

function isOfLevelDb(path: string): boolean {
  return path.includes("/raft/");
}

/** As often a recent one as any. */
function earlier({ past, prng }: Moment): Image {
  return prng.pick(prng.chance(0.5) ? past : past.slice(-30));
}

function cutAnywhere(writes: readonly Write[], prng: Prng): Write[] {
  const whole = prng.nextInteger(0, writes.length);
  return writes.slice(0, whole + 1).map(({ offset, bytes }, at) => ({
    offset,
    bytes: at < whole ? bytes : bytes.subarray(0, prng.nextInteger(0, bytes.length)),
  }));
}

/** The file has its new size, and each sector is as it was after any number of the writes. */
function someSectors(writes: readonly Write[], prng: Prng): Write[] {
  const [lostSectors, lossShare] = [new Set<number>(), prng.pick([0.03, 0.5])];
  return writes.flatMap(({ offset, bytes }) => {
    const end = offset + bytes.length;
    const kept: Write[] = [{ offset: end, bytes: Buffer.alloc(0) }];
    for (let at = offset; at < end;) {
      const next = floorTo(at, SECTOR_BYTES) + SECTOR_BYTES;
      if (prng.chance(lossShare)) lostSectors.add(next);
      if (!lostSectors.has(next))
        kept.push({ offset: at, bytes: bytes.subarray(at - offset, next - offset) });
      at = next;
    }
    return kept;
  });
}

function lastHeaderOf(file: Buffer): number {
  let last = floorTo(file.length - 1, BLOCK_BYTES);
  for (let at = last; at + RECORD_HEADER_BYTES <= file.length;) {
    last = at;
    at += RECORD_HEADER_BYTES + file.readUInt16LE(at + 4);
  }
  return last;
}

function flip(file: Buffer, start: number, end: number, prng: Prng): Buffer {
  const at = prng.nextInteger(start, end - 1);
  file[at] = file.readUInt8(at) ^ (1 << prng.nextInteger(0, 7));
  return file;
}

function zero(file: Buffer, unitBytes: number, prng: Prng): Buffer {
  const start = floorTo(prng.nextInteger(0, file.length - 1), unitBytes);
  return file.fill(0, start, Math.min(file.length, start + unitBytes));
}

function floorTo(offset: number, unitBytes: number): number {
  return offset - (offset % unitBytes);
}
