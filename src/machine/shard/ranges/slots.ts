/**
 * The only place where a range's slot changes. Everybody else sees slots read-only, so that no
 * change can go past the cuts that need to know what it was.
 *
 * Leases that run out together cost a mark each: the record without its owner is worked out for
 * whoever reads it (decision 0029). Cuts need not be told, because the mark has its revision.
 */

import { assert } from "../../../base/assert.ts";
import type { Revision } from "../../../base/brands.ts";
import { PreImages } from "../../common/snapshot/pre-images.ts";
import type { Holder, RangeRecord, RangeSlot } from "../types.ts";

/** The fields of a slot at one moment. */
export type SlotPicture = Readonly<RangeSlot>;

export type SlotImages = PreImages<RangeSlot, RangeSlot>;

/** What the end of an ownership changes in a record, beside the owner. */
export type Vacancy = Pick<RangeRecord, "descriptorRevision" | "intendedNodeId">;

class Slot implements RangeSlot {
  written: RangeRecord;
  /** What has become of the written record since. */
  vacancy: Vacancy | undefined;
  /** Both together, once it was read: readers tell records apart by identity. */
  #vacant: RangeRecord | undefined;
  ownDeadlineMs: number;
  ownCapMs: number;
  detachedOrder: number;
  holder: Holder | undefined;

  constructor(record: RangeRecord, lease: Omit<RangeSlot, "record">, vacancy?: Vacancy) {
    this.written = record;
    this.vacancy = vacancy;
    this.ownDeadlineMs = lease.ownDeadlineMs;
    this.ownCapMs = lease.ownCapMs;
    this.detachedOrder = lease.detachedOrder;
    this.holder = lease.holder;
  }

  get record(): RangeRecord {
    if (this.vacancy === undefined) return this.written;
    return (this.#vacant ??= vacated(this.written, this.vacancy));
  }

  set record(record: RangeRecord) {
    this.written = record;
    this.vacancy = undefined;
    this.#vacant = undefined;
  }
}

export function newSlot(record: RangeRecord, lease: Omit<RangeSlot, "record">): RangeSlot {
  return new Slot(record, lease);
}

export function slotImages(): SlotImages {
  return new PreImages<RangeSlot, RangeSlot>((slot) => {
    const { vacancy, written } = opened(slot);
    return new Slot(written, slot, vacancy);
  });
}

/** Changes the given fields of a slot, and only those. */
export function changeSlot(
  state: { readonly slotImages: SlotImages },
  slot: RangeSlot,
  change: Partial<RangeSlot>,
): void {
  state.slotImages.keep(slot);
  Object.assign(slot, change);
}

/** Takes the owner from each of these owned slots, and answers their records from before. */
export function vacateSlots(slots: readonly RangeSlot[], vacancy: Vacancy): RangeRecord[] {
  // Two passes: the first only reads, so that the waits for memory overlap.
  const records = (slots as readonly Slot[]).map(writtenOf);
  for (let at = 0; at < slots.length; at++) (slots[at] as Slot).vacancy = vacancy;
  return records;
}

function writtenOf(slot: Slot): RangeRecord {
  return slot.written;
}

/** For a cut at this revision: of a slot's image, or of a slot that has none. */
export function pictureAt(slot: RangeSlot, revision: Revision): SlotPicture {
  const { detachedOrder, holder, ownCapMs, ownDeadlineMs, vacancy, written } = opened(slot);
  const isLater = vacancy !== undefined && vacancy.descriptorRevision > revision;
  return {
    record: isLater ? written : slot.record,
    ownDeadlineMs,
    ownCapMs,
    detachedOrder,
    holder,
  };
}

/** Field by field, which is faster than a spread. */
export function vacated(before: RangeRecord, vacancy: Vacancy): RangeRecord {
  return {
    rangeId: before.rangeId,
    keyspaceId: before.keyspaceId,
    startKey: before.startKey,
    endKey: before.endKey,
    epoch: before.epoch,
    owner: undefined,
    successor: before.successor,
    intendedNodeId: vacancy.intendedNodeId,
    handOverRevision: before.handOverRevision,
    acceptedEpoch: before.acceptedEpoch,
    replicas: before.replicas,
    descriptorRevision: vacancy.descriptorRevision,
  };
}

function opened(slot: RangeSlot): Slot {
  assert(slot instanceof Slot, "slots are made by newSlot");
  return slot;
}
