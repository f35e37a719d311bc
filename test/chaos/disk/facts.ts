/**
 * Three habits of LevelDB that the log store is built around, shown on the installed `level`
 * package with nothing of ours in between. Each comes with its counterpart, which is harmless.
 */

import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Level } from "level";
import { programOf } from "./processes.ts";
import { NONE, ReplayedDisk, writeImage } from "./replayed-disk.ts";
import { type Program, record, runFailing } from "./strace.ts";

export interface Seen {
  readonly isReproduced: boolean;
  readonly what: string;
}

interface Plan {
  readonly writes: readonly { key: string; valueBytes: number; sync: boolean }[];
  readonly writeBufferSize?: number;
  readonly stalledTable?: string;
}

const BLOCK_BYTES = 32 * 1024;
/** The first of each kind that a new LevelDB makes. */
const [WAL, TABLE] = ["000003.log", "000005.ldb"];
const VALUE = "v".repeat(1_000);
/** A little more than three blocks. */
const KEYS = Array.from({ length: 100 }, (_, at) => String(at).padStart(2, "0"));

export const FACTS: Record<string, () => Promise<Seen>> = {
  "1: damage is read without an error": () => inScratch(damageIsRead),
  "2: a sync covers only the present write-ahead file": () => inScratch(syncCoversOneFile),
  "3: a failed append is forgotten": () => inScratch(failedAppendIsForgotten),
};

async function damageIsRead(scratch: string): Promise<Seen> {
  const after = async (name: string, change: (file: Buffer) => unknown) => {
    const dir = mkdtempSync(join(scratch, "db-"));
    const db = new Level(dir, { compression: false });
    for (const key of KEYS) await db.put(key, VALUE);
    await db.close();
    if (name === TABLE) await read(dir);
    const file = readFileSync(join(dir, name));
    change(file);
    writeFileSync(join(dir, name), file);
    const held = await read(dir);
    return {
      lost: KEYS.length - held.size,
      hasHole: held.size < KEYS.length && held.has("99"),
      wrong: [...held.values()].filter((value) => value !== VALUE).length,
      isNoted: readFileSync(join(dir, "LOG"), "utf8").includes("dropping"),
    };
  };
  const flip = (file: Buffer) => file.write("w", file.indexOf(VALUE, BLOCK_BYTES));
  const sound = await after(WAL, () => {});
  const flipped = await after(WAL, flip);
  const zeroed = await after(WAL, (file) => file.fill(0, BLOCK_BYTES, 2 * BLOCK_BYTES));
  const table = await after(TABLE, flip);
  const loss = ({ lost, isNoted }: typeof sound) => `${lost} (${isNoted ? "a" : "no"} note in LOG)`;
  return {
    isReproduced:
      sound.lost + sound.wrong === 0 && flipped.hasHole && zeroed.hasHole && table.wrong === 1,
    what:
      `of ${KEYS.length} records a sound write-ahead file loses ${loss(sound)}, one flipped bit ` +
      `${loss(flipped)}, a zeroed block ${loss(zeroed)}; one flipped bit in a table gives ` +
      `${table.wrong} wrong value`,
  };
}

async function syncCoversOneFile(scratch: string): Promise<Seen> {
  const survivors = async (writeBufferSize: number): Promise<string> => {
    const root = mkdtempSync(join(scratch, "db-"));
    const writes = [
      { key: "earlier", valueBytes: 100_000, sync: false },
      { key: "later", valueBytes: 10, sync: true },
    ];
    const program = bareLevel(join(root, "db"), { writes, writeBufferSize, stalledTable: TABLE });
    const disk = new ReplayedDisk();
    for (const call of record(program, root)) disk.apply(call);
    writeImage(disk.image({ ...NONE, names: (count) => count }), `${root}-after`);
    return [...(await read(join(`${root}-after`, "db"))).keys()].join();
  };
  const [oneFile, twoFiles] = [await survivors(2 ** 20), await survivors(2 ** 16)];
  return {
    isReproduced: oneFile === "earlier,later" && twoFiles === "later",
    what:
      `of an unsynced write and a later synced one the synced bytes hold [${oneFile}], and ` +
      `[${twoFiles}] when the write buffer filled in between`,
  };
}

async function failedAppendIsForgotten(scratch: string): Promise<Seen> {
  const nth = 10;
  const after = async (call: "write" | "fdatasync") => {
    const dir = join(scratch, call);
    const writes = KEYS.map((key) => ({ key, valueBytes: VALUE.length, sync: true }));
    const said = runFailing(bareLevel(dir, { writes }), { call, path: join(dir, WAL), nth });
    const held = await read(dir);
    const told = KEYS.filter((_, at) => at >= nth && said[at] === "told");
    return { told: told.length, lost: told.filter((key) => !held.has(key)).length };
  };
  const [append, sync] = [await after("write"), await after("fdatasync")];
  return {
    isReproduced: append.told === KEYS.length - nth && append.lost > 0 && sync.told === 0,
    what:
      `after one failed append ${append.told} of ${KEYS.length - nth} synced writes succeed, and ` +
      `${append.lost} are gone at the next open; after one failed sync ${sync.told} succeed`,
  };
}

function bareLevel(dir: string, plan: Plan): Program {
  return programOf("bare-level.mjs", [dir, JSON.stringify(plan)]);
}

async function read(dir: string): Promise<Map<string, string>> {
  const db = new Level(dir, { compression: false, createIfMissing: false });
  const records = await db.iterator().all();
  await db.close();
  return new Map(records);
}

async function inScratch(run: (scratch: string) => Promise<Seen>): Promise<Seen> {
  const scratch = realpathSync(mkdtempSync(join(tmpdir(), "cadastre-disk-")));
  try {
    return await run(scratch);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
