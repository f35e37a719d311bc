/**
 * The first and last steps of a graceful shutdown. First the node asks to be drained, and waits
 * while the planner hands its ranges to other nodes, by ordinary hand-overs (hand-over.ts). Last,
 * when it has stopped serving and renewing, it closes its sessions.
 */

import type { GroupId } from "../../common/base/brands.ts";
import { DELAYS, Retry } from "../client/retry.ts";
import type { Owner } from "../../common/wire/api.ts";
import type { SeatOptions } from "./seat-options.ts";

/** Below the 30 s that Kubernetes and most service managers allow before SIGKILL. */
const LEAVE_MS = 20_000;
/** A cluster that does not answer within this is not waited for. */
const CALL_MS = 3_000;
/** Enough for one commit. Closing only saves the next process a wait, so it must be quick. */
const CLOSE_MS = 500;

/** Resolves when nothing more can be handed over, or the time is up. Throws a CoordinationError. */
export async function handRangesOver(
  { client, clock, timers, users }: Pick<SeatOptions, "client" | "clock" | "timers" | "users">,
  owner: Owner,
  timeoutMs: number | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) return;
  users?.onLeaving?.(timeoutMs ?? LEAVE_MS, timeoutMs !== undefined);
  let sinceMs = clock.nowMs();
  const limits = { deadlineMs: Math.min(CALL_MS, timeoutMs ?? CALL_MS), signal };
  await client.ownership.drainNode(owner, limits);
  // A shard that does not answer hands nothing over, so it is not waited for.
  const request = { nodeId: owner.nodeId, allowPartial: true };
  // Two looks in a row: a plan that was made before the drain may still grant this node a range.
  const retry = new Retry(DELAYS.urgent, { timers }, signal);
  let emptyLooks = 0;
  await retry.until(async () => {
    // The limit is for other nodes, so it starts again while this node's own flushes are queued.
    if (users?.isFlushing === true) sinceMs = clock.nowMs();
    if (clock.nowMs() >= sinceMs + (timeoutMs ?? LEAVE_MS)) return "timedOut";
    const node = await client.ownership.describeNode(request, limits);
    emptyLooks = node.rangesMovable === 0 ? emptyLooks + 1 : 0;
    return emptyLooks === 2 || node.incarnation !== owner.incarnation ? "left" : undefined;
  });
}

/**
 * Never throws: a session that is not closed expires. That happens in a shard that is down, and
 * after a grant that came too late to be released. Such a grant is left alone, because a clone of
 * this process may be serving it.
 */
export async function closeSessions(
  { client }: Pick<SeatOptions, "client">,
  owner: Owner,
  groups: readonly GroupId[],
): Promise<void> {
  const limits = { deadlineMs: CLOSE_MS };
  await Promise.allSettled(
    groups.map((group) => client.ownership.closeSession({ owner, group }, limits)),
  );
}
