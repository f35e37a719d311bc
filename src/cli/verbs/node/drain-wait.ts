// The wait of `cadastre node drain --wait`. It covers the deletion of the node's old copies too,
// because a node that is stopped and removed before that keeps them for good.
import type { DescribeNodeAnswer } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { countText } from "../../render/table.ts";
import type { VerbWorld } from "../../verb-world.ts";

const POLL_MS = 200;
const DELAYS_EVERY_MS = 15 * POLL_MS;
/** The wait ends if no old copy is deleted for this long. By default a move settles for 10 s. */
const STALL_MS = 60_000;

export interface DrainProgress {
  readonly nodeId: string;
  readonly describe: () => Promise<DescribeNodeAnswer>;
  readonly isRunning: () => Promise<boolean>;
  readonly newDelays: () => Promise<readonly string[]>;
}

/** The answer still has old copies only if the node is stopped, or if some of its ranges stay. */
export async function untilDrained(
  world: VerbWorld,
  context: CliContext,
  progress: DrainProgress,
): Promise<DescribeNodeAnswer> {
  const { isRunning, nodeId } = progress;
  let lastCount: number | undefined;
  for (let stalledMs = 0; ; stalledMs += POLL_MS) {
    const node = await untilHandedOver(world, context, progress);
    const { oldCopies = 0 } = node;
    if (oldCopies === 0 || stayingText(node) !== undefined) return node;
    const isFirst = lastCount === undefined;
    if (oldCopies !== lastCount) stalledMs = 0;
    lastCount = oldCopies;
    const isStalled = stalledMs >= STALL_MS;
    if ((isFirst || isStalled) && !(await isRunning())) return node;
    if (isStalled) throw stalledError(nodeId, node);
    if (isFirst) context.note(`Waiting for ${nodeId} to delete ${oldCopiesText(oldCopies)}.`);
  }
}

/** Two looks in a row: a plan that was made before the drain may still grant the node a range. */
async function untilHandedOver(
  world: VerbWorld,
  context: CliContext,
  { describe, newDelays, nodeId }: DrainProgress,
): Promise<DescribeNodeAnswer> {
  let emptyLooks = 0;
  for (let waitedMs = POLL_MS; ; waitedMs += POLL_MS) {
    const node = await describe();
    if (!node.draining) {
      throw new CliError({
        message: `${nodeId} was undrained in the meantime`,
        remedy: "drain it again",
        exit: EXIT.conflict,
      });
    }
    emptyLooks = node.rangesMovable === 0 ? emptyLooks + 1 : 0;
    if (emptyLooks === 2) return node;
    if (waitedMs === DELAYS_EVERY_MS && emptyLooks === 0)
      context.note(`Waiting for ${nodeId} to hand over ${countText(node.rangesMovable, "range")}.`);
    if (waitedMs % DELAYS_EVERY_MS === 0) for (const line of await newDelays()) context.note(line);
    await world.sleep(POLL_MS);
  }
}

function stalledError(nodeId: string, node: DescribeNodeAnswer): CliError {
  const { oldCopies = 0, oldCopiesKept = 0 } = node;
  const what = `${nodeId} has no ranges left, but still has ${oldCopiesText(oldCopies)}`;
  const mustKeepAll = oldCopiesKept === oldCopies;
  const why = mustKeepAll
    ? "a copy is kept until its move has settled and its range has all its copies elsewhere"
    : `it has deleted none for ${STALL_MS / 1_000} s`;
  const remedy = mustKeepAll
    ? "see `cadastre status` and `cadastre move list`"
    : "see its log, and check that it reaches the ranges' owners";
  return new CliError({
    message: `${what}: ${why}`,
    remedy: `${remedy}, then wait again`,
    exit: EXIT.conflict,
  });
}

export function oldCopiesText(count: number): string {
  return countText(count, "old copy", "old copies");
}

/** What a drain does not move, each with its remedy; undefined: nothing. */
export function stayingText(node: DescribeNodeAnswer): string | undefined {
  const parts = [
    [node.rangesWithoutTarget, "that no other node may take (start one, or see `cadastre status`)"],
    [
      node.rangesLocal,
      "with local data that it has no mover for (they wait for it while it is stopped)",
    ],
    [
      node.rangesManual,
      "of manual keyspaces (move them with `cadastre move start` or `cadastre grant --hand-over`)",
    ],
  ] as const;
  const texts = parts
    .filter(([count]) => count > 0)
    .map(([count, why]) => `${countText(count, "range")} ${why}`);
  return texts.length === 0 ? undefined : texts.join(", and ");
}
