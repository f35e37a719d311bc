/**
 * Every kind of watcher, made of the product's own parts and fed from one shard's history. Each can
 * lag behind by any number of entries, and can say what it knows and what a listing says it should.
 */

import type { GroupId, MonotonicMs, Revision } from "../../../src/common/base/brands.ts";
import { bytesToHex, compareBytes } from "../../../src/common/base/bytes.ts";
import type { Prng } from "../../../src/common/base/prng.ts";
import { type Span, spansOverlap, WHOLE_SPAN } from "../../../src/common/base/span.ts";
import type * as api from "../../../src/common/wire/api.ts";
import {
  matchingRecords,
  type Watched,
  type WatchFilter,
} from "../../../src/directory/fanout/filter.ts";
import { type EventHistory, HISTORY } from "../../../src/directory/fanout/history.ts";
import { WatchCursor } from "../../../src/directory/fanout/watch-cursor.ts";
import type { ShardState } from "../../../src/directory/machine/shard/state.ts";
import { type Owner, sameOwner } from "../../../src/directory/machine/shard/types.ts";
import { Mirror, type Mirrored } from "../../../src/directory/router/mirror.ts";
import { toRangeRecord } from "../../../src/directory/server/calls/records.ts";
import type { ListedRange } from "../../../src/directory/server/features/heartbeat/report.ts";
import { FIRST_PAGE, Reporter } from "../../../src/directory/server/features/heartbeat/reporter.ts";
import type { View } from "../../../src/directory/server/features/heartbeat/token.ts";
import { toWatchFrame } from "../../../src/directory/server/features/watch/stream.ts";
import { changedRanges } from "../../../src/library/client/routing/feed.ts";
import { RouteMap } from "../../../src/library/client/routing/map/route-map.ts";
import { RangeTable } from "../../kit/range-table.ts";
import { FrameAssembler } from "../../../src/library/client/watch/watch-assembler.ts";
import { LeaseKeeper } from "../../../src/library/fence/leases/lease.ts";
import type { TimelessLeaseInput } from "../../../src/library/fence/leases/lease-steps.ts";
import { there } from "../../kit/there.ts";

export const EVERYTHING: WatchFilter = {
  keyspaceId: undefined,
  span: WHOLE_SPAN,
  nodeId: undefined,
};

export interface Watcher {
  readonly name: string;
  /** Takes the next piece of news. Returns false if there was none. */
  step(): boolean;
  known(): unknown;
  listed(): unknown;
}

/** A server's replica, or a router's mirror of it. */
export interface Source<R extends Watched> {
  readonly history: EventHistory<R>;
  records(filter: WatchFilter): readonly R[];
  toRangeRecord(record: R): api.RangeRecord;
}

/** Hands the next frame to its argument once it is whole. Returns false if there was none. */
export type Stream = (take: (frame: api.WatchFrame) => void) => boolean;

function header(revision: Revision): api.Header {
  return { clusterId: "c", generation: 0, group: 1 as GroupId, revision } as api.Header;
}

export function streamOf<R extends Watched>(
  source: Source<R>,
  filter: WatchFilter,
  prng: Prng,
  everyRevision: boolean = prng.chance(0.5),
): Stream {
  const { history } = source;
  const cursor = new WatchCursor({
    filter,
    history,
    snapshot: () => ({ revision: history.revision, records: source.records(filter) }),
    frameBytesMax: prng.pick([1, 1_200, 3_000, 100_000]),
    resumeAfter: undefined,
    failIfCompacted: false,
    everyRevision,
  });
  const assembler = new FrameAssembler(new Map(), true);
  const feed = { header, toRangeRecord: (record: R) => source.toRangeRecord(record) };
  return (take) => {
    const next = cursor.passOthers() ? undefined : cursor.next();
    if (next === undefined || next.kind === "compacted") return false;
    const assembled = assembler.push(toWatchFrame(feed, 0, next));
    if (assembled.kind === "violation") throw new Error(assembled.what);
    if (assembled.kind === "frame") take(assembled.frame);
    return true;
  };
}

export function listing(state: ShardState, filter: WatchFilter): api.RangeRecord[] {
  return matchingRecords(filter, state.keyspaces.entries()).map((one) => toRangeRecord(state, one));
}

/**
 * By range id. `overlapMs` counts down without an entry, and an owner's watch is not told of its
 * own Accept.
 */
function comparable(records: Iterable<api.RangeRecord>, filter: WatchFilter): unknown {
  const accepted =
    filter.ownerIncarnation === undefined ? {} : { acceptedEpoch: 0, mustHoldEpoch: 0 };
  return Object.fromEntries(
    [...records].map((one) => [one.descriptor.rangeId, { ...one, ...accepted, overlapMs: 0 }]),
  );
}

/** `cadastre watch`, and programs that keep a RangeTable. */
export function tableWatcher(state: ShardState, filter: WatchFilter, stream: Stream): Watcher {
  const { keyspaceId, ...input } = filter;
  const keyspace = state.keyspaces.get(keyspaceId ?? 0)?.terms.name;
  const table = new RangeTable({ ...input, keyspace });
  return {
    name: `a table of ${JSON.stringify(filter)}`,
    step: () => stream((frame) => table.apply(frame)),
    known: () => comparable(table.ranges(), filter),
    listed: () => comparable(listing(state, filter), filter),
  };
}

export function routeCacheWatcher(state: ShardState, filter: WatchFilter, stream: Stream): Watcher {
  const map = new RouteMap(there(state.keyspaces.get(there(filter.keyspaceId))).terms.name);
  const descriptors = (): api.Descriptor[] => listing(state, filter).map((one) => one.descriptor);
  const learn = (frame: api.WatchFrame): void => {
    const records = frame.kind === "snapshot" ? frame.ranges : changedRanges(frame);
    map.learn(
      records.map(({ descriptor }) => descriptor),
      frame.header.revision,
    );
  };
  return {
    name: "a route cache",
    step: () => stream(learn),
    known: () => descriptors().map(({ span }) => map.find(span.startKey)?.descriptor),
    // A cache does not keep the ids of copies.
    listed: () =>
      descriptors().map(({ replicas, ...rest }) => ({
        ...rest,
        replicas: replicas.map(({ inSync, nodeId }) => ({ inSync, nodeId })),
      })),
  };
}

export function routerWatcher(state: ShardState, stream: Stream): Watcher & Source<Mirrored> {
  const ids = new Map(
    state.keyspaces.toValues().map(({ terms }) => [terms.name, terms.keyspaceId]),
  );
  const mirror = new Mirror(header(0 as Revision), ids, HISTORY);
  const told = (): api.RangeRecord[] => mirror.records(EVERYTHING).map((one) => one.told);
  return {
    name: "a router",
    step: () => stream((frame) => void mirror.apply(frame)),
    known: () => comparable(told(), EVERYTHING),
    listed: () => comparable(listing(state, EVERYTHING), EVERYTHING),
    history: mirror.history,
    records: (filter) => mirror.records(filter),
    toRangeRecord: (record) => record.told,
  };
}

export function ownerFilter({ incarnation, nodeId }: Owner): WatchFilter {
  return { ...EVERYTHING, nodeId, ownerIncarnation: incarnation };
}

/**
 * A node's lease keeper, and the node's code, which knows only what the keeper's events have said.
 * The answer to a renewal may overtake the watch.
 */
export function seatWatcher(state: ShardState, owner: Owner, stream: Stream, prng: Prng): Watcher {
  const keeper = new LeaseKeeper(owner, state.group);
  const told = new Map<string, api.Descriptor>();
  const nowMs = 0 as MonotonicMs;
  const feed = (input: TimelessLeaseInput): void => {
    for (const event of keeper.step({ ...input, nowMs })) {
      if (event.kind === "granted" || event.kind === "updated")
        told.set(event.hold.rangeId, event.hold.record.descriptor);
      if (event.kind === "ended") told.delete(event.hold.rangeId);
      if (event.kind !== "reshaped") continue;
      for (const { rangeId } of event.before) told.delete(rangeId);
      for (const { rangeId, record } of event.after) {
        if (told.has(rangeId)) throw new Error(`a split or merge has made ${rangeId} twice`);
        told.set(rangeId, record.descriptor);
      }
    }
  };
  const renew = (): void => {
    const [sent, session] = [keeper.renewal(nowMs), state.sessions.get(owner.nodeId)];
    if (sent === undefined || !sameOwner(session, owner)) return;
    if (sent.asOf < there(session).changesFloor) return;
    const changes = there(session)
      .changes.filter(({ revision }) => revision > sent.asOf)
      .map((change) => ({ ...change, range: toRangeRecord(state, change.range) }));
    feed({
      kind: "renewed",
      sent,
      answer: { header: header(state.revision), durations: [], changes },
    });
  };
  const filter = ownerFilter(owner);
  const view = (records: api.RangeRecord[], descriptors: Iterable<api.Descriptor>): unknown => ({
    held: Object.fromEntries(
      records.map(({ descriptor, handOverRevision, successor, wish }) => [
        descriptor.rangeId,
        { descriptor, handOverRevision, successor, wish },
      ]),
    ),
    told: Object.fromEntries([...descriptors].map((one) => [one.rangeId, one])),
  });
  return {
    name: `the seat of ${owner.nodeId} ${owner.incarnation}`,
    step: () => {
      if (prng.chance(0.3)) renew();
      return stream((frame) => feed({ kind: "frame", frame }));
    },
    known: () =>
      view(
        keeper.holds().map(({ record }) => record),
        told.values(),
      ),
    listed: () => {
      const records = listing(state, filter);
      return view(
        records,
        records.map(({ descriptor }) => descriptor),
      );
    },
  };
}

/** A node on `Heartbeat`, which replaces what it knows of each span that a report lists. */
class HeartbeatNode {
  view: View = { revision: 0 as Revision, edition: 0 as Revision, listing: FIRST_PAGE };
  #ranges: (ListedRange & { readonly keyspaceId: number })[] = [];

  /** Returns whether the listing has more pages. */
  beat(state: ShardState, history: EventHistory, owner: Owner, partBytes: number): boolean {
    const session = there(state.sessions.get(owner.nodeId));
    const source = { state, history, session, partBytes, keyspaces: undefined };
    const { spans, view } = new Reporter({ ...source, asOf: state.revision }).report(this.view);
    this.view = view;
    for (const { keyspaceId, ranges, ...span } of spans) {
      const isKept = (one: Span & { keyspaceId: number }): boolean =>
        one.keyspaceId !== keyspaceId || !spansOverlap(one, span);
      this.#ranges = [
        ...this.#ranges.filter(isKept),
        ...ranges.map((one) => ({ ...one, keyspaceId })),
      ];
    }
    return view.listing !== undefined;
  }

  /** Without the time that is left, which passes by itself. */
  get ranges(): unknown {
    return this.#ranges
      .toSorted((a, b) => a.keyspaceId - b.keyspaceId || compareBytes(a.startKey, b.startKey))
      .map((range) => ({ ...range, startKey: bytesToHex(range.startKey), leftMs: 0 }));
  }
}

export function heartbeatWatcher(
  state: ShardState,
  history: EventHistory,
  owner: Owner,
  prng: Prng,
): Watcher {
  const node = new HeartbeatNode();
  const partBytes = prng.pick([400, 100_000]);
  const isOpen = (): boolean => sameOwner(state.sessions.get(owner.nodeId), owner);
  let pageCount = 0;
  return {
    name: `the heartbeats of ${owner.nodeId} ${owner.incarnation}`,
    step: () => {
      // A range that no renewal has covered yet keeps a listing going, so a few rounds must do.
      const hasMore = isOpen() && node.beat(state, history, owner, partBytes) && ++pageCount < 30;
      if (!hasMore) pageCount = 0;
      return hasMore;
    },
    known: () => (isOpen() ? node.ranges : undefined),
    listed: () => {
      if (!isOpen()) return undefined;
      const fresh = new HeartbeatNode();
      fresh.beat(state, history, owner, Infinity);
      return fresh.ranges;
    },
  };
}
