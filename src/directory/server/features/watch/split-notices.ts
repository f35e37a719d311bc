/**
 * Split notices in the watch of one shard: the spans that the shard has handed on. A span leaves
 * without range events, so the notice is all that a watcher hears of it.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { spansOverlap } from "../../../../common/base/span.ts";
import type { Watched, WatchFilter } from "../../../fanout/filter.ts";
import type { WatchFrame } from "../../../../common/wire/api.ts";
import type { Feed, HandedSpan } from "./feed.ts";

interface Watching<R extends Watched> {
  readonly feed: Feed<R>;
  readonly filter: WatchFilter;
}

/** The filter's node does not count: a node without ranges in the span may be granted one later. */
export function noticesAfter<R extends Watched>(
  { feed, filter }: Watching<R>,
  after = 0,
): readonly HandedSpan[] {
  const all = feed.handedOn();
  if (all.length === 0) return all;
  return all.filter(
    ({ keyspaceId, revision, span }) =>
      revision > after &&
      keyspaceId === (filter.keyspaceId ?? keyspaceId) &&
      spansOverlap(span, filter.span),
  );
}

/** Adds the notices between the watcher's last token and this frame's. */
export function withNotices<R extends Watched>(
  watching: Watching<R>,
  frame: WatchFrame,
  tokenAt: Revision | undefined,
): WatchFrame {
  if (frame.resumeToken === undefined) return frame;
  const isSnapshot = frame.kind === "snapshot";
  const handedOn = noticesAfter(watching, isSnapshot ? 0 : tokenAt)
    .filter(({ revision }) => revision <= frame.header.revision)
    .map(({ group, keyspace, keyspaceId, revision, span }) => {
      // The snapshot may hold a new keyspace of the same name, which the notice is not about.
      const isGone = isSnapshot && watching.feed.isDeleted(keyspaceId);
      return { keyspace: isGone ? `deleted-${keyspaceId}` : keyspace, span, group, revision };
    });
  return handedOn.length === 0 ? frame : { ...frame, handedOn };
}
