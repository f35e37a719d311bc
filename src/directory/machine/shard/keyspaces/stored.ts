/**
 * Keyspaces and their ranges in a snapshot. What can be derived is not stored: a range's end is the
 * next one's start, and the indexes, reminders and counters are rebuilt from the ranges. A record
 * that no state can have is rejected with the invariant that it breaks (SPEC.md).
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Epoch, Revision } from "../../../../common/base/brands.ts";
import { bool, byteString, optional, struct, text } from "../../../../common/base/codec.ts";
import { type Span, spansEqual, WHOLE_SPAN } from "../../../../common/base/span.ts";
import { lastOf, type Loader, type Table, table } from "../../common/snapshot/table.ts";
import { RangeIndexer } from "../ranges/indexer.ts";
import { isClosed } from "../ranges/ranges.ts";
import { BASE_KEYSPACE_ID, type Keyspace, type ShardState } from "../state.ts";
import {
  epochCodec,
  type Holder,
  keyspaceTermsCodec,
  type RangeStatus,
  revisionCodec,
  sameOwner,
} from "../types.ts";
import { HolderNumbers } from "./holder-numbers.ts";
import {
  type ColumnReaderOptions,
  ColumnReader,
  ColumnWriter,
  type RangeColumns,
  rangeColumnsCodec,
} from "./range-columns.ts";
import {
  PastRangeReader,
  pastRangeWriter,
  RANGE_RECORDS,
  type RangeRecordOfPast,
} from "../../past/range-records.ts";
import { GROWTH_VERSION, MOVES_VERSION, PLACEMENT_VERSION } from "../../common/versions.ts";

type StoredKeyspace =
  | ({ readonly kind: "keyspace" } & Pick<Keyspace, "terms" | "everGranted" | "importedBy">)
  /** Follows a keyspace whose terms were changed. */
  | ({ readonly kind: "update" } & Pick<Keyspace, "updatedRevision">)
  /** Follows a keyspace, unless both fields have their defaults. */
  | ({ readonly kind: "lifecycle" } & Pick<Keyspace, "isClosed" | "epochFloor">)
  /** Follows a keyspace of which the shard has only a part. */
  | ({ readonly kind: "span" } & Span)
  | RangeRecordOfPast
  | ({ readonly kind: "columns" } & RangeColumns);

export const KEYSPACES_TABLE: Table<ShardState> = table<ShardState, StoredKeyspace>({
  position: 7,
  records: {
    keyspace: {
      tag: 6,
      after: ["start", "range", "columns"],
      fields: struct({ terms: keyspaceTermsCodec, everGranted: bool, importedBy: optional(text) }),
    },
    update: { tag: 16, after: ["keyspace"], fields: struct({ updatedRevision: revisionCodec }) },
    lifecycle: {
      tag: 42,
      version: PLACEMENT_VERSION,
      after: ["keyspace", "update"],
      fields: struct({ isClosed: bool, epochFloor: epochCodec }),
    },
    span: {
      tag: 100,
      version: MOVES_VERSION,
      after: ["keyspace", "update", "lifecycle"],
      fields: struct({ startKey: byteString, endKey: optional(byteString) }),
    },
    ...RANGE_RECORDS,
    columns: {
      tag: 220,
      version: GROWTH_VERSION,
      after: ["keyspace", "update", "lifecycle", "span", "columns"],
      fields: rangeColumnsCodec,
    },
  },
  last: ["start", "range", "columns"],
  cut: cutKeyspaces,
  load: (state) => new KeyspaceLoader(state),
});

/** Copies 24 bytes for each range, in some tens of ms for a million. */
function cutKeyspaces(state: ShardState): Iterable<StoredKeyspace> {
  const keyspaces = state.keyspaces.toValues().map((one) => {
    const { orders, statuses } = one.ranges.rows;
    return {
      ...one,
      span: one.ranges.span,
      ranges: one.ranges.freeze(),
      orders: orders.slice(0, statuses.length),
    };
  });
  const holders = new HolderNumbers();
  const past = pastRangeWriter(state, holders);
  function* records(): Generator<StoredKeyspace> {
    for (const keyspace of keyspaces) {
      const { terms, everGranted, importedBy, updatedRevision, isClosed, epochFloor } = keyspace;
      yield { kind: "keyspace", terms, everGranted, importedBy };
      if (updatedRevision !== 0) yield { kind: "update", updatedRevision };
      if (isClosed || epochFloor !== 0) yield { kind: "lifecycle", isClosed, epochFloor };
      if (!spansEqual(keyspace.span, WHOLE_SPAN)) yield { kind: "span", ...keyspace.span };
      if (past !== undefined) {
        yield* past(keyspace.ranges, keyspace.orders);
        continue;
      }
      const writer = new ColumnWriter(keyspace.ranges, keyspace.orders, holders);
      while (!writer.isDone) yield { kind: "columns", ...writer.nextBlock() };
    }
  }
  return records();
}

class KeyspaceLoader implements Loader<StoredKeyspace> {
  readonly #state: ShardState;
  /** Whose ranges are being loaded. */
  #keyspace: Keyspace | undefined;
  #columns: ColumnReader | undefined;
  #target: ColumnReaderOptions | undefined;
  /** By their numbers. */
  readonly #holders: (Holder | undefined)[] = [undefined];
  readonly #past = new PastRangeReader();

  constructor(state: ShardState) {
    this.#state = state;
  }

  take(stored: StoredKeyspace): string | undefined {
    const { keyspaces } = this.#state;
    switch (stored.kind) {
      case "keyspace":
        return this.#publish() ?? this.#addKeyspace(stored);
      case "update":
        lastOf(keyspaces).updatedRevision = stored.updatedRevision;
        return stored.updatedRevision === 0 ? "an update has a revision" : undefined;
      case "lifecycle":
        Object.assign(lastOf(keyspaces), {
          isClosed: stored.isClosed,
          epochFloor: stored.epochFloor,
        });
        return undefined;
      case "span":
        lastOf(keyspaces).ranges.span = { startKey: stored.startKey, endKey: stored.endKey };
        return undefined;
      case "holder":
      case "range":
        return this.#past.load(defined(this.#target, "ranges follow their keyspace"), stored);
      case "columns":
        return defined(this.#columns, "ranges follow their keyspace").load(stored);
    }
  }

  end(): string | undefined {
    const { sessions, keyspaces } = this.#state;
    for (const { standings } of sessions.values()) {
      for (const keyspaceId of standings.keys()) {
        const isKnown = keyspaceId === BASE_KEYSPACE_ID || keyspaces.has(keyspaceId);
        if (!isKnown) return "a standing's keyspace is missing";
      }
    }
    return this.#publish();
  }

  #addKeyspace({
    terms,
    everGranted,
    importedBy,
  }: Extract<StoredKeyspace, { kind: "keyspace" }>): string | undefined {
    const { keyspaces } = this.#state;
    const { keyspaceId } = terms;
    if (keyspaceId <= (keyspaces.last()?.[0] ?? 0)) return "keyspaces: order";
    const ranges = this.#state.rangesById.newMap(keyspaceId);
    const updatedRevision = 0 as Revision;
    const counted = { unownedCount: 0, importedBy, isClosed: false, epochFloor: 0 as Epoch };
    const keyspace = (this.#keyspace = { terms, updatedRevision, ranges, everGranted, ...counted });
    keyspaces.set(keyspaceId, keyspace);
    const indexer = new RangeIndexer(this.#state, keyspace);
    this.#target = {
      ranges,
      pool: this.#state.rangesById.caches.statuses,
      holders: this.#holders,
      judge: (status) => this.#judge(status, keyspace),
      index: (row) => indexer.add(row),
    };
    this.#columns = new ColumnReader(this.#target);
    return undefined;
  }

  #publish(): string | undefined {
    const { rangesById } = this.#state;
    if (this.#keyspace === undefined) return undefined;
    if (rangesById.collides(this.#keyspace.ranges)) return "MS2: range ids are not repeated";
    this.#keyspace.ranges.closeSpan();
    rangesById.publish(this.#keyspace.ranges);
    return undefined;
  }

  #judge(record: RangeStatus, keyspace: Keyspace): string | undefined {
    const { epoch, acceptedEpoch, descriptorRevision, owner, successor, intendedNodeId } = record;
    if (acceptedEpoch > epoch) return "MS3: only an epoch that was granted is accepted";
    if (epoch > descriptorRevision) return "MS3: a grant changes the descriptor";
    if (descriptorRevision > this.#state.revision) return "MS3: revisions are of the past";
    if (epoch > 0 && !keyspace.everGranted) return "MS7: a grant is remembered";
    if (owner === undefined && successor !== undefined) return "MS8: unowned, with a successor";
    if (owner !== undefined && sameOwner(owner, successor)) return "MS8: nobody succeeds itself";
    const isAsked = record.handOverRevision !== 0;
    const mayBeAsked = successor !== undefined && record.handOverRevision > epoch;
    if (isAsked && !mayBeAsked) return "MS22: nobody is asked to hand over";
    if (record.handOverRevision > this.#state.revision) return "MS22: of the future";
    if (intendedNodeId === undefined) return undefined;
    if (owner !== undefined) return "MS9: an intended range is unowned";
    if (this.#state.sliceSize !== undefined) return undefined;
    const session = this.#state.sessions.get(intendedNodeId);
    const isAbsent = session === undefined || session.supersededUntilMs > 0;
    const isHere = !isAbsent && !isClosed(this.#state, session);
    return isHere ? "MS9: an intended owner is not here" : undefined;
  }
}
