import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import type { SnapshotSource } from "../../../src/directory/replica/ports.ts";
import { downloadSnapshot } from "../../../src/directory/replica/snapshots/snapshot-download.ts";
import { SnapshotFiles } from "../../../src/directory/storage/snapshots/snapshot-files.ts";
import { ProcessClock } from "../../kit/virtual/process-clock.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { VirtualFiles } from "../../kit/virtual/virtual-files.ts";
import { groupOf, positionOf } from "../../kit/conformance/log-steps.ts";
import { finish } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";

const NAME = { group: groupOf(1), position: positionOf(7, 2) };

function newDisk(world: VirtualClock, seed: number) {
  const disk = new VirtualFiles({ world, prng: Prng.fromSeed(seed), syncMsMax: 1 });
  const start = () =>
    new SnapshotFiles({ files: disk.open(new ProcessClock(world)), dir: "d", clusterId: "c1" });
  return { disk, start };
}

async function leaderWithSnapshot(leader: SnapshotFiles): Promise<SnapshotSource> {
  const writer = leader.create(NAME);
  await writer.append(utf8ToBytes("state"));
  const fileBytes = await writer.publish();
  const bytes = await there(await leader.openFile(NAME)).read(0, fileBytes);
  return {
    async *fetch(_from, { offset }) {
      yield await Promise.resolve({ fileBytes, offset, bytes: bytes.subarray(offset) });
    },
  };
}

test("a downloaded snapshot survives a power cut, wherever the first attempt was killed", async () => {
  const world = new VirtualClock();
  const source = await finish(world, leaderWithSnapshot(newDisk(world, 1).start()));
  const timers = new ProcessClock(world);
  const download = (store: SnapshotFiles) => {
    const options = { store, source, timers, onReceived: () => {} };
    return downloadSnapshot(options, 2 as ServerId, NAME, new AbortController().signal);
  };
  for (let step = 1; step <= 120; step++) {
    const killedAtMs = step / 50;
    const { disk, start } = newDisk(world, step);
    void download(start());
    await world.advance(killedAtMs);
    disk.release();
    await finish(world, download(start()));
    disk.cutPower();
    const file = await finish(world, start().openFile(NAME));
    expect(file, `killed after ${killedAtMs} ms`).toBeDefined();
  }
});
