/**
 * The watch of a storage node on what it owns. It carries the node's summons (decision 0090), and
 * sleeps through the changes of other nodes. While the node's renewals would reveal that the watch
 * is stuck, it sends progress rarely (decision 0090).
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { ownerIdOf, type Watched, type WatchFilter } from "../../../fanout/filter.ts";
import { OwnerIndex } from "../../../fanout/owner-index.ts";
import type { WatchCursor } from "../../../fanout/watch-cursor.ts";
import type { Feed } from "./feed.ts";
import { noticesAfter } from "./split-notices.ts";

/** Keeps the token fresh, and bounds how long a stuck watch without news goes unnoticed. */
const SPARSE_PROGRESS_MS = 20_000;

export interface Watching<R extends Watched> {
  readonly feed: Feed<R>;
  readonly filter: WatchFilter;
  readonly cursor: WatchCursor<R>;
  /** Of the watcher's last token: the cursor moves on without a word while nothing matches. */
  tokenAt: Revision | undefined;
  toldSummons: Revision | undefined;
  readonly sparseProgress: boolean;
}

/** undefined: the watch is not a node's own view, or the feed is a router's. */
export function summonsOf<R extends Watched>(
  feed: Feed<R>,
  filter: WatchFilter,
): Revision | undefined {
  const ownerId = ownerIdOf(filter);
  return ownerId === undefined ? undefined : feed.summonedRevision?.(ownerId);
}

/** How long the watch may be silent after a progress frame; undefined: no longer than others. */
export function sparseIntervalMs<R extends Watched>(watching: Watching<R>): number | undefined {
  const { nodeId, ownerIncarnation } = watching.filter;
  if (!watching.sparseProgress || nodeId === undefined || ownerIncarnation === undefined)
    return undefined;
  const isChecked = watching.feed.renewalsCheckWatch?.(nodeId, ownerIncarnation) === true;
  return isChecked ? SPARSE_PROGRESS_MS : undefined;
}

/**
 * Whether the node needs a progress frame now. With sparse progress, its token must pass every
 * revision that a renewal can name or require, even one that the watch has no change for.
 */
export function needsProgress<R extends Watched>(watching: Watching<R>): boolean {
  const { feed, filter, sparseProgress, tokenAt = 0, toldSummons } = watching;
  if (summonsOf(feed, filter) !== toldSummons) return true;
  const ownerId = toldSummons === undefined ? undefined : ownerIdOf(filter);
  if (!sparseProgress || ownerId === undefined || tokenAt >= feed.history.revision) return false;
  const changedAt = OwnerIndex.of(feed.history).lastOf(ownerId) ?? 0;
  return Math.max(changedAt, feed.oldestRenewableView?.(ownerId) ?? 0) > tokenAt;
}

/** Whether the feed's news is certain to give the watch nothing to send. */
export function sleepsThrough<R extends Watched>(watching: Watching<R>): boolean {
  const { cursor, feed, filter, tokenAt, toldSummons } = watching;
  if (toldSummons === undefined || tokenAt === undefined || filter.keyspaceId !== undefined)
    return false;
  if (needsProgress(watching) || feed.currentAtMs() === -Infinity) return false;
  if (feed.history.isFading(tokenAt) || noticesAfter(watching, tokenAt).length > 0) return false;
  return cursor.passOthers();
}
