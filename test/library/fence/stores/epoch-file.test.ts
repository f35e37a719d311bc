// The memory of epochs in a single file, through real files: beside the conformance, what the mark
// tells that the node's own store keeps of it.
import { copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { bytesToHex, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { type EpochFile, openEpochFile } from "../../../../src/library/fence/stores/epoch-file.ts";
import { RecordWriter } from "../../../../src/common/disk/binary.ts";
import { NodeFileStore } from "../../../../src/common/disk/node-files.ts";
import { errorOf, span } from "../../client/support.ts";
import {
  type EpochStorage,
  epochMemoryConformance,
  type OpenMemory,
} from "../../../kit/conformance/epoch-memory.ts";
import { CRASHES, CrashingDisk } from "../../../directory/storage/crashing-disk.ts";
import { FaultyFiles } from "../../../directory/storage/faulty-files.ts";
import { epoch } from "../support.ts";
import { testFolder, withTempDir } from "../../../kit/folders.ts";

const FILE = "cadastre-epochs";
const ONE = { keyspace: "k", span: span("", "m"), epoch: epoch(7) };
const TWO = { keyspace: "k", span: span("m", ""), epoch: epoch(2 ** 52) };

/** The nodes' own stores: what each keeps of its memory, by data directory. */
const marks = new Map<string, string>();

async function open(dataDir: string, disk?: CrashingDisk): Promise<OpenMemory> {
  const memory = await openEpochFile({ dataDir, mark: marks.get(dataDir) }, disk?.files);
  marks.set(dataDir, memory.mark);
  return {
    dataUuid: memory.dataUuid,
    highWater: (keyspace, of) => memory.highWater(keyspace, of),
    lowWater: (keyspace, of) => memory.lowWater(keyspace, of),
    remember: async (epochs) => {
      await memory.remember(epochs);
      marks.set(dataDir, memory.mark);
    },
    close: () => Promise.resolve(),
  };
}

/** What comes before a step comes after the one before it. */
const endAtEveryStep: EpochStorage["endAtEveryStep"] = async (batches, check) => {
  const live = async (dataDir: string, disk: CrashingDisk, onTold: () => void): Promise<void> => {
    const memory = await open(dataDir, disk);
    for (const batch of batches) {
      await memory.remember(batch);
      onTold();
    }
  };
  const points = await withTempDir(async (dataDir) => {
    const disk = new CrashingDisk(dataDir);
    await live(dataDir, disk, () => undefined);
    return disk.points;
  });
  for (const [point, { name, hasPart }] of points.entries()) {
    for (const crash of CRASHES) {
      if (crash === "before" || (crash === "part" && !hasPart)) continue;
      await withTempDir(async (dataDir) => {
        const disk = new CrashingDisk(dataDir, { point, crash });
        let told = 0;
        const life = live(dataDir, disk, () => void told++);
        await Promise.race([life.then(() => expect.unreachable()), disk.ended]);
        await disk.release();
        await check({ dataDir, told, step: `${crash} at ${point}, ${name}` });
      });
    }
  }
};

epochMemoryConformance({
  entry: FILE,
  open,
  newestFile: (dataDir) => path.join(dataDir, FILE),
  endAtEveryStep,
});

const asOpened = (dataDir: string, mark?: string): Promise<EpochFile> =>
  openEpochFile({ dataDir, mark });

test("a file that is gone, of other data, or older than the mark is refused by name", async () => {
  const dataDir = testFolder();
  const place = path.join(dataDir, FILE);
  const memory = await asOpened(dataDir);
  await memory.remember([ONE]);
  copyFileSync(place, `${place}.old`);
  const before = memory.mark;
  await memory.remember([TWO]);
  copyFileSync(`${place}.old`, place);
  await expect(asOpened(dataDir, memory.mark)).rejects.toMatchObject({ code: "regressed" });
  await expect(asOpened(dataDir, "another/1")).rejects.toMatchObject({ code: "foreign" });
  await expect(asOpened(dataDir)).rejects.toMatchObject({ code: "foreign" });
  expect(readFileSync(place)).toEqual(readFileSync(`${place}.old`));

  const older = await asOpened(dataDir, before);
  expect([older.dataUuid, older.highWater("k", ONE.span)]).toEqual([memory.dataUuid, 7]);
  rmSync(place);
  await expect(asOpened(dataDir, before)).rejects.toMatchObject({ code: "missing" });
});

test("a first start that kept no mark is begun anew, with another uuid", async () => {
  const dataDir = testFolder();
  const [first, second] = [await asOpened(dataDir), await asOpened(dataDir)];
  expect(second.dataUuid).not.toBe(first.dataUuid);
  expect((await asOpened(dataDir, second.mark)).dataUuid).toBe(second.dataUuid);
});

test("a file that is cut short anywhere is damaged, one of a later format unusable", async () => {
  const dataDir = testFolder();
  const place = path.join(dataDir, FILE);
  const memory = await asOpened(dataDir);
  await memory.remember([ONE, TWO]);
  const whole = readFileSync(place);
  for (let length = 0; length < whole.length; length++) {
    writeFileSync(place, whole.subarray(0, length));
    const opening = asOpened(dataDir, memory.mark);
    await expect(opening, `${length} bytes`).rejects.toMatchObject({ code: "damaged" });
  }
  writeFileSync(place, new RecordWriter(2, 5).finish());
  await expect(asOpened(dataDir, memory.mark)).rejects.toMatchObject({ code: "unusable" });
});

test("a file of the first format is read, and written the same", async () => {
  const dataDir = testFolder();
  const place = path.join(dataDir, FILE);
  const dataUuid = "00112233-4455-6677-8899-aabbccddeeff";
  const uuid = bytesToHex(utf8ToBytes(dataUuid));
  const [one, two] = ["016b0001016d07", "016b016d008080808080808008"];
  writeFileSync(place, `0124${uuid}0202${one}${two}28019879`, "hex");
  const memory = await asOpened(dataDir, `${dataUuid}/2`);
  expect(memory.dataUuid).toBe(dataUuid);
  expect([ONE, TWO].map(({ span: of }) => memory.highWater("k", of))).toEqual([7, 2 ** 52]);
  expect(readFileSync(place, "hex")).toBe(`0124${uuid}0302${one}${two}741476cd`);
});

test.each(["open", "append", "sync", "publish"] as const)(
  "when the disk fails at %s, nothing is remembered any more until the file is opened anew",
  async (call) => {
    await withTempDir(async (dataDir) => {
      const disk = new FaultyFiles(new NodeFileStore(dataDir));
      const memory = await openEpochFile({ dataDir, mark: undefined }, disk);
      await memory.remember([ONE]);
      disk.fail(call, "diskFull");
      const error = await errorOf(memory.remember([TWO]));
      expect(error).toMatchObject({ name: "NodeDataError", code: "unusable" });
      expect((error as Error).message).toContain("diskFull");
      disk.heal();
      await expect(memory.remember([TWO])).rejects.toBe(error);
      expect(memory.highWater("k", TWO.span)).toBe(0);

      const next = await asOpened(dataDir, memory.mark);
      await next.remember([TWO]);
      expect([ONE, TWO].map(({ span: of }) => next.highWater("k", of))).toEqual([7, 2 ** 52]);
    });
  },
);
