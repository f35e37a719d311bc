/**
 * The watches that this server serves now, for operators and metrics: who watches what, since when,
 * and how far behind.
 */

import type { MonotonicMs, Revision } from "../../../../common/base/brands.ts";
import { ok } from "../../../../common/base/result.ts";
import type { WatchCursor } from "../../../fanout/watch-cursor.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { ClusterService } from "../../../../common/wire/api-services.ts";
import { OPEN_WATCHES_MAX } from "../../../../common/wire/limits.ts";
import { type ClusterGroups, headerOf } from "../../groups/cluster-groups.ts";

export interface OpenWatch {
  readonly peer: string;
  readonly request: api.WatchRequest;
  readonly history: { readonly revision: Revision };
  readonly cursor: Pick<WatchCursor, "toldTo">;
  readonly openedAtMs: MonotonicMs;
  frames: number;
}

export class OpenWatches {
  readonly #all = new Set<OpenWatch>();

  get count(): number {
    return this.#all.size;
  }

  add(watch: OpenWatch): void {
    this.#all.add(watch);
  }

  remove(watch: OpenWatch): void {
    this.#all.delete(watch);
  }

  /** Those that are the furthest behind, and among equals those that were told most. */
  list(groups: ClusterGroups): ReturnType<ClusterService["listWatches"]> {
    const nowMs = groups.clock.nowMs();
    const watches = Array.from(this.#all, (watch) => toRecord(watch, nowMs));
    watches.sort((a, b) => b.revisionsBehind - a.revisionsBehind || b.frames - a.frames);
    const header = headerOf(groups, groups.root.group);
    const shown = { watches: watches.slice(0, OPEN_WATCHES_MAX), total: watches.length };
    return Promise.resolve(ok({ header, ...shown }));
  }
}

function toRecord(watch: OpenWatch, nowMs: MonotonicMs): api.WatchStatus {
  const { cursor, frames, history, openedAtMs, peer, request } = watch;
  const { everyRevision, keyspace, nodeId, span } = request;
  const openMs = Math.round(nowMs - openedAtMs);
  // One that was told nothing yet is sent the map as it is now.
  const behind = history.revision - (cursor.toldTo ?? history.revision);
  const revisionsBehind = Math.max(0, behind);
  return { peer, keyspace, span, nodeId, everyRevision, openMs, revisionsBehind, frames };
}
