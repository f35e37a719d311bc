/**
 * The record of a held range in little memory, because a node may hold 500,000 of them. As plain
 * objects, a record and its two keys take about 700 bytes.
 */

import { type Bytes, bytesEqual } from "../../../common/base/bytes.ts";
import { type Span, spansEqual } from "../../../common/base/span.ts";
import type { Descriptor, RangeRecord } from "../../../common/wire/api.ts";

const OWN_FIELDS = new Set(["descriptor", "acceptedEpoch"]);

/** The fields that usually differ between ranges, and a template for the others. */
export interface CompactRecord
  extends
    Pick<Descriptor, "rangeId" | "span" | "epoch" | "descriptorRevision">,
    Pick<RangeRecord, "acceptedEpoch"> {
  /** The record of this range, or of another one that is equal in all remaining fields. */
  readonly template: RangeRecord;
}

export function expandDescriptor(compact: CompactRecord): Descriptor {
  const { descriptorRevision, epoch, rangeId, span, template } = compact;
  const { group, keyspace, owner, replicas } = template.descriptor;
  return { rangeId, keyspace, span, epoch, owner, replicas, descriptorRevision, group };
}

export function expandRecord(compact: CompactRecord): RangeRecord {
  const { acceptedEpoch, template } = compact;
  // A range with replicas is its own template. Replication keeps the record, so no copy is made.
  if (template.descriptor.replicas.length > 0) return template;
  return { ...template, descriptor: expandDescriptor(compact), acceptedEpoch };
}

/** Compacts the records of one keyspace, all of which have the same owner. */
export class RecordCompactor {
  readonly #floor: (key: Bytes) => CompactRecord | undefined;
  #template: RangeRecord | undefined;

  /** `floor` finds the held range with the largest start key at or below a key. */
  constructor(floor: (key: Bytes) => CompactRecord | undefined) {
    this.#floor = floor;
  }

  /** `known` is an earlier record of the same range. */
  compact(record: RangeRecord, known: CompactRecord | undefined): CompactRecord {
    const { acceptedEpoch, descriptor } = record;
    const { descriptorRevision, epoch } = descriptor;
    const { rangeId } = known ?? descriptor;
    const hasSameSpan = known !== undefined && spansEqual(known.span, descriptor.span);
    const span = hasSameSpan ? known.span : this.#spanOf(descriptor.span);
    const last = this.#template;
    const { keyspace, owner } = (last ?? record).descriptor;
    const template =
      last !== undefined && fitsTemplate(record, last)
        ? last
        : { ...record, descriptor: { ...descriptor, rangeId, keyspace, span, owner } };
    this.#template = template;
    return { rangeId, span, epoch, descriptorRevision, acceptedEpoch, template };
  }

  #spanOf({ endKey, startKey }: Span): Span {
    return { startKey: this.#keyOf(startKey), endKey: endKey && this.#keyOf(endKey) };
  }

  /** Neighbours share their bound. A key keeps its own buffer, because programs may read that. */
  #keyOf(key: Bytes): Bytes {
    const neighbour = this.#floor(key)?.span;
    const bounds = [neighbour?.startKey, neighbour?.endKey];
    return bounds.find((bound) => bound !== undefined && bytesEqual(bound, key)) ?? key;
  }
}

/** Fields are compared by identity. A record with replicas never shares a template. */
function fitsTemplate(record: RangeRecord, template: RangeRecord): boolean {
  return (
    record.descriptor.group === template.descriptor.group &&
    record.descriptor.replicas.length + template.descriptor.replicas.length === 0 &&
    hasFieldsOf(record, template) &&
    hasFieldsOf(template, record)
  );
}

function hasFieldsOf(record: RangeRecord, other: RangeRecord): boolean {
  let field: keyof RangeRecord;
  for (field in other) if (other[field] !== record[field] && !OWN_FIELDS.has(field)) return false;
  return true;
}
