/**
 * How readiness explains where a range is (laws 35 and 39), by the rules that the planners use.
 */

import type { KeyspaceView, NodeView, RangeView } from "../view/cluster.ts";
import { fitnessOf, Intake, rescueInMs, takesShare } from "../view/rules/ready-nodes.ts";
import { READINESS_TUNING as TUNING } from "../observe/readiness/fitness.ts";
import { triesText } from "../observe/setbacks.ts";

/** Why nothing more is handed over to the node now; undefined: it has room. */
export function unfitText(keyspace: KeyspaceView, node: NodeView): string | undefined {
  const { room, state, trialInMs, why } = fitnessOf(keyspace, node);
  if (room > 0) return undefined;
  const trial = trialInMs === undefined ? "" : `, and may be tried again in ${seconds(trialInMs)}`;
  const texts = {
    sick: `is unready (${why})${trial}`,
    onTrial: "is being tried with one range",
    isolating: "is kept for ranges that may be crashing their owners",
    slow: "is slow to prepare its ranges",
    recovering: "was failing a moment ago",
    unheard: "has not yet reported to the shard's leader",
    ready: "gets no more until the ranges on their way to it are handed over and ready",
  };
  return `${node.nodeId} ${texts[state]}`;
}

/** Why a planned hand-over to the node waits for a turn; undefined: it does not. */
export function turnText(
  keyspace: KeyspaceView,
  range: RangeView,
  to: NodeView,
): string | undefined {
  if (keyspace.turns?.mustWait("drain", range.ownerId ?? "", to.nodeId, range) !== true)
    return undefined;
  return unfitText(keyspace, to) ?? `${to.nodeId} waits for its turn to restart its service`;
}

/** Why balancing passes this range over; undefined: it does not. */
export function putOffText({ ownerId, putOffMs }: RangeView): string | undefined {
  if (!putOffMs) return undefined;
  return (
    `${ownerId} put its hand-over off or did not answer, ` +
    `and may be asked again in ${seconds(putOffMs)}; ` +
    "a range stays while its requests take longer than its owner's drainMs, or its flush fails"
  );
}

/**
 * `targets` are the nodes that could own the range if they were ready. undefined: the range is
 * neither unready nor asked for.
 */
export function explainReadiness(
  keyspace: KeyspaceView,
  range: RangeView,
  targets: readonly NodeView[],
): Record<"reason" | "message", string> | undefined {
  const { askedForId, failure, ownerId, preparingMs, successorId } = range;
  if (askedForId !== undefined && preparingMs !== undefined) {
    const what = `${askedForId} has been preparing it for ${seconds(preparingMs)}`;
    return { reason: "moving", message: `${what}; ${ownerId} serves it until the hand-over` };
  }
  if (askedForId !== undefined) {
    const message =
      `${ownerId} was asked to hand it over to ${askedForId}, ` + "and is finishing its work";
    return { reason: "moving", message };
  }
  if (successorId !== undefined) return undefined;
  if (failure === undefined) {
    if (ownerId === undefined || range.isAccepted || range.ageMs < TUNING.namedMs) return undefined;
    const message = `${ownerId} has not accepted it for ${seconds(range.ageMs)}`;
    return { reason: "preparing", message };
  }
  const { earlierCount, forMs, isSlow, overdueCount = 0, why } = failure;
  if (isSlow) {
    const rule = "it moves only if it takes far longer than other loads";
    const tries = overdueCount === 0 ? "" : `; ${triesText(overdueCount)}`;
    const message = `${ownerId} is slow to prepare it (${why}); ${rule}${tries}`;
    return { reason: "preparing", message };
  }
  const say = (next: string) => ({
    reason: "unready",
    message: `${ownerId} has been unable to serve it for ${seconds(forMs)} (${why}); ${next}`,
  });
  const others = targets.filter(({ nodeId }) => nodeId !== ownerId);
  const waitMs = rescueInMs(failure);
  if (waitMs > 0 && others.some((node) => takesShare(keyspace, node))) {
    const earlier =
      earlierCount === 0 ? "" : `${earlierCount + 1} owners in a row have failed it, so `;
    return say(`${earlier}it stays for at least ${seconds(waitMs)} more`);
  }
  if (new Intake().rescuers(keyspace, range, others).length > 0) {
    return say("it is about to go to a ready node");
  }
  const [other] = others;
  if (other === undefined) return say("it stays, because no other node can take it");
  if (failure.overdue && others.some((node) => fitnessOf(keyspace, node).waits !== undefined))
    return say("it stays for now, because other nodes have long waits too");
  const hasFailed = range.failedOn?.get(other.nodeId) === true;
  const doubt = `${other.nodeId} ${hasFailed ? "has failed it too" : "has not reported since"}`;
  return say(
    `it stays, because no other node is ready for it: ${unfitText(keyspace, other) ?? doubt}`,
  );
}

function seconds(ms: number): string {
  return `${Math.ceil(ms / 1_000)}s`;
}
