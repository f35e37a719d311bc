/**
 * How long a move waits after earlier ones were aborted (law 59). The planner and the explanations
 * share these rules.
 */

import { waitAfter } from "../../../../common/base/time/step-waits.ts";
import type { NodeView } from "../cluster.ts";
import type { CopiedRange, CopiesView } from "../copies.ts";

/** A failure is not held against a process that has started since. */
export function hasFailedAt({ aborted }: CopiedRange, { nodeId, upMs }: NodeView): boolean {
  return aborted !== undefined && aborted.facts.targetIds.has(nodeId) && upMs >= aborted.agoMs;
}

/**
 * For a move that a drain, a rule or a repair needs. A target that has not been tried waits only by
 * the number of those that have, and a new process hardly at all.
 */
export function moveWaitMs(range: CopiedRange, to: NodeView): number {
  const { aborted } = range;
  if (aborted === undefined) return 0;
  const { agoMs, facts, isUrgent } = aborted;
  const untried = { count: isUrgent || to.upMs < agoMs ? 1 : facts.targetIds.size };
  const row = hasFailedAt(range, to) && !isUrgent ? aborted : untried;
  return Math.max(0, waitAfter("move", row) - agoMs);
}

/** How much longer balancing leaves the range alone. */
export function balanceWaitMs({ aborted }: CopiedRange): number {
  return aborted ? Math.max(0, waitAfter("balanceMove", aborted) - aborted.agoMs) : 0;
}

/** How much longer the node is sent no copy that can wait. */
export function targetWaitMs(
  copies: CopiesView,
  { nodeId, upMs }: NodeView,
  step: "move" | "balanceMove" = "move",
): number {
  const aborted = copies.abortedTo?.(nodeId);
  if (aborted === undefined || upMs < aborted.agoMs) return 0;
  return Math.max(0, waitAfter(step, aborted) - aborted.agoMs);
}
