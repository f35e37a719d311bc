/**
 * The watch stream of one client: a cursor over a feed's history, pulled at the client's pace.
 * A client that does not read costs a cursor and its share of a snapshot, never a queue.
 */

import type { Bytes } from "../../../../common/base/bytes.ts";
import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { filterFingerprint, filterToText, type Watched } from "../../../fanout/filter.ts";
import { encodeToken } from "../../../fanout/tokens.ts";
import { type CursorFrame, WatchCursor } from "../../../fanout/watch-cursor.ts";
import type { Clock, Timers } from "../../../replica/ports.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { DirectoryService, StreamContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { type ReadSlices, SLICE_COST } from "../../groups/read-slices.ts";
import {
  compacted,
  cutOff,
  draining,
  shardsChanged,
  tooManySnapshots,
  oneShardOnly,
} from "./endings.ts";
import type { Feed, FindFeed } from "./feed.ts";
import { coversAllShards } from "./merged-watch.ts";
import { closingNews, type Drain, News } from "./news.ts";
import type { OpenWatches } from "./open-watches.ts";
import {
  needsProgress,
  sleepsThrough,
  sparseIntervalMs,
  summonsOf,
  type Watching,
} from "./own-views.ts";
import { SharedFrames } from "./shared-frames.ts";
import { SharedSnapshots } from "./shared-snapshots.ts";
import { SnapshotBudget } from "./snapshot-budget.ts";
import { resumePoint } from "./resume-point.ts";
import { noticesAfter, withNotices } from "./split-notices.ts";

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
