/**
 * A group's ranges and their recent changes, as one watch of every revision has told them. Pure:
 * whole frames go in, and cursors read from it as they do from a replica.
 */

import { defined } from "../../common/base/assert.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { bytesMap, numberMap, type OrderedMap } from "../../common/base/collections/ordered-map.ts";
import { Recent } from "../../common/base/collections/recent.ts";
import { matchingRecords, type Watched, type WatchFilter } from "../fanout/filter.ts";
import { EventHistory, type HistoryBounds } from "../fanout/history.ts";
import type { RecordChange, ShardEvent } from "../machine/shard/events.ts";
import type { RangeSource } from "../server/features/directory/range-pages.ts";
import { ROUTES_KEPT } from "../server/calls/records.ts";
import { AddressLog } from "../server/groups/address-log.ts";
import type {
  Header,
  RangeChange,
  RangeRecord,
  Route,
  WatchFrame,
  HandedOn,
} from "../../common/wire/api.ts";
import type { HandedSpan } from "../server/features/watch/feed.ts";

export interface Mirrored extends Watched {
  readonly told: RangeRecord;
}

type Ranges = OrderedMap<Bytes, { readonly record: Mirrored }>;

const NO_ADDRESSES: readonly string[] = [];

export class Mirror {
  readonly history: EventHistory<Mirrored>;
  readonly addresses: AddressLog = new AddressLog();
  /** Of the last frame. */
  header: Header;
  handedOn: readonly HandedSpan[] = [];
  /** Set if it was made from its parent's mirror. */
  origin: HandedSpan | undefined;
  readonly #bounds: HistoryBounds;
  readonly #listedIds: ReadonlyMap<string, number>;
  /** A keyspace keeps its id here until its ranges are gone, even if the list is ahead of that. */
  readonly #keyspaceIds = new Map<string, number>();
  /** For keyspaces that were deleted before they were ever listed. Far above any real id. */
  #lastSpareId = 2 ** 48;
  readonly #keyspaces = numberMap<number, { readonly ranges: Ranges }>();
  readonly #routes = new Recent<Mirrored, Route>(ROUTES_KEPT);

  /**
   * With the header of the snapshot that is applied next. Whoever applies a frame with a new
   * keyspace refreshes `keyspaceIds` first: tokens are bound to these numbers.
   */
  constructor(header: Header, keyspaceIds: ReadonlyMap<string, number>, bounds: HistoryBounds) {
    this.history = new EventHistory({ start: header.revision, ...bounds });
    this.header = header;
    this.#bounds = bounds;
    this.#listedIds = keyspaceIds;
  }

  /** Returns the mirrors of the new shards that have taken spans since the last frame. */
  apply(frame: WatchFrame): readonly Mirror[] {
    const notices = [...(frame.handedOn ?? [])];
    const children: Mirror[] = [];
    const handOnBefore = (revision: number): void => {
      const due = notices.splice(0, notices.filter((one) => one.revision < revision).length);
      for (const notice of due) children.push(this.#handOn(notice));
    };
    const { history } = this;
    const isNewer = frame.header.revision > history.revision;
    this.header = frame.header;
    for (const told of frame.addresses ?? []) this.addresses.put(told);
    switch (frame.kind) {
      case "snapshot":
        this.#keyspaces.clear();
        this.#keyspaceIds.clear();
        for (const range of frame.ranges) this.#put(range);
        if (isNewer) history.reset(frame.header.revision);
        this.handedOn = notices.map((notice) => this.#withId(notice));
        return [];
      case "changes":
        for (const { changes, revision } of frame.revisions) {
          handOnBefore(revision);
          history.add(revision, this.#carryOut(changes));
          this.#dropEmptied(changes);
        }
        break;
      case "progress":
        if (isNewer) history.add(frame.header.revision, []);
    }
    handOnBefore(Infinity);
    return children;
  }

  /** The new shard's mirror starts where the span left, so that watches lose no change. */
  #handOn(notice: HandedOn): Mirror {
    const { group, revision } = notice;
    const handed = this.#withId(notice);
    this.handedOn = [...this.handedOn, handed];
    const child = new Mirror({ ...this.header, group, revision }, this.#listedIds, this.#bounds);
    child.origin = handed;
    child.#keyspaceIds.set(notice.keyspace, handed.keyspaceId);
    for (const { told } of this.records({ ...handed, nodeId: undefined })) {
      this.#remove(told);
      child.#put({ ...told, descriptor: { ...told.descriptor, group } });
      const node = this.addresses.get(told.descriptor.owner?.nodeId ?? "");
      if (node !== undefined) child.addresses.put({ ...node, revision });
    }
    return child;
  }

  #withId(notice: HandedOn): HandedSpan {
    return { ...notice, keyspaceId: this.#keyspaceIds.get(notice.keyspace) ?? ++this.#lastSpareId };
  }

  records(filter: WatchFilter): readonly Mirrored[] {
    return matchingRecords(filter, this.#keyspaces.entries());
  }

  has(keyspaceId: number): boolean {
    return this.#keyspaces.has(keyspaceId);
  }

  /** undefined: it was not told of. Not to be kept over an await: a snapshot replaces it. */
  keyspace(name: string): RangeSource<Mirrored> | undefined {
    const keyspaceId = this.#keyspaceIds.get(name);
    if (keyspaceId === undefined) return undefined;
    const ranges = this.#keyspaces.get(keyspaceId)?.ranges;
    const startKey = ranges?.first()?.[0];
    if (ranges === undefined || startKey === undefined) return undefined;
    const span = { startKey, endKey: ranges.last()?.[1].record.endKey };
    const handedOn = this.handedOn.filter((one) => one.keyspaceId === keyspaceId);
    return { keyspaceId, ranges, held: { span, handedOn }, history: this.history };
  }

  /** The same object while nothing of it changes, so that its bytes are made once. */
  routeTo(record: Mirrored): Route {
    const { descriptor, intendedNodeId, intendedReplicas } = record.told;
    const { owner } = descriptor;
    const node = owner && this.addresses.get(owner.nodeId);
    const isOwners = node !== undefined && node.owner.incarnation === owner?.incarnation;
    const addresses = isOwners ? node.addresses : NO_ADDRESSES;
    const kept = this.#routes.get(record);
    if (kept?.addresses === addresses) return kept;
    const route = { descriptor, addresses, intendedNodeId, intendedReplicas };
    this.#routes.set(record, route);
    return route;
  }

  /** Answers the events that the changes came from: one for each run of a cause in a keyspace. */
  #carryOut(changes: readonly RangeChange[]): readonly ShardEvent<Mirrored>[] {
    const events: (ShardEvent<Mirrored> & { changes: RecordChange<Mirrored>[] })[] = [];
    for (const change of changes) {
      const before = change.before && this.#remove(change.before);
      const after = change.after && this.#put(change.after);
      const { keyspaceId } = defined(after ?? before, "a change has a record");
      const last = events.at(-1);
      if (last?.cause === change.cause && last.keyspaceId === keyspaceId) {
        last.changes.push({ before, after });
      } else {
        events.push({ cause: change.cause, keyspaceId, changes: [{ before, after }] });
      }
    }
    return events;
  }

  /** Ranges tile a keyspace, so one without any was deleted. */
  #dropEmptied(changes: readonly RangeChange[]): void {
    const name = changes.findLast(({ after }) => after === undefined)?.before?.descriptor.keyspace;
    const keyspaceId = name === undefined ? undefined : this.#keyspaceIds.get(name);
    if (name === undefined || keyspaceId === undefined) return;
    if (this.#keyspaces.get(keyspaceId)?.ranges.size !== 0) return;
    this.#keyspaces.delete(keyspaceId);
    this.#keyspaceIds.delete(name);
  }

  #put(told: RangeRecord): Mirrored {
    const record = this.#toMirrored(told);
    this.#rangesOf(record).set(record.startKey, { record });
    return record;
  }

  #remove(told: RangeRecord): Mirrored {
    const record = this.#toMirrored(told);
    const ranges = this.#rangesOf(record);
    // The same entry may have put another range in its place already.
    const isThere = ranges.get(record.startKey)?.record.rangeId === record.rangeId;
    if (isThere) ranges.delete(record.startKey);
    return record;
  }

  #rangesOf({ keyspaceId }: Mirrored): Ranges {
    const known = this.#keyspaces.get(keyspaceId);
    if (known !== undefined) return known.ranges;
    const ranges: Ranges = bytesMap();
    this.#keyspaces.set(keyspaceId, { ranges });
    return ranges;
  }

  #toMirrored(told: RangeRecord): Mirrored {
    const { descriptor, intendedNodeId, intendedReplicas, successor } = told;
    const { keyspace, owner, rangeId, replicas, span } = descriptor;
    const keyspaceId =
      this.#keyspaceIds.get(keyspace) ?? this.#listedIds.get(keyspace) ?? ++this.#lastSpareId;
    this.#keyspaceIds.set(keyspace, keyspaceId);
    return {
      rangeId,
      keyspaceId,
      ...span,
      owner,
      successor,
      intendedNodeId,
      replicas,
      intendedReplicas,
      told,
    };
  }
}
