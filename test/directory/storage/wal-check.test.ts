import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Bytes } from "../../../src/common/base/bytes.ts";
import { openLevelDb } from "../../../src/directory/storage/level-db.ts";
import { firstBrokenWrite } from "../../../src/common/disk/level/wal-check.ts";
import { withTempDir } from "../../kit/folders.ts";
import { flip } from "./level-harness.ts";

const BLOCK_BYTES = 32 * 1024;
const HEADER_BYTES = 7;

/** The write-ahead file after synced writes of these values, or of values of these sizes. */
function makeWal(values: readonly (number | Bytes)[]): Promise<Bytes> {
  return withTempDir(async (dir) => {
    const db = await openLevelDb(join(dir, "db"), "createNew");
    for (const [at, value] of values.entries()) {
      const batch = db.openBatch();
      batch.put(
        Uint8Array.of(at),
        typeof value === "number" ? new Uint8Array(value).fill(at + 1) : value,
      );
      await batch.write();
    }
    const name = readdirSync(join(dir, "db")).find((file) => file.endsWith(".log"));
    const file = readFileSync(join(dir, "db", name ?? "none"));
    await db.close();
    return new Uint8Array(file);
  });
}

function findWalDamage(file: Bytes): string | undefined {
  const broken = firstBrokenWrite(file);
  return broken?.kind === "damage" ? broken.what : undefined;
}

const small = await makeWal([20, 30, 40]);
const large = await makeWal([20_000, 70_000, 12_000, 50_000, 10]);
/** Where the last record of the small file starts: its batch has 12 + 4 bytes beside the value. */
const lastStart = small.length - HEADER_BYTES - 12 - 4 - 40;

test("files as LevelDB writes them are sound, over several blocks too", () => {
  expect(large.length).toBeGreaterThan(3 * BLOCK_BYTES);
  for (const file of [small, large, new Uint8Array(0)])
    expect(firstBrokenWrite(file)).toBeUndefined();
});

test("a file that a crash cut anywhere is sound: the last write was not acknowledged", () => {
  for (let length = 0; length < small.length; length++) {
    expect(findWalDamage(small.subarray(0, length))).toBeUndefined();
  }
  for (let length = 0; length < large.length; length += 6_007) {
    expect(findWalDamage(large.subarray(0, length))).toBeUndefined();
  }
});

test("zeros behind the last record are sound: a size that was durable before its data", () => {
  const extended = new Uint8Array(BLOCK_BYTES * 2);
  extended.set(small);
  expect(findWalDamage(extended)).toBeUndefined();
});

test("every flipped bit is found, in the length of the last record too", () => {
  for (let bit = 0; bit < small.length * 8; bit++) {
    const flipped = flip(small, bit);
    expect(findWalDamage(flipped), `bit ${bit}`).toBeDefined();
  }
});

test("a flipped length is found in front of a write that was cut off", () => {
  const file = Uint8Array.of(...small, ...small.subarray(0, 20));
  expect(findWalDamage(file)).toBeUndefined();
  for (let bit = (lastStart + 4) * 8; bit < (lastStart + 6) * 8; bit++) {
    expect(findWalDamage(flip(file, bit)), `bit ${bit}`).toBeDefined();
  }
});

test.each([
  ["a length beyond its block", [0xff, 0x7f, 1]],
  ["an unknown type", [0xff, 0x01, 5]],
])("a last header with %s is not that of a write that was cut off", (_, lengthAndType) => {
  expect(findWalDamage(Uint8Array.of(...small, 1, 2, 3, 4, ...lengthAndType, 9))).toBeDefined();
});

test("every flipped bit of a sample of a large file is found, in its lengths too", () => {
  for (let bit = 3; bit < (large.length - 100) * 8; bit += 10_007) {
    expect(findWalDamage(flip(large, bit)), `bit ${bit}`).toBeDefined();
  }
  const secondStart = HEADER_BYTES + (large[4] ?? 0) + 256 * (large[5] ?? 0);
  for (const start of [0, secondStart]) {
    for (let bit = (start + 4) * 8; bit < (start + 6) * 8; bit++) {
      expect(findWalDamage(flip(large, bit)), `bit ${bit}`).toBeDefined();
    }
  }
});

test("a zeroed header in front of a record is found", () => {
  const zeroed = small.slice();
  zeroed.fill(0, 0, HEADER_BYTES);
  expect(findWalDamage(zeroed)).toBe("a gap at byte 0");
});

test("a block that was taken out of the middle is damage", () => {
  const shorter = Buffer.concat([large.subarray(0, BLOCK_BYTES), small]);
  expect(findWalDamage(shorter)).toBe(`a missing block at byte ${BLOCK_BYTES}`);
});

test("a length with several wrong bits is damage", () => {
  for (const start of [0, lastStart])
    expect(findWalDamage(small.with(start + 5, 0x35))).toMatch(/impossible length/);
});

test("a value that is itself a log can be cut off anywhere", async () => {
  const file = await makeWal([Buffer.concat([small, small])]);
  for (let length = 1; length < file.length; length++) {
    const broken = firstBrokenWrite(file.subarray(0, length));
    expect(broken, `${length} bytes`).toMatchObject({ kind: "tear", soundBytes: 0 });
  }
});

// The second write's header lies before, across and behind the end of a sector, and of a block.
const NEAR_AN_END = [512, BLOCK_BYTES].flatMap((end) =>
  [8, 7, 6, 5, 4, 1, 0].map((left) => end - left),
);

test.each(NEAR_AN_END)("any lost sectors of a write at byte %i are a tear", async (soundBytes) => {
  const file = await makeWal([soundBytes - (soundBytes > 512 ? 25 : 24), 1_700]);
  const first = soundBytes - (soundBytes % 512);
  const count = Math.ceil((file.length - first) / 512);
  for (let lost = 1; lost < 2 ** count; lost++) {
    const torn = Buffer.from(file);
    for (let sector = 0; sector < count; sector++) {
      const start = first + 512 * sector;
      if (lost & (1 << sector)) torn.subarray(Math.max(start, soundBytes), start + 512).fill(0);
    }
    if (torn.equals(file)) continue;
    expect(firstBrokenWrite(torn), `${lost}`).toMatchObject({ kind: "tear", soundBytes });
  }
});

test("zeros that leave a byte of their sector are damage", () => {
  expect(firstBrokenWrite(large.slice().fill(0, 1_024, 1_536))?.kind).toBe("tear");
  expect(firstBrokenWrite(large.slice().fill(0, 1_025, 2_047))?.kind).toBe("damage");
});

test("a sector that reached the disk between two pieces of a record is a tear", async () => {
  const file = await makeWal([77, 6_000]);
  expect(firstBrokenWrite(file.slice().fill(0, 4_196, 4_608))).toMatchObject({
    kind: "tear",
    soundBytes: 100,
  });
  expect(firstBrokenWrite(file.slice().fill(0, 4_197, 4_608))?.kind).toBe("damage");
});
