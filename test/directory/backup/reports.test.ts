// The high-water marks that nodes report after a restore, against a model of one key at a time.
import { expect, test } from "vitest";
import { beginGeneration } from "../../../src/directory/backup/generation.ts";
import {
  type Epoch,
  type LogIndex,
  type LogTimeMs,
  REVISION_INDEX_LIMIT,
  type Term,
} from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { ShardMachine } from "../../../src/directory/machine/shard/machine.ts";
import type { Mark } from "../../../src/directory/machine/past/highest-marks.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { restore, snapshotOf } from "../machine/snapshots.ts";
import { there } from "../../kit/there.ts";
import { backupOf, imageIn, nextOf } from "./support.ts";

const KEYS = 8;
const keyOf = (at: number): Uint8Array => (at === 0 ? Uint8Array.of() : Uint8Array.of(at));

test("in any order of reports, each key goes to the only owner of its highest epoch", async () => {
  const placed = new VirtualNodes();
  await placed.join("a");
  await placed.create({ data: "local", partitions: undefined, kind: "range", splitAt: [keyOf(4)] });
  await placed.until({ a: 2 });
  await placed.pass(100);
  const image = await imageIn(await backupOf(placed.cluster));
  const { revision: backedUpAt, state } = there(image.shards[0]);
  const first = there(state.keyspaces.get(1)?.ranges.floor(keyOf(0)))[1];
  const [known, { dataUuid }] = [first.record.epoch, there(first.holder)];
  beginGeneration(image, nextOf(image));
  const snapshot = snapshotOf(there(image.shards[0]));

  for (let seed = 1; seed <= 300; seed++) {
    const prng = Prng.fromSeed(seed);
    const reports = Array.from({ length: prng.nextInteger(1, 8) }, () => {
      const from = prng.nextInteger(0, KEYS - 1);
      const epoch = prng.pick([known - 1, known, backedUpAt + 1, backedUpAt + 2, backedUpAt + 3]);
      return {
        isCopy: prng.chance(0.3),
        nodeId: prng.pick(["a", "b", "c"]),
        from,
        to: prng.nextInteger(from + 1, KEYS),
        epoch,
      };
    });
    const machine = new ShardMachine(SHARD);
    restore(machine, snapshot);
    // Each comes twice, as after a lost answer.
    for (const { epoch, from, isCopy, nodeId, to } of [...reports, ...reports.toReversed()]) {
      const endKey = to === KEYS ? undefined : keyOf(to);
      const mark: Mark = {
        keyspaceId: 1,
        startKey: keyOf(from),
        endKey,
        epoch: epoch as Epoch,
        isCopy,
      };
      const report = { nodeId, dataUuid, marks: [mark], foreignEpoch: 0 as Epoch, isLast: true };
      const index = ((machine.revision % REVISION_INDEX_LIMIT) + 1) as LogIndex;
      const meta = { index, term: 1 as Term, timeMs: 0 as LogTimeMs };
      machine.apply(meta, { requestId: undefined, command: { kind: "reportEpochs", ...report } });
    }
    for (let key = 0; key < KEYS; key++) {
      const covering = reports.filter(({ from, to }) => from <= key && key < to);
      const highest = Math.max(known, ...covering.map(({ epoch }) => epoch));
      const best = new Set(
        covering
          .filter(({ epoch, isCopy }) => epoch === highest && !isCopy)
          .map((one) => one.nodeId),
      );
      const wanted = highest === known ? "a" : best.size <= 1 ? [...best][0] : "";
      const { holder, record } = there(machine.state.keyspaces.get(1)?.ranges.floor(keyOf(key)))[1];
      expect([holder?.nodeId, record.acceptedEpoch], `seed ${seed}`).toEqual([wanted, highest]);
    }
    expect(restore(new ShardMachine(SHARD), snapshotOf(machine)).ok).toBe(true);
  }
});
