/**
 * The watch of a storage node on what it owns. It carries the node's summons (decision 0090), and
 * sleeps through the changes of other nodes.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { ownerIdOf, type Watched, type WatchFilter } from "../../../fanout/filter.ts";
import type { WatchCursor } from "../../../fanout/watch-cursor.ts";
import type { Feed } from "./feed.ts";
import { noticesAfter } from "./split-notices.ts";

export interface Watching<R extends Watched> {
  readonly feed: Feed<R>;
  readonly filter: WatchFilter;
  readonly cursor: WatchCursor<R>;
  /** Of the watcher's last token: the cursor moves on without a word while nothing matches. */
  tokenAt: Revision | undefined;
  toldSummons: Revision | undefined;
}

/** undefined: the watch is not a node's own view, or the feed is a router's. */
export function summonsOf<R>(feed: Feed<R>, filter: WatchFilter): Revision | undefined {
  const ownerId = ownerIdOf(filter);
  return ownerId === undefined ? undefined : feed.summonedRevision?.(ownerId);
}

/** Whether the feed's news is certain to give the watch nothing to send. */
export function sleepsThrough<R extends Watched>(watching: Watching<R>): boolean {
  const { cursor, feed, filter, tokenAt, toldSummons } = watching;
  if (toldSummons === undefined || tokenAt === undefined || filter.keyspaceId !== undefined)
    return false;
  if (summonsOf(feed, filter) !== toldSummons || feed.currentAtMs() === -Infinity) return false;
  if (feed.history.isFading(tokenAt) || noticesAfter(watching, tokenAt).length > 0) return false;
  return cursor.passOthers();
}
