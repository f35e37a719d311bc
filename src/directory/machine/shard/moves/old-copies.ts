/**
 * Old copies: data that is no longer one of a range's copies. It is retired first, and then ordered
 * to be deleted. Until its node has confirmed that, an accepted loss can fall back on it (law 57).
 */

import type { Epoch, Revision } from "../../../../common/base/brands.ts";
import {
  brandedUint,
  byteString,
  type Codec,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import type { Span } from "../../../../common/base/span.ts";

/** The entry at which a copy left the in-sync set. It has every write acknowledged before. */
export interface Departure {
  /** 0: the copy was never finished, or its node has said that it lacks the data. */
  readonly revision: Revision;
  /** Only for display. 0: unknown. */
  readonly wallMs: number;
}

export const NEVER_COMPLETE: Departure = { revision: 0 as Revision, wallMs: 0 };

export interface OldCopy {
  /** undefined: the copy was retired before cluster version 8, or by a restore. */
  readonly departure?: Departure | undefined;
}

/** Data that is no longer one of a range's copies, and that its node must keep for now. */
export interface RetiredCopy extends OldCopy {
  readonly nodeId: string;
  readonly epoch: Epoch;
  readonly keepUntilMs: number;
}

/** An order to delete. It names a span, so later splits and merges do not affect it. */
export interface Deletion extends Span, OldCopy {
  readonly deletionId: Revision;
  readonly rangeId: string;
  readonly keyspaceId: number;
  readonly retiredEpoch: Epoch;
}

/** An order to delete all that a node has of a deleted keyspace, within this shard's span. */
export interface Purge extends Deletion {
  readonly keyspace: string;
  readonly epochFloor: Epoch;
}

export function isDated({ departure }: OldCopy): boolean {
  return departure !== undefined;
}

type Undated<T> = Omit<T, "departure">;

const revision = brandedUint<Revision>();
const epoch = brandedUint<Epoch>();
const dated = { departure: optional(struct<Departure>({ revision, wallMs: uint })) };
const retired = { nodeId: text, epoch, keepUntilMs: uint };
const deletion = {
  deletionId: revision,
  rangeId: text,
  keyspaceId: uint,
  startKey: byteString,
  endKey: optional(byteString),
  retiredEpoch: epoch,
};

export const retiredCopyCodec: Codec<RetiredCopy> = struct<Undated<RetiredCopy>>(retired);
export const datedRetiredCodec: Codec<RetiredCopy> = struct<RetiredCopy>({ ...retired, ...dated });
export const deletionCodec: Codec<Deletion> = struct<Undated<Deletion>>(deletion);
export const datedDeletionCodec: Codec<Deletion> = struct<Deletion>({ ...deletion, ...dated });

export const purgeCodec: Codec<Purge> = struct<Undated<Purge>>({
  ...deletion,
  keyspace: text,
  epochFloor: epoch,
});
