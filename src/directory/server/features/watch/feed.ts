/**
 * What watches are served from: a server's replica of a shard (shard-feed.ts), or a router's copy
 * of what its own watch was told (router/relay.ts). Frames and tokens are the same from both.
 */

import type { GroupId, MonotonicMs, Revision } from "../../../../common/base/brands.ts";
import type { Result } from "../../../../common/base/result.ts";
import type { Watched, WatchFilter } from "../../../fanout/filter.ts";
import type { EventHistory } from "../../../fanout/history.ts";
import type { HandedOn, Header, RangeRecord, Refusal } from "../../../../common/wire/api.ts";
import type { AddressLog } from "../../groups/address-log.ts";

import type { RecordList } from "../../../fanout/watch-cursor.ts";

/** With the keyspace's id, because its name may be reused. */
export interface HandedSpan extends HandedOn {
  readonly keyspaceId: number;
}

/** The ranges of one group, as records of the type R, and their recent changes. */
export interface Feed<R extends Watched> {
  readonly group: GroupId;
  readonly history: EventHistory<R>;
  /** Never behind the history. */
  readonly addresses: AddressLog;
  /** When the node was last asked for a readiness report. A router does not know. */
  summonedRevision?(nodeId: string): Revision;
  /** The oldest view with which the node's session can be renewed. A router does not know. */
  oldestRenewableView?(nodeId: string): Revision | undefined;
  /** Whether the answers to this process's renewals would soon reveal that its watch is stuck. */
  renewalsCheckWatch?(nodeId: string, incarnation: number): boolean;
  /** When the history was last known to be complete; undefined: never. */
  currentAtMs(): MonotonicMs | undefined;
  /** Calls back soon after ranges or addresses have changed. The answer stops it. */
  onNews(run: () => void): () => void;
  /** The same, and also when only the revision has moved. */
  onProgress(run: () => void): () => void;
  /** How far watches should read now. If the history goes further, `onNews` will call back. */
  horizon(): Revision;
  /** Waits until the history holds a revision, or all that was acknowledged by now. */
  reach(goal: Revision | "present", timeoutMs: number): Promise<Refusal | undefined>;
  /** As of the history's revision, in order of keyspace and key. */
  records(filter: WatchFilter): RecordList<R>;
  /** As of the history's revision. */
  isDeleted(keyspaceId: number): boolean;
  /** What splits have taken from the group, oldest first, as of the history's revision. */
  handedOn(): readonly HandedSpan[];
  /** For a group that a split made, the parent's revision at which the group's history begins. */
  originRevision(): Revision | undefined;
  header(revision: Revision): Header;
  toRangeRecord(record: R): RangeRecord;
}

/** Where a keyspace is watched, or without one all of a shard: by default the first. */
export type FindFeed<R extends Watched> = (
  keyspace: string | undefined,
  timeoutMs: number,
  group?: GroupId,
) => Promise<Result<{ readonly feed: Feed<R>; readonly keyspaceId: number | undefined }, Refusal>>;
