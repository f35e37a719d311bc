/** Random steps of storage nodes and operators on a shard with moves and replicas. */

import type { Prng } from "../../../../../src/common/base/prng.ts";
import { COPY_EVENTS } from "../../../../../src/directory/machine/shard/moves/commands.ts";
import { there } from "../../../../kit/there.ts";
import type { MoveHarness } from "./harness.ts";

export function randomStep(shard: MoveHarness, prng: Prng, late: (() => unknown)[]): void {
  const pick = <T>(all: readonly T[]): T => there(all[prng.nextUint32() % all.length]);
  const ranges = shard.ranges(1);
  const range = pick(ranges);
  const { owner, rangeId, replicas } = range;
  const nodeId = pick(["a", "b", "c", "d", "e"]);
  const copyId = replicas.length === 0 ? nodeId : pick(replicas).nodeId;
  const moving = shard.moves.active.get(rangeId)?.toNodeId ?? copyId;
  const report = (): unknown => owner && shard.report(rangeId, moving, pick(COPY_EVENTS));
  pick<() => unknown>([
    () => shard.start(rangeId, nodeId),
    () => shard.start(rangeId, nodeId, { fromNodeId: copyId }),
    () => shard.start(rangeId, nodeId, { addsCopy: true, cause: "repair" }),
    ...Array.from({ length: 6 }, () => report),
    () => owner && shard.takeOver(rangeId),
    () => owner && shard.takeOver(rangeId),
    () => owner && late.push(shard.prepare(rangeId, copyId, pick(COPY_EVENTS))),
    () => owner && shard.report(rangeId, moving, pick(["caughtUp", "confirmed"])),
    () => late.shift()?.(),
    () => shard.grant(rangeId, copyId, false, pick([true, false])),
    () => shard.checkIn(nodeId),
    () => shard.cleanUp(rangeId, pick([0, 2_000, 11_000])),
    () =>
      pick<() => unknown>([
        () => shard.boot(nodeId),
        () => shard.boot(nodeId),
        () => shard.running.delete(nodeId),
        () => shard.grantNow(rangeId, nodeId),
        () => shard.reOnboard(nodeId, rangeId),
        () => owner && shard.lose(rangeId),
        () => shard.remove(nodeId, true) === "done" && shard.boot(nodeId),
        () => shard.splitAt(rangeId, pick(["g", "m"])),
        () => shard.merge(rangeId, (ranges[ranges.indexOf(range) + 1] ?? range).rangeId),
      ])(),
  ])();
}
