/**
 * What the policies for ranges with local data share: when a range may move, and to which node.
 */

import type { MoveCause } from "../../machine/shard/moves/records.ts";
import type { Draft } from "./draft.ts";
import { fitnessOf, fittest } from "../view/rules/ready-nodes.ts";
import type { NodeView } from "../view/cluster.ts";
import { awaitedIds, hasSender, mayReceive, preferredTargets } from "../view/rules/copy-targets.ts";
import { moveWaitMs } from "../view/rules/move-waits.ts";
import type { CopiedKeyspace, CopiedRange } from "../view/copies.ts";

/** The time between searches for a better balance, once one has found nothing. */
const BALANCE_EVERY_MS = 1_000;

interface Intent {
  readonly cause: MoveCause;
  readonly range: CopiedRange;
  /** If this is undefined, a copy is added. */
  readonly fromNodeId: string | undefined;
  readonly isEmpty?: boolean;
  /** The owner is stopping, and stays to send this copy. */
  readonly isOwnerStaying?: boolean;
}

/** A move is "crowded" if it lacks only a free slot. */
type Outcome = "moved" | "crowded" | "stays";

export function moveToBest(
  draft: Draft,
  keyspace: CopiedKeyspace,
  intent: Intent,
  nodes: readonly NodeView[],
): Outcome {
  const { cause, fromNodeId, range } = intent;
  const isFull =
    !intent.isEmpty && draft.budget.slots.full(cause, range.ownerId ?? "") !== undefined;
  if (isFull || !isIdle(draft, range, cause) || !draft.budget.spend(nodes.length)) return "stays";
  const legal = nodes.filter((node) => mayReceive(draft.copies, range, node, fromNodeId));
  // A node that never accepts the range could not send it on, and may have its only copy by then.
  const isAble = (node: NodeView): boolean => fitnessOf(keyspace.view, node).waits !== "overdue";
  const isOwners = fromNodeId === range.ownerId;
  const fit = isOwners ? fittest(keyspace.view, legal.filter(isAble), range) : legal;
  const best = preferredTargets(draft.copies, range, fit, fromNodeId);
  const hasIntended = best.some(({ nodeId }) => range.intendedIds.includes(nodeId));
  const mayWait = !hasIntended && fromNodeId === undefined;
  if (mayWait && awaitedIds(draft.copies, keyspace.view, range).length > 0) return "stays";
  // Only a sole copy takes the range's load along for good.
  const to =
    isOwners && keyspace.copyCount === 1
      ? draft.lightest(keyspace.view, range, best, draft.copyShares)
      : draft.copyShares.lightest(keyspace.view, best);
  return to && moveWaitMs(range, to) === 0 ? moveTo(draft, keyspace, intent, to) : "stays";
}

export function moveTo(
  draft: Draft,
  { view }: CopiedKeyspace,
  intent: Intent,
  to: NodeView,
): Outcome {
  const { cause, fromNodeId, range } = intent;
  const { ownerId = "", rangeId } = range;
  const isSettling = range.move?.step === "settle" && cause !== "repair";
  const canSend = intent.isOwnerStaying === true || hasSender(draft.copies, range);
  if (isSettling || !isIdle(draft, range, cause) || !canSend) return "stays";
  if (range.isDeletedAt(to.nodeId)) return "stays";
  const move = { reason: cause, rangeId, ownerId, fromNodeId, toNodeId: to.nodeId };
  const step = { kind: "move", ...move, ...(intent.isEmpty && { isEmpty: true }) } as const;
  return draft.propose(view, step) ? "moved" : "crowded";
}

/** An ask can stand for minutes, so a repair does not wait for it. */
export function isIdle(draft: Draft, range: CopiedRange, cause?: MoveCause): boolean {
  const { askedForId, isAccepted, move, rangeId, successorId } = range;
  if (askedForId !== undefined && cause !== "repair") return false;
  const isCopying = move !== undefined && move.step !== "settle" && move.step !== "cleanup";
  return isAccepted && successorId === undefined && !isCopying && !draft.budget.hasStep(rangeId);
}

/** How long a policy that balances local data rests after this round. */
export function restMs({ busy, copies }: Draft): number {
  const isMoving = copies.active.some(({ cause }) => cause !== "repair");
  return isMoving || busy.has("local") ? 0 : BALANCE_EVERY_MS;
}
