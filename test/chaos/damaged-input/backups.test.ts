// Damaged backups, and damaged snapshots inside backups whose own checksums are sound: a
// BackupError of one line, or a state that can be restored.
import { beforeAll, expect, test } from "vitest";
import { BackupError } from "../../../src/directory/backup/errors.ts";
import {
  type BackupFrame,
  BackupEncoder,
  decodeBackup,
} from "../../../src/directory/backup/format.ts";
import { beginGeneration } from "../../../src/directory/backup/generation.ts";
import { type ClusterImage, imageOf, loadBackup } from "../../../src/directory/backup/load.ts";
import { type Bytes, bytesEqual } from "../../../src/common/base/bytes.ts";
import type { Prng } from "../../../src/common/base/prng.ts";
import { RootMachine } from "../../../src/directory/machine/root/machine.ts";
import { ShardMachine } from "../../../src/directory/machine/shard/machine.ts";
import { backupOf, nextOf, restore } from "../../directory/backup/support.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import {
  framesOf,
  restore as load,
  sealed,
  snapshotOf,
} from "../../directory/machine/snapshots.ts";
import { DAMAGE_TIMEOUT_MS, damaged, forEachSeed, inPieces } from "./damage.ts";

const SLOW = { timeout: DAMAGE_TIMEOUT_MS };
let backup: Bytes;
const frames: BackupFrame[] = [];

// A restored cluster at work has the records of restores too.
beforeAll(async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  await placed.create({ data: "local", partitions: 2 }, "local");
  await placed.kill("b");
  await restore(placed.cluster, await backupOf(placed.cluster), { ownersStopped: true });
  await placed.pass(8_000);
  backup = await backupOf(placed.cluster);
  for await (const frame of decodeBackup([backup])) if (frame.kind !== "end") frames.push(frame);
}, 60_000);

async function loaded(pieces: Iterable<Bytes>): Promise<ClusterImage | undefined> {
  try {
    return imageOf((await loadBackup(pieces)).machines);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    expect(`${error.message}; ${error.remedy}`).toMatch(/^[ -~]{20,400}$/);
    return undefined;
  }
}

/** What was accepted must survive the whole restore: a server has to start from it. */
function expectRestorable(image: ClusterImage): void {
  beginGeneration(image, nextOf(image, { generation: 511 }));
  expect(load(new RootMachine(), snapshotOf(image.root))).toEqual({ ok: true });
  for (const shard of image.shards) {
    expect(load(new ShardMachine(shard.group), snapshotOf(shard))).toEqual({ ok: true });
  }
}

test("every damaged file is rejected, in whatever pieces it comes", SLOW, async () => {
  await forEachSeed(async (prng) => {
    const bytes = prng.chance(0.02) ? backup : damaged(backup, prng);
    expect((await loaded(inPieces(bytes, prng))) !== undefined).toBe(bytesEqual(bytes, backup));
  });
});

test("frames that are missing, repeated or moved are rejected, even with sound checksums", async () => {
  for (const [at, frame] of frames.entries()) {
    const without = frames.toSpliced(at, 1);
    const moved = without.toSpliced((at + 1) % frames.length, 0, frame);
    for (const changed of [without, frames.toSpliced(at, 0, frame), moved]) {
      expect(await loaded(encodeBackup(changed))).toBeUndefined();
    }
  }
});

test("a damaged snapshot with sound checksums is rejected, or can be restored", SLOW, async () => {
  let accepted = 0;
  await forEachSeed(async (prng) => {
    const at = prng.nextInteger(1, frames.length - 1);
    const frame = frames[at];
    if (frame?.kind !== "state") throw new Error("states follow the header");
    const changed = frames.with(at, { ...frame, bytes: resealed(frame.bytes, prng) });
    const image = await loaded(encodeBackup(changed));
    if (image === undefined) return;
    accepted++;
    expectRestorable(image);
  });
  if (process.env["DAMAGE_SEED"] === undefined) expect(accepted).toBeGreaterThan(10);
});

function resealed(snapshot: Bytes, prng: Prng): Bytes {
  const parts = framesOf(snapshot);
  const body = snapshot.subarray(0, snapshot.length - (parts.at(-1)?.length ?? 0));
  return sealed(damaged(body, prng), parts.length - 3);
}

function encodeBackup(frames: readonly BackupFrame[]): Uint8Array[] {
  const encoder = new BackupEncoder();
  return [encoder.prelude, ...frames.map((frame) => encoder.frame(frame)), encoder.end()];
}
