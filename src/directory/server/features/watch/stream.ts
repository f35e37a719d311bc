/**
 * The watch stream of one client: a cursor over a feed's history, pulled at the client's pace.
 * A client that does not read costs a cursor and its share of a snapshot, never a queue.
 */

import type { Bytes } from "../../../../common/base/bytes.ts";
import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import {
  filterFingerprint,
  filterToText,
  ownerIdOf,
  type Watched,
  type WatchFilter,
} from "../../../fanout/filter.ts";
import { decodeToken, encodeToken } from "../../../fanout/tokens.ts";
import { type CursorFrame, type Snapshot, WatchCursor } from "../../../fanout/watch-cursor.ts";
import type { Clock, Timers } from "../../../replica/ports.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { DirectoryService, StreamContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { type ReadSlices, SLICE_COST } from "../../groups/read-slices.ts";
import {
  badToken,
  beforeOrigin,
  compacted,
  cutOff,
  draining,
  oneShardOnly,
  shardsChanged,
  tooManySnapshots,
} from "./endings.ts";
import type { Feed, FindFeed } from "./feed.ts";
import { coversAllShards } from "./merged-watch.ts";
import { closingNews, type Drain, News } from "./news.ts";
import type { OpenWatches } from "./open-watches.ts";
import { SnapshotBudget } from "./snapshot-budget.ts";
import { noticesAfter, withNotices } from "./split-notices.ts";
import { OwnerIndex } from "../../../fanout/owner-index.ts";
import { Recent } from "../../../../common/base/collections/recent.ts";
import type { WatchFrame } from "../../../../common/wire/api.ts";

/** About twice so many are kept, most of them small. */
const FRAMES_KEPT = 32;
/** Frames are dropped after a whole period of this length in which none was kept or found. */
const IDLE_MS = 1_000;

/** Keeps the token fresh, and bounds how long a stuck watch without news goes unnoticed. */
const SPARSE_PROGRESS_MS = 20_000;

/** Longer than those that come at one moment wait for their turn. */
const KEPT_MS = 1_000;

/** A quiet watch hears of its position this often. */
export const PROGRESS_MS = 2_000;
const FRAME_BYTES_MAX = 512 * 1024;

export interface WatchOptions<R extends Watched> {
  readonly findFeed: FindFeed<R>;
  /** Once there are several, a stream that was meant to cover all of them ends. */
  readonly shardsInUse?: () => readonly GroupId[];
  readonly clock: Clock;
  readonly timers: Timers;
  readonly readSlices: ReadSlices;
  /** How long the start of a watch may wait for the keyspace, or for a token of the future. */
  readonly startTimeoutMs: number;
  /** Simulations draw small ones. */
  readonly frameBytesMax?: number | undefined;
  /** In the snapshots that are being sent, together. */
  readonly snapshotRecordsMax?: number;
  /** A feed that has not been current for so long ends its streams. */
  readonly cutOffMs: () => number;
  readonly openWatches?: OpenWatches;
  /** When the server drains, streams end, and clients resume elsewhere. */
  readonly drain: Drain;
}

/** What all watches of a process have in common. */
interface Watches<R extends Watched> extends WatchOptions<R> {
  readonly sharedFrames: SharedFrames;
  readonly sharedSnapshots: SharedSnapshots<R>;
  readonly snapshotBudget: SnapshotBudget;
}

type Frame = Result<api.WatchFrame, api.Refusal>;

interface StartedWatch<R extends Watched> extends Watching<R> {
  /** The same for watches that are told the same from the same place. */
  readonly watcher: string;
  /** Of the filter: every token is bound to it. */
  readonly fingerprint: number;
  /** The sequence of the feed's addresses up to which it was told; Infinity: it wants none. */
  addressesToldTo: number;
  readonly promptProgress: boolean;
}

export function watchService<R extends Watched>(
  options: WatchOptions<R>,
): DirectoryService["watch"] {
  const sharedSnapshots = new SharedSnapshots<R>(options.timers);
  const snapshotBudget = new SnapshotBudget(options.snapshotRecordsMax);
  const sharedFrames = new SharedFrames(options.timers);
  const watches = { ...options, sharedFrames, sharedSnapshots, snapshotBudget };
  return (request, context) => watch(watches, request, context);
}

/** Returning the iterator, or aborting the signal, ends the stream at once, also while it waits. */
function watch<R extends Watched>(
  options: Watches<R>,
  request: api.WatchRequest,
  { peer = "", signal }: StreamContext,
): AsyncGenerator<Frame, undefined, undefined> {
  const news = new News(options.timers, options.drain, signal);
  return closingNews(news, frames(options, { request, peer }, news));
}

async function* frames<R extends Watched>(
  options: Watches<R>,
  { peer, request }: { readonly request: api.WatchRequest; readonly peer: string },
  news: News,
): AsyncGenerator<Frame, undefined, undefined> {
  const started = await startWatch(options, request);
  if (!started.ok) {
    yield started;
    return;
  }
  const { cursor, feed } = started.value;
  const openedAtMs = options.clock.nowMs();
  const open = { peer, request, history: feed.history, cursor, openedAtMs, frames: 0 };
  options.openWatches?.add(open);
  const stopSharing = options.sharedFrames.join(started.value.watcher);
  const isQuiet = (): boolean => !request.withAddresses && sleepsThrough(started.value);
  news.listen({
    onNews: (run) =>
      request.promptProgress ? feed.onProgress(run) : feed.onNews(() => isQuiet() || run()),
  });
  try {
    for await (const frame of changes(options, started.value, news)) {
      // An owner that passed a split unaware would extend leases that this shard no longer renews.
      if (!request.severalShards && noticesAfter(started.value).length > 0) {
        yield failed(oneShardOnly());
        return;
      }
      if (coversAllShards(request) && (options.shardsInUse?.().length ?? 1) > 1) {
        yield failed(shardsChanged());
        return;
      }
      if (!options.snapshotBudget.keep(open, cursor.snapshotRecords)) {
        yield failed(tooManySnapshots(PROGRESS_MS));
        return;
      }
      open.frames++;
      yield frame;
    }
  } finally {
    news.close();
    stopSharing();
    options.snapshotBudget.release(open);
    options.openWatches?.remove(open);
  }
}

async function* changes<R extends Watched>(
  options: Watches<R>,
  started: StartedWatch<R>,
  news: News,
): AsyncGenerator<Frame, undefined, undefined> {
  const { feed, filter, fingerprint, cursor } = started;
  const { clock } = options;
  const openedAtMs = clock.nowMs();
  let toldAtMs = openedAtMs;
  let nextFrameMs: number | undefined;
  while (!news.isClosed) {
    const { tokenAt, toldSummons } = started;
    if (options.drain.hasBegun) {
      // Another server tells what is left; what this one has looked through in vain it can skip.
      const isLevel = cursor.next() === undefined;
      const last = isLevel && toWatchFrame(feed, fingerprint, cursor.progress());
      if (last) yield* addressed(started, withNotices(started, last, tokenAt));
      yield failed(draining());
      return;
    }
    // Of many watches at once, when a snapshot was installed here, or a map was imported.
    if (cursor.takesLong) await options.readSlices.turn(SLICE_COST);
    const frame = nextFrame(options, started);
    if (frame?.ok === false) {
      yield frame;
      return;
    }
    if (frame === undefined) {
      const lacksNotice = noticesAfter(started, tokenAt).length > 0;
      if (filter.keyspaceId !== undefined && feed.isDeleted(filter.keyspaceId) && !lacksNotice) {
        yield failed(
          refusal("NOT_FOUND", "the keyspace was deleted; start a new watch once it exists"),
        );
        return;
      }
      const nowMs = clock.nowMs();
      const currentAtMs = feed.currentAtMs() ?? openedAtMs;
      const trustedMs = currentAtMs + options.cutOffMs() - nowMs;
      if (trustedMs <= 0) {
        yield failed(cutOff(feed.group));
        return;
      }
      const quietMs = toldAtMs + (nextFrameMs ?? PROGRESS_MS) - nowMs;
      const isFading = tokenAt !== undefined && feed.history.isFading(tokenAt);
      const isPrompted = started.promptProgress && cursor.toldTo !== tokenAt;
      const isDue = lacksNotice || isPrompted || needsProgress(started);
      if (quietMs > 0 && !isFading && !isDue && !lacksAddresses(started)) {
        await news.wait(Math.min(quietMs, trustedMs));
        continue;
      }
    }
    toldAtMs = clock.nowMs();
    let next = frame?.value ?? toWatchFrame(feed, fingerprint, cursor.progress());
    nextFrameMs = frame === undefined ? sparseIntervalMs(started) : undefined;
    if (frame === undefined && toldSummons !== undefined) {
      started.toldSummons = summonsOf(feed, filter);
      next = { ...next, summonedRevision: started.toldSummons, nextFrameMs };
    }
    const told = addressed(started, withNotices(started, next, tokenAt));
    if (next.resumeToken !== undefined) started.tokenAt = cursor.toldTo;
    for (const one of told) yield one;
    // Many watches may begin at once, and a frame holds thousands of ranges. Changes are small, and
    // are not held up.
    if (frame?.value.kind === "snapshot") await options.readSlices.turn(SLICE_COST);
    else if (awaitsBeat(started) && !news.isClosed) await news.wait(PROGRESS_MS);
  }
}

/**
 * Whether the watch leaves its next frame to the coming beat. A reader that is slower than the
 * changes always finds news when it is ready again. If it took them at once, it would have frames
 * built and encoded for itself alone, outside of the time that beats allow for watches.
 */
function awaitsBeat<R extends Watched>(started: StartedWatch<R>): boolean {
  const { cursor, feed } = started;
  const isHeld = horizonOf(started) < feed.history.revision;
  return isHeld && cursor.position !== undefined && !cursor.takesLong;
}

function horizonOf<R extends Watched>({ feed, promptProgress }: StartedWatch<R>): Revision {
  return promptProgress ? feed.history.revision : feed.horizon();
}

function lacksAddresses<R extends Watched>({ addressesToldTo, feed }: StartedWatch<R>): boolean {
  return addressesToldTo < feed.addresses.sequence;
}

/** The frame with the addresses that the watcher lacks, which count as told from now on. */
function addressed<R extends Watched>(started: StartedWatch<R>, frame: api.WatchFrame): Frame[] {
  if (frame.resumeToken === undefined || !lacksAddresses(started)) return [ok(frame)];
  const { addresses } = started.feed;
  const all = addresses.attach(frame, started.addressesToldTo);
  started.addressesToldTo = addresses.sequence;
  return all.map((one) => ok(one));
}

/** With content, or the refusal that ends the stream; undefined: there is nothing to tell. */
function nextFrame<R extends Watched>(
  { sharedFrames }: Watches<R>,
  started: StartedWatch<R>,
): Frame | undefined {
  const { cursor, fingerprint, feed, watcher } = started;
  const horizon = horizonOf(started);
  const { history } = feed;
  const { position } = cursor;
  const from = position !== undefined && !cursor.startsOver ? position : undefined;
  // Where nothing has happened between two places, the same comes after both.
  const place = from && `${watcher} ${history.lastEventAt(from)} to ${horizon}`;
  const known = place && (sharedFrames.find(place) ?? sharedFrames.find(`${place} after ${from}`));
  if (known) {
    cursor.skipTo(known.header.revision);
    return ok(known);
  }
  const next = cursor.next(horizon);
  if (next === undefined) return undefined;
  if (next.kind === "compacted") return failed(compacted(next.oldest));
  const part = partOf(next);
  const partPlace = part && `${watcher} ${part}`;
  const same = partPlace && sharedFrames.find(partPlace);
  const frame = same || toWatchFrame(feed, fingerprint, next);
  if (partPlace) sharedFrames.keep(watcher, partPlace, frame);
  else if (place) {
    sharedFrames.keep(watcher, isCoalesced(next) ? `${place} after ${from}` : place, frame);
  }
  return ok(frame);
}

/** Names a part of a snapshot, or of a revision that was cut; undefined: it is neither. */
function partOf(
  frame: Exclude<CursorFrame<unknown>, { readonly kind: "compacted" }>,
): string | undefined {
  if (frame.kind === "snapshot") {
    return `${frame.afterCompaction ? "anew" : "first"} ${frame.revision} from ${frame.at}`;
  }
  const isPart = frame.kind === "changes" && frame.at !== undefined;
  return isPart ? `of ${frame.revision} from ${frame.at}` : undefined;
}

/** It says from where on, and that is not the same for all who get the same otherwise. */
function isCoalesced(frame: CursorFrame<unknown>): boolean {
  return frame.kind === "changes" && frame.revisions[0]?.coalescedAfter !== undefined;
}

async function startWatch<R extends Watched>(
  options: Watches<R>,
  request: api.WatchRequest,
): Promise<Result<StartedWatch<R>, api.Refusal>> {
  const { startTimeoutMs, frameBytesMax = FRAME_BYTES_MAX, sharedSnapshots } = options;
  const found = await options.findFeed(request.keyspace, startTimeoutMs, request.group);
  if (!found.ok) return found;
  const { feed, keyspaceId } = found.value;
  const { nodeId, ownerIncarnation, span } = request;
  const filter = {
    keyspaceId,
    span,
    nodeId,
    ownerIncarnation: nodeId ? ownerIncarnation : undefined,
  };
  const fingerprint = filterFingerprint(filter);
  const resumed = await resumePoint(feed, fingerprint, request, startTimeoutMs);
  if (!resumed.ok) return resumed;
  const { history } = feed;
  const askedAt = history.revision;
  if (resumed.value === undefined) await options.readSlices.turn(SLICE_COST);
  const watcher = `${request.everyRevision} ${feed.group} ${filterToText(filter)}`;
  const cursor = new WatchCursor({
    filter,
    history,
    snapshot: () => {
      const notBefore = Math.max(askedAt, history.floor) as Revision;
      return sharedSnapshots.take(watcher, notBefore, () => ({
        revision: history.revision,
        records: feed.records(filter),
      }));
    },
    frameBytesMax,
    resumeAfter: resumed.value,
    failIfCompacted: request.failIfCompacted,
    everyRevision: request.everyRevision,
  });
  const addressesToldTo = request.withAddresses ? 0 : Infinity;
  const { promptProgress, sparseProgress = false } = request;
  const asked = { promptProgress, sparseProgress };
  const told = { addressesToldTo, tokenAt: cursor.toldTo, toldSummons: summonsOf(feed, filter) };
  return ok({ feed, fingerprint, cursor, watcher, filter, ...asked, ...told });
}

export function toWatchFrame<R extends Watched>(
  feed: Pick<Feed<R>, "header" | "toRangeRecord">,
  fingerprint: number,
  frame: Exclude<CursorFrame<R>, { readonly kind: "compacted" }>,
): api.WatchFrame {
  const header = feed.header(frame.revision);
  const token = (): Bytes =>
    encodeToken({
      clusterId: header.clusterId,
      generation: header.generation,
      filterFingerprint: fingerprint,
      positions: [{ group: header.group, revision: frame.revision }],
    });
  const toRecord = (record: R): api.RangeRecord => feed.toRangeRecord(record);
  switch (frame.kind) {
    case "snapshot": {
      const { first, last, afterCompaction } = frame;
      const ranges = frame.records.map(toRecord);
      const resumeToken = last ? token() : undefined;
      return { header, resumeToken, kind: "snapshot", ranges, first, last, afterCompaction };
    }
    case "changes": {
      const revisions = frame.revisions.map(({ changes, coalescedAfter, revision }) => ({
        revision,
        coalescedAfter,
        changes: changes.map(({ before, after, cause, releasedEpoch }) => ({
          before: before && toRecord(before),
          after: after && toRecord(after),
          cause,
          ...(releasedEpoch !== undefined && { releasedEpoch }),
        })),
      }));
      const resumeToken = frame.continues ? undefined : token();
      return { header, resumeToken, kind: "changes", revisions, continues: frame.continues };
    }
    case "progress":
      return { header, resumeToken: token(), kind: "progress" };
  }
}

// What watches begin with. A list of a million ranges takes 16 MB and some ten milliseconds, and
// after a failure thousands of watches begin at one moment: those that ask for the same share it,
// and are told by the history what has changed since (law 22).

class SharedSnapshots<R> {
  readonly #timers: Pick<Timers, "after">;
  readonly #kept = new Map<string, Snapshot<R>>();

  constructor(timers: Pick<Timers, "after">) {
    this.#timers = timers;
  }

  /** One that is not older than `notBefore`; `watcher` names the group and the filter. */
  take(watcher: string, notBefore: Revision, make: () => Snapshot<R>): Snapshot<R> {
    const kept = this.#kept.get(watcher);
    if (kept !== undefined && kept.revision >= notBefore) return kept;
    if (this.#kept.size === 0) this.#timers.after(KEPT_MS, () => this.#kept.clear());
    const made = make();
    this.#kept.set(watcher, made);
    return made;
  }
}

// The watch of a storage node on what it owns. It carries the node's summons (decision 0090), and
// sleeps through the changes of other nodes. While the node's renewals would reveal that the watch
// is stuck, it sends progress rarely (decision 0090).

interface Watching<R extends Watched> {
  readonly feed: Feed<R>;
  readonly filter: WatchFilter;
  readonly cursor: WatchCursor<R>;
  /** Of the watcher's last token: the cursor moves on without a word while nothing matches. */
  tokenAt: Revision | undefined;
  toldSummons: Revision | undefined;
  readonly sparseProgress: boolean;
}

/** undefined: the watch is not a node's own view, or the feed is a router's. */
function summonsOf<R extends Watched>(feed: Feed<R>, filter: WatchFilter): Revision | undefined {
  const ownerId = ownerIdOf(filter);
  return ownerId === undefined ? undefined : feed.summonedRevision?.(ownerId);
}

/** How long the watch may be silent after a progress frame; undefined: no longer than others. */
function sparseIntervalMs<R extends Watched>(watching: Watching<R>): number | undefined {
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
function needsProgress<R extends Watched>(watching: Watching<R>): boolean {
  const { feed, filter, sparseProgress, tokenAt = 0, toldSummons } = watching;
  if (summonsOf(feed, filter) !== toldSummons) return true;
  const ownerId = toldSummons === undefined ? undefined : ownerIdOf(filter);
  if (!sparseProgress || ownerId === undefined || tokenAt >= feed.history.revision) return false;
  const changedAt = OwnerIndex.of(feed.history).lastOf(ownerId) ?? 0;
  return Math.max(changedAt, feed.oldestRenewableView?.(ownerId) ?? 0) > tokenAt;
}

/** Whether the feed's news is certain to give the watch nothing to send. */
function sleepsThrough<R extends Watched>(watching: Watching<R>): boolean {
  const { cursor, feed, filter, tokenAt, toldSummons } = watching;
  if (toldSummons === undefined || tokenAt === undefined || filter.keyspaceId !== undefined)
    return false;
  if (needsProgress(watching) || feed.currentAtMs() === -Infinity) return false;
  if (feed.history.isFading(tokenAt) || noticesAfter(watching, tokenAt).length > 0) return false;
  return cursor.passOthers();
}

// Where the watch of one shard begins: checks its resume token against the feed.

/**
 * Where the watch goes on; undefined: with a snapshot. A token of the future waits for the feed
 * to get there, up to the timeout (law 21).
 */
async function resumePoint<R extends Watched>(
  feed: Feed<R>,
  fingerprint: number,
  request: api.WatchRequest,
  timeoutMs: number,
): Promise<Result<Revision | undefined, api.Refusal>> {
  const { failIfCompacted, resumeToken } = request;
  if (resumeToken === undefined) {
    // The snapshot must not be older than what the client was told before it asked.
    const refused = await feed.reach("present", timeoutMs);
    return refused === undefined ? ok(undefined) : failed(refused);
  }
  const token = decodeToken(resumeToken);
  if (!token.ok) return failed(badToken(token.error));
  const { clusterId, generation, positions } = token.value;
  const own = feed.header(feed.history.revision);
  if (clusterId !== own.clusterId) {
    const metadata = { cluster_id: own.clusterId, token_cluster_id: clusterId };
    const message =
      `the token is from cluster ${clusterId}, this is ${own.clusterId}; ` +
      "start again without one";
    return failed(refusal("CLUSTER_MISMATCH", message, { metadata, field: "resume_token" }));
  }
  const position = positions[0];
  if (generation !== own.generation && own.revision === 0) {
    return failed(refusal("TRANSIENT", "this server has not loaded its state yet; try another"));
  }
  if (generation !== own.generation || position === undefined) {
    return failed(
      badToken("it is from another generation of the cluster, before or after a restore"),
    );
  }
  if (token.value.filterFingerprint !== fingerprint || positions.length !== 1) {
    return failed(badToken("it was issued for another filter"));
  }
  if (position.group !== feed.group) return failed(badToken("it is from another group"));
  if (position.revision < (feed.originRevision() ?? 0)) return failed(beforeOrigin(feed.group));
  // A marked snapshot, too, is refused by a client that has seen a later revision (law 19).
  const startsOver = position.revision < feed.history.floor && !failIfCompacted;
  const refused = await feed.reach(startsOver ? "present" : position.revision, timeoutMs);
  return refused === undefined ? ok(position.revision) : failed(refused);
}

// Frames that several watches are to get: those with the same filter that stand at the same place.
// Each is made once, and so are its bytes, which go by the frame itself (law 22). The records of a
// full frame take several MB. So nothing is kept for a watch that is alone with its filter, as a
// storage node's is, and everything is dropped once no more frames are shared.

class SharedFrames {
  readonly #timers: Pick<Timers, "after">;
  readonly #watchCounts = new Map<string, number>();
  #kept: Recent<string, WatchFrame> | undefined;
  #wasUsed = false;

  constructor(timers: Pick<Timers, "after">) {
    this.#timers = timers;
  }

  /** Counts a watch until the returned function is called. `watcher` names its filter. */
  join(watcher: string): () => void {
    const add = (step: number): void => {
      const count = (this.#watchCounts.get(watcher) ?? 0) + step;
      if (count === 0) this.#watchCounts.delete(watcher);
      else this.#watchCounts.set(watcher, count);
    };
    add(1);
    return () => add(-1);
  }

  /** `place` names the filter, too: whoever stands there is to get this frame and no other. */
  find(place: string): WatchFrame | undefined {
    const frame = this.#kept?.get(place);
    if (frame !== undefined) this.#wasUsed = true;
    return frame;
  }

  keep(watcher: string, place: string, frame: WatchFrame): void {
    if (this.#watchCounts.get(watcher) === 1) return;
    if (this.#kept === undefined) this.#dropWhenIdle();
    (this.#kept ??= new Recent(FRAMES_KEPT)).set(place, frame);
    this.#wasUsed = true;
  }

  #dropWhenIdle(): void {
    this.#wasUsed = false;
    this.#timers.after(IDLE_MS, () => {
      if (this.#wasUsed) this.#dropWhenIdle();
      else this.#kept = undefined;
    });
  }
}
