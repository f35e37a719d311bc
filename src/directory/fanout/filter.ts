/**
 * What a watch is interested in. A change matches if the record before or after it does (law 21),
 * and with it all that the same entry does to the range.
 */

import { type Bytes, bytesToHex, compareBytes, EMPTY_BYTES } from "../../common/base/bytes.ts";
import { crc32c } from "../../common/base/crc32c.ts";
import {
  byteString,
  type Codec,
  encode,
  optional,
  struct,
  text,
  uint,
} from "../../common/base/codec.ts";
import type { OrderedMap } from "../../common/base/collections/ordered-map.ts";
import { type Span, spansOverlap } from "../../common/base/span.ts";
import type { Parties, RecordChange, ShardEvent } from "../machine/shard/events.ts";
import type { RangeRecord } from "../machine/shard/types.ts";
import type { CopyLists } from "./copy-bytes.ts";

/** What watches look at in a record: a shard's own, or what a relay was told of it. */
export type Watched = Pick<
  RangeRecord,
  "rangeId" | "keyspaceId" | "startKey" | "endKey" | "owner" | "successor" | "intendedNodeId"
> &
  CopyLists & { readonly descriptorRevision?: number; readonly epoch?: number };

export interface WatchFilter {
  /** undefined: all keyspaces; the span is then the whole one. */
  readonly keyspaceId: number | undefined;
  readonly span: Span;
  /** Ranges whose owner, successor or intended owner is this node. undefined: all. */
  readonly nodeId: string | undefined;
  /**
   * Narrows that to what one incarnation owns. Tokens are not bound to it, so that they also work
   * at servers that do not know it.
   */
  readonly ownerIncarnation?: number | undefined;
}

export function matchesRecord(filter: WatchFilter, record: Watched): boolean {
  if (filter.keyspaceId !== undefined) {
    if (record.keyspaceId !== filter.keyspaceId || !spansOverlap(filter.span, record)) return false;
  }
  return matchesParties(filter, record);
}

export function matchesParties(
  { nodeId, ownerIncarnation }: WatchFilter,
  record: Parties,
): boolean {
  if (ownerIncarnation !== undefined) {
    return record.owner?.incarnation === ownerIncarnation && record.owner.nodeId === nodeId;
  }
  return (
    nodeId === undefined ||
    record.owner?.nodeId === nodeId ||
    record.successor?.nodeId === nodeId ||
    record.intendedNodeId === nodeId
  );
}

export function matchesChange(
  filter: WatchFilter,
  { before, after }: RecordChange<Watched>,
): boolean {
  return (
    (before !== undefined && matchesRecord(filter, before)) ||
    (after !== undefined && matchesRecord(filter, after))
  );
}

/** The event's changes that may match. A large event finds them without making the others. */
export function candidates<R>(
  filter: WatchFilter,
  { changes, keyspaceId }: ShardEvent<R>,
): Iterable<RecordChange<R>> {
  if ((filter.keyspaceId ?? keyspaceId) !== keyspaceId) return [];
  const isWanted = (parties: Parties): boolean => matchesParties(filter, parties);
  return changes.select?.(filter.span, isWanted, ownerIdOf(filter)) ?? changes;
}

/** The node, if the filter matches only what it owns. */
export function ownerIdOf({ nodeId, ownerIncarnation }: WatchFilter): string | undefined {
  return ownerIncarnation === undefined ? undefined : nodeId;
}

/** The records that match, in order of keyspace and key. Ranges are listed by their start keys. */
export function matchingRecords<R extends Watched>(
  filter: WatchFilter,
  keyspaces: Iterable<[number, { readonly ranges: Ranges<R> }]>,
): readonly R[] {
  const records: R[] = [];
  for (const [keyspaceId, { ranges }] of keyspaces) {
    if (filter.keyspaceId !== undefined && filter.keyspaceId !== keyspaceId) continue;
    const first = ranges.floor(filter.span.startKey)?.[0] ?? EMPTY_BYTES;
    for (const [startKey, { record }] of ranges.entriesFrom(first)) {
      const { endKey } = filter.span;
      if (endKey !== undefined && compareBytes(startKey, endKey) >= 0) break;
      if (matchesRecord(filter, record)) records.push(record);
    }
  }
  return records;
}

type Ranges<R> = Pick<OrderedMap<Bytes, { readonly record: R }>, "floor" | "entriesFrom">;

type BoundFilter = Omit<WatchFilter, "ownerIncarnation">;

const filterCodec: Codec<BoundFilter> = struct<BoundFilter>({
  keyspaceId: optional(uint),
  span: struct<Span>({ startKey: byteString, endKey: optional(byteString) }),
  nodeId: optional(text),
});

/** Equal for equal filters, and only for them. */
export function filterToText(filter: WatchFilter): string {
  return `${bytesToHex(encode(filterCodec, filter))} ${filter.ownerIncarnation ?? ""}`;
}

/** Equal for equal filters; a resume token is bound to it. */
export function filterFingerprint(filter: WatchFilter): number {
  return crc32c(encode(filterCodec, filter));
}
