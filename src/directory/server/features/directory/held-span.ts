/**
 * The part of a keyspace that one shard holds, and its error for other keys. The root's map can be
 * behind a split, so a shard checks every key itself, after the read barrier (law 27).
 */

import type { GroupId } from "../../../../common/base/brands.ts";
import { type Bytes, compareBytes } from "../../../../common/base/bytes.ts";
import { type Span, spanContains } from "../../../../common/base/span.ts";
import type { Keyspace, ShardState } from "../../../machine/shard/state.ts";
import type { SpanInShard, Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";

export interface HeldSpan {
  readonly span: Span;
  /** Of this keyspace, oldest first, and therefore from the highest keys down. */
  readonly handedOn: readonly SpanInShard[];
}

export function heldSpan({ handedOn }: ShardState, { ranges, terms }: Keyspace): HeldSpan {
  const own = handedOn.filter(({ keyspaceId }) => keyspaceId === terms.keyspaceId);
  return { span: ranges.span, handedOn: own.map(toSpanInShard) };
}

export function toSpanInShard({
  endKey,
  group,
  startKey,
}: Span & { readonly group: GroupId }): SpanInShard {
  return { span: { startKey, endKey }, group };
}

/** undefined: all are held. The position at `item` and all above it have gone to `moved_to`. */
export function refuseForeign(
  { handedOn, span }: HeldSpan,
  positions: readonly Bytes[],
): Refusal | undefined {
  const isWhole = span.startKey.length === 0 && span.endKey === undefined;
  if (isWhole || positions.every((position) => spanContains(span, position))) return undefined;
  for (const { group, span: gone } of handedOn) {
    const [lowest] = positions.filter((one) => spanContains(gone, one)).toSorted(compareBytes);
    if (lowest === undefined) continue;
    const metadata = { moved_to: String(group), item: String(positions.indexOf(lowest)) };
    return refusal("WRONG_GROUP", `the key has moved to shard ${group}; ask there`, { metadata });
  }
  const message = "the shard does not hold this key; leave the group out";
  return refusal("WRONG_GROUP", message, { field: "group" });
}
