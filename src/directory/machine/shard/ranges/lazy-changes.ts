/**
 * Changes whose records are made only if somebody reads them. Most changes are never read on a
 * follower, and the watch history holds 200,000 of them. As records they would take about 700 bytes
 * each, and copying those between generations was the largest cost of a grant.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Revision } from "../../../../common/base/brands.ts";
import type { Span } from "../../../../common/base/span.ts";
import type { Parties, RecordChange, RecordChanges, VisitBefore } from "../events.ts";
import {
  bytesBesideKeys,
  type HoldChange,
  type RangeRecord,
  type RangeSlot,
  type RangeStatus,
} from "../types.ts";
import { identityOf, keyBytesOf, ListChanges, rowOverlaps } from "./store/range-list.ts";
import { opened } from "./store/range-rows.ts";
import type { RowKeys, SplitId } from "./store/row-keys.ts";
import { type RangeIdentity, recordOf } from "./store/statuses.ts";

/** A change of a range's status. It must be emitted before the range's bounds change. */
export class StatusChange implements RecordChange {
  readonly slot: RangeSlot;
  readonly from: RangeStatus;
  readonly to: RangeStatus;

  /** From a status to the slot's present one. */
  constructor(slot: RangeSlot, from: RangeStatus) {
    this.slot = slot;
    this.from = from;
    this.to = slot.status;
  }

  get before(): RangeRecord {
    return recordOf(this.slot.record, this.from);
  }

  get after(): RangeRecord {
    const { record, status } = this.slot;
    return status === this.to ? record : recordOf(record, this.to);
  }
}

/** The changes of one keyspace as an event keeps them. */
export function packChanges(changes: readonly RecordChange[]): RecordChanges {
  if (!changes.every((change) => change instanceof StatusChange)) {
    return changes.map(({ before, after }) => ({ before, after }));
  }
  const first = defined(changes[0], "there are changes");
  if (changes.length === 1) return new OneChange(first);
  const listed = opened(first.slot).rows.listed(
    new Int32Array(changes.map(({ slot }) => opened(slot).row)),
  );
  return new ListChanges(listed, {
    before: changes.map(({ from }) => from),
    after: changes.map(({ to }) => to),
  });
}

/** A range's id and bounds as they are now. */
class FrozenRange {
  readonly #keys: RowKeys;
  readonly #keyspaceId: number;
  readonly #row: number;
  readonly #end: number;

  constructor(slot: RangeSlot) {
    const { row, rows } = opened(slot);
    this.#keys = rows.keys;
    this.#keyspaceId = rows.keyspaceId;
    this.#row = row;
    this.#end = rows.ends[row] as number;
  }

  protected identity(): RangeIdentity {
    return identityOf(this.#keys, this.#keyspaceId, this.#row, this.#end);
  }

  protected keyBytes(): number {
    return keyBytesOf(this.#keys, this.#row, this.#end);
  }

  protected id(): SplitId {
    return this.#keys.splitId(this.#row);
  }

  protected overlaps(span: Span): boolean {
    return rowOverlaps(this.#keys, this.#row, this.#end, span);
  }
}

class OneChange extends FrozenRange implements RecordChanges {
  readonly #from: RangeStatus;
  readonly #to: RangeStatus;

  constructor({ slot, from, to }: StatusChange) {
    super(slot);
    this.#from = from;
    this.#to = to;
  }

  get length(): number {
    return 1;
  }

  get statusesBefore(): readonly RangeStatus[] {
    return [this.#from];
  }

  *[Symbol.iterator](): Generator<RecordChange> {
    const range = this.identity();
    yield { before: recordOf(range, this.#from), after: recordOf(range, this.#to) };
  }

  eachBefore(visit: VisitBefore): void {
    visit(this.id(), this.#from);
  }

  ownerIds(): Iterable<string> {
    return [this.#from.owner, this.#to.owner].flatMap((owner) => owner?.nodeId ?? []);
  }

  select(span: Span, isWanted: (parties: Parties) => boolean): Iterable<RecordChange> {
    return (isWanted(this.#from) || isWanted(this.#to)) && this.overlaps(span) ? this : [];
  }
}

/** A range as it is now. Its record is made anew at each reading, so that it dies young. */
export class FrozenRecord extends FrozenRange {
  readonly #status: RangeStatus;

  constructor(slot: RangeSlot) {
    super(slot);
    this.#status = slot.status;
  }

  get range(): RangeRecord {
    return recordOf(this.identity(), this.#status);
  }

  get recordBytes(): number {
    return this.keyBytes() + bytesBesideKeys(this.#status);
  }
}

/** The note for a session that it was granted a range. */
export class GrantedHold extends FrozenRecord implements HoldChange {
  readonly kind = "granted";
  readonly revision: Revision;

  constructor(slot: RangeSlot, revision: Revision) {
    super(slot);
    this.revision = revision;
  }
}
