/**
 * Keyspaces and their ranges in a snapshot. What can be derived is not stored: a range's end is the
 * next one's start, and the indexes, reminders and counters are rebuilt from the ranges. A record
 * that no state can have is rejected with the invariant that it breaks (SPEC.md).
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Epoch, Revision } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import {
  GROWTH_VERSION,
  MOVES_VERSION,
  PLACEMENT_VERSION,
} from "../../../../common/base/cluster-version.ts";
import {
  bool,
  byteString,
  type Codec,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { type Span, spansEqual, WHOLE_SPAN } from "../../../../common/base/span.ts";
import { lastOf, type Loader, type Table, table } from "../../common/snapshot/table.ts";
import { RangeIndexer } from "../ranges/indexer.ts";
import { isClosed } from "../ranges/ranges.ts";
import { recordFieldsCodec } from "../ranges/record-codec.ts";
import { opened } from "../ranges/store/range-rows.ts";
import { splitId } from "../ranges/store/row-keys.ts";
import type { RecordFields } from "../ranges/store/statuses.ts";
import { BASE_KEYSPACE_ID, type Keyspace, type ShardState } from "../state.ts";
import {
  epochCodec,
  type Holder,
  holderCodec,
  keyspaceTermsCodec,
  type RangeStatus,
  revisionCodec,
  sameOwner,
} from "../types.ts";
import { HolderNumbers } from "./holder-numbers.ts";
import {
  ColumnReader,
  ColumnWriter,
  type RangeColumns,
  rangeColumnsCodec,
} from "./range-columns.ts";

/** Without its holder, which has records of its own. */
interface StoredRange extends Pick<RangeStatus, "ownDeadlineMs" | "ownCapMs"> {
  readonly rangeId: string;
  readonly startKey: Bytes;
  readonly status: RecordFields;
  readonly detachedOrder: number;
}

const rangeCodec: Codec<StoredRange> = struct<StoredRange>({
  rangeId: text,
  startKey: byteString,
  status: recordFieldsCodec,
  ownDeadlineMs: uint,
  ownCapMs: uint,
  detachedOrder: uint,
});

type StoredKeyspace =
  | ({ readonly kind: "keyspace" } & Pick<Keyspace, "terms" | "everGranted" | "importedBy">)
  /** Follows a keyspace whose terms were changed. */
  | ({ readonly kind: "update" } & Pick<Keyspace, "updatedRevision">)
  /** Follows a keyspace, unless both fields have their defaults. */
  | ({ readonly kind: "lifecycle" } & Pick<Keyspace, "isClosed" | "epochFloor">)
  /** Follows a keyspace of which the shard has only a part. */
  | ({ readonly kind: "span" } & Span)
  /**
   * Of the ranges from here to the next such record. Holders are numbered from 1 and spelt out at
   * their first use; 0 is none.
   */
  | { readonly kind: "holder"; readonly number: number; readonly first: Holder | undefined }
  | ({ readonly kind: "range" } & StoredRange)
  /** In place of the two above, from cluster version 5. */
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
    holder: {
      tag: 43,
      version: PLACEMENT_VERSION,
      after: ["keyspace", "update", "lifecycle", "span", "range"],
      fields: struct({ number: uint, first: optional(holderCodec) }),
    },
    range: {
      tag: 7,
      after: ["keyspace", "update", "lifecycle", "span", "holder", "range"],
      fields: rangeCodec,
    },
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
  const hasColumns = state.version >= GROWTH_VERSION;
  function* records(): Generator<StoredKeyspace> {
    const holders = new HolderNumbers();
    let holderNumber = 0;
    for (const keyspace of keyspaces) {
      const { terms, everGranted, importedBy, updatedRevision, isClosed, epochFloor } = keyspace;
      yield { kind: "keyspace", terms, everGranted, importedBy };
      if (updatedRevision !== 0) yield { kind: "update", updatedRevision };
      if (isClosed || epochFloor !== 0) yield { kind: "lifecycle", isClosed, epochFloor };
      if (!spansEqual(keyspace.span, WHOLE_SPAN)) yield { kind: "span", ...keyspace.span };
      if (hasColumns) {
        const writer = new ColumnWriter(keyspace.ranges, keyspace.orders, holders);
        while (!writer.isDone) yield { kind: "columns", ...writer.nextBlock() };
        continue;
      }
      const { listed, statuses } = keyspace.ranges;
      for (let at = 0; at < statuses.length; at++) {
        const [row, status] = [listed.rows[at] as number, statuses[at] as RangeStatus];
        const number = holders.of(status.holder);
        if (number !== holderNumber) yield { kind: "holder", number, first: holders.takeNew()[0] };
        holderNumber = number;
        const [rangeId, startKey] = [listed.keys.id(row), listed.keys.key(row)];
        yield {
          kind: "range",
          rangeId,
          startKey,
          status,
          ownDeadlineMs: status.ownDeadlineMs,
          ownCapMs: status.ownCapMs,
          detachedOrder: keyspace.orders[row] as number,
        };
      }
    }
  }
  return records();
}

class KeyspaceLoader implements Loader<StoredKeyspace> {
  readonly #state: ShardState;
  /** Whose ranges are being loaded. */
  #keyspace: Keyspace | undefined;
  #indexer: RangeIndexer | undefined;
  #columns: ColumnReader | undefined;
  /** By their numbers, and that of the ranges that come next. */
  readonly #holders: (Holder | undefined)[] = [undefined];
  #holder: Holder | undefined;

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
        if (stored.first !== undefined) this.#holders.push(stored.first);
        this.#holder = this.#holders[stored.number];
        return stored.number < this.#holders.length ? undefined : "a holder is unknown";
      case "range":
        return this.#addRange(stored);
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
    const indexer = (this.#indexer = new RangeIndexer(this.#state, keyspace));
    this.#columns = new ColumnReader({
      ranges,
      pool: this.#state.rangesById.caches.statuses,
      holders: this.#holders,
      judge: (status) => this.#judge(status, keyspace),
      index: (row) => indexer.add(row),
    });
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

  #addRange(stored: StoredRange): string | undefined {
    const { rangesById } = this.#state;
    const keyspace = defined(this.#keyspace, "a range follows its keyspace");
    if (!keyspace.ranges.isNextKey(stored.startKey)) return "MS1: ranges are in order";
    const { ownDeadlineMs, ownCapMs } = stored;
    const status = rangesById.caches.statuses.of(stored.status, {
      ownDeadlineMs,
      ownCapMs,
      holder: this.#holder,
    });
    const wrong = this.#judge(status, keyspace);
    if (wrong !== undefined) return wrong;
    const id = splitId(stored.rangeId);
    const slot = id && keyspace.ranges.push(id, stored.startKey, status, stored.detachedOrder);
    if (slot === undefined) return "MS2: range ids are not repeated";
    return this.#indexer?.add(opened(slot).row);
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
