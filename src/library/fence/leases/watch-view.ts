/**
 * What the watch by node id has shown of one group: the ranges of this incarnation, and where
 * ranges went that it had before. A frame may name 500,000 ranges, so it is read by a generator
 * that yields after each one. `asOf` advances only when the whole frame has been read.
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import { spanContains, spansOverlap } from "../../../common/base/span.ts";
import type {
  HandedOn,
  Owner,
  RangeChange,
  RangeRecord,
  WatchFrame,
} from "../../../common/wire/api.ts";
import type { HoldTable, ShownRange } from "./hold-table.ts";

/** Enough to send clients on; the directory knows all of them. */
const DEPARTED_MAX = 1_024;

type GoneCause = "released" | "expired" | "successor";

/** Told of the changes of each revision, in this order. */
export interface ViewListener {
  /** The ranges of ours that a split or a merge may have made. */
  onReshaped(records: readonly RangeRecord[]): void;
  onOurs(record: RangeRecord, asOf: Revision): void;
  onGone(rangeId: string, cause: GoneCause): void;
}

export class WatchView {
  readonly #owner: Owner;
  readonly #listener: ViewListener;
  /** Stores the ranges of this incarnation. */
  readonly #table: HoldTable;
  readonly #departed = new Map<string, RangeRecord>();
  /** The spans that shard splits have taken, by their new group. The view leaves them out. */
  readonly #handedOn = new Map<GroupId, HandedOn>();
  /** The view is complete up to here; undefined: no snapshot yet. */
  asOf: Revision | undefined;
  /** The same once the present frame has been read. */
  readingTo: Revision = 0 as Revision;

  constructor(owner: Owner, table: HoldTable, listener: ViewListener) {
    this.#table = table;
    this.#owner = owner;
    this.#listener = listener;
  }

  get(rangeId: string): ShownRange | undefined {
    return this.#table.shown(rangeId);
  }

  findDeparted(keyspace: string, key: Uint8Array): RangeRecord | undefined {
    for (const record of this.#departed.values()) {
      const { descriptor } = record;
      if (descriptor.keyspace === keyspace && spanContains(descriptor.span, key)) return record;
    }
    return undefined;
  }

  #isOurs({ descriptor }: RangeRecord): boolean {
    const { incarnation, nodeId } = this.#owner;
    const { owner } = descriptor;
    return (
      owner?.nodeId === nodeId && owner.incarnation === incarnation && !this.#isHandedOn(descriptor)
    );
  }

  #isHandedOn({ descriptorRevision, keyspace, span }: ShownRange): boolean {
    for (const gone of this.#handedOn.values()) {
      if (
        gone.keyspace === keyspace &&
        spansOverlap(gone.span, span) &&
        descriptorRevision <= gone.revision
      )
        return true;
    }
    return false;
  }

  /** A frame that is older than the view changes nothing. */
  *read(frame: WatchFrame): Generator<void> {
    yield* this.#forgetHandedOn(frame.handedOn ?? []);
    const { asOf } = this;
    const last = frame.kind === "changes" ? frame.revisions.at(-1) : frame.header;
    if (last === undefined) return;
    if (asOf === undefined ? frame.kind !== "snapshot" : last.revision < asOf) return;
    this.readingTo = last.revision;
    if (frame.kind === "snapshot") yield* this.#readSnapshot(frame.ranges, last.revision);
    for (const { changes, revision } of frame.kind === "changes" ? frame.revisions : []) {
      if (revision > (asOf ?? 0)) yield* this.#readRevision(changes, revision);
    }
    this.asOf = last.revision;
  }

  *#forgetHandedOn(spans: readonly HandedOn[]): Generator<void> {
    if (spans.every(({ group }) => this.#handedOn.has(group))) return;
    for (const span of spans) this.#handedOn.set(span.group, span);
    for (const rangeId of this.#table.heldOrShown()) {
      const shown = this.get(rangeId);
      if (shown !== undefined && this.#isHandedOn(shown)) this.#remove(rangeId, "expired");
      yield;
    }
  }

  *#readSnapshot(ranges: readonly RangeRecord[], revision: Revision): Generator<void> {
    const ours = new Map<string, RangeRecord>();
    const reshaped: RangeRecord[] = [];
    for (const record of ranges) {
      if (this.#isOurs(record)) ours.set(record.descriptor.rangeId, record);
      if (this.#mayBeReshaped(record)) reshaped.push(record);
      yield;
    }
    this.#listener.onReshaped(reshaped);
    for (const record of ours.values()) yield this.#add(record, revision);
    // A snapshot also ends the parts of a split that only a renewal has told of.
    for (const rangeId of this.#table.heldOrShown()) {
      if (!ours.has(rangeId)) this.#remove(rangeId, "expired");
      yield;
    }
  }

  /** An end and the grant that follows it in the same revision are one change. */
  *#readRevision(changes: readonly RangeChange[], revision: Revision): Generator<void> {
    const byRange = new Map<string, RangeChange>();
    const reshaped = new Map<string, RangeRecord>();
    for (const change of changes) {
      const { after, before } = change;
      const rangeId = (after ?? before)?.descriptor.rangeId;
      if (rangeId === undefined) continue;
      const first = byRange.get(rangeId);
      byRange.set(rangeId, first === undefined ? change : { ...first, after });
      if (after !== undefined && this.#mayBeReshaped(after)) reshaped.set(rangeId, after);
      else reshaped.delete(rangeId);
      yield;
    }
    this.#listener.onReshaped([...reshaped.values()]);
    for (const [rangeId, change] of byRange) yield this.#change(rangeId, change, revision);
  }

  #mayBeReshaped(record: RangeRecord): boolean {
    const { descriptorRevision, epoch, rangeId } = record.descriptor;
    const known = this.get(rangeId)?.descriptorRevision ?? 0;
    return descriptorRevision > Math.max(epoch, known) && this.#isOurs(record);
  }

  #change(rangeId: string, { after, before, cause }: RangeChange, asOf: Revision): void {
    if (after !== undefined && this.#isOurs(after)) {
      this.#departed.delete(rangeId);
      return this.#add(after, asOf);
    }
    const wasOurs = this.get(rangeId) !== undefined;
    if (after !== undefined && (wasOurs || this.#departed.has(rangeId))) this.#depart(after);
    if (!wasOurs) return;
    const isTaken = before?.successor !== undefined || after?.descriptor.owner !== undefined;
    const taken = isTaken ? "successor" : "expired";
    this.#remove(rangeId, cause === "released" ? cause : taken);
  }

  #add(record: RangeRecord, asOf: Revision): void {
    this.#table.show(record.descriptor.rangeId, record.descriptor);
    this.#listener.onOurs(record, asOf);
  }

  #remove(rangeId: string, cause: GoneCause): void {
    this.#table.show(rangeId, undefined);
    this.#listener.onGone(rangeId, cause);
  }

  #depart(record: RangeRecord): void {
    const { rangeId } = record.descriptor;
    this.#departed.delete(rangeId);
    this.#departed.set(rangeId, record);
    if (this.#departed.size <= DEPARTED_MAX) return;
    const [oldest] = this.#departed.keys();
    if (oldest !== undefined) this.#departed.delete(oldest);
  }
}
