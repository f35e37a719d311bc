// The power fails after each system call in the life of a storage node's stores (law 46).
import { mkdirSync, realpathSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { WrittenFile } from "../../../src/library/level/written.ts";
import { CRASHES } from "../../chaos/disk/faults.ts";
import { NODE_STORES } from "../../chaos/disk/node-stores.ts";
import { programOf } from "../../chaos/disk/processes.ts";
import { NONE, ReplayedDisk, writeImage } from "../../chaos/disk/replayed-disk.ts";
import { record } from "../../chaos/disk/strace.ts";
import { hashOf } from "../../chaos/disk/trial.ts";
import { testFolder } from "../../kit/folders.ts";
import { there } from "../../kit/there.ts";

function lifeOf(name: string) {
  const root = join(realpathSync(testFolder()), "life");
  mkdirSync(root);
  return record(programOf("node-life.ts", [name, join(root, "data")]), root);
}

test.each(Object.entries(NODE_STORES))(
  "%s opens with every acknowledged write, and takes the next",
  async (name, open) => {
    const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    const [disk, prng, root] = [new ReplayedDisk(), Prng.fromSeed(1), join(testFolder(), "state")];
    const tried = new Set<string>();
    let told = 0;
    for (const [at, call] of lifeOf(name).entries()) {
      disk.apply(call);
      if (call.kind === "said") told++;
      for (const [fault, strike] of Object.entries(CRASHES)) {
        const { image } = there(strike({ disk, past: [], prng }));
        if (tried.size === tried.add(`${told} ${hashOf(image)}`).size) continue;
        writeImage(image, root);
        const counts = await countsAroundWrite(open, join(root, "data")).catch(String);
        const allowed = [told, told + 1].map((count) => [count, count + 1]);
        expect(allowed, `${fault} after call ${at}`).toContainEqual(counts);
        rmSync(root, { recursive: true });
      }
    }
    expect(warn.mock.calls.length).toBeGreaterThan(20);
    warn.mockRestore();
  },
  300_000,
);

test("the ready store's count of its batches survives a power cut", async () => {
  const [disk, root] = [new ReplayedDisk(), join(testFolder(), "state")];
  for (const call of lifeOf("the ready store")) disk.apply(call);
  writeImage(disk.image(NONE), root);
  expect(await WrittenFile.read(join(root, "data"))).toBeGreaterThanOrEqual(11);
});

async function countsAroundWrite(open: (typeof NODE_STORES)[string], dir: string) {
  const store = await open(dir);
  const before = await store.count();
  await store.write(before);
  await store.close();
  const again = await open(dir);
  const after = await again.count();
  await again.close();
  return [before, after];
}
