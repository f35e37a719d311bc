/**
 * The moment at which readiness is judged, and what its parts read from a session.
 */

import type { Session, ShardState } from "../../../machine/shard/state.ts";
import { type RangeRecord, sameOwner } from "../../../machine/shard/types.ts";
import type { Observations } from "../observations.ts";
import type { Moment } from "../processes.ts";

export interface Source extends Moment {
  readonly observations: Observations;
}

export function forTerminals(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}]/gu, " ");
}

export function heldCount({ held }: Session, keyspaceId: number): number {
  return held.get(keyspaceId)?.size ?? 0;
}

export function ownedRecord(
  { rangesById }: ShardState,
  session: Session,
  { epoch, rangeId }: Pick<RangeRecord, "epoch" | "rangeId">,
): RangeRecord | undefined {
  const record = rangesById.get(rangeId)?.record;
  return record?.epoch === epoch && sameOwner(record.owner, session) ? record : undefined;
}
