/**
 * The records of the ledger, which is an undo log: each says how some ranges were before a change.
 * Only splits and merges store keys. Other changes list range ids, at about a byte each where ids
 * are close together, so that the end of 500,000 leases is recorded exactly and stays small.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Epoch, Revision } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import {
  bool,
  ByteReader,
  byteString,
  ByteWriter,
  type Codec,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
  union,
} from "../../../../common/base/codec.ts";
import type { Span } from "../../../../common/base/span.ts";
import { optionalText } from "../../common/stamp.ts";
import { type SplitId, splitId } from "../ranges/store/row-keys.ts";
import { epochCodec, type Owner, ownerCodec, revisionCodec, sameOwner } from "../types.ts";

/** Stored by position. The first two are requests, which explain a later change. */
const CAUSES = [
  "ownerRequested",
  "boundsRequested",
  "keyspaceCreated",
  "rangesDefined",
  "imported",
  "granted",
  "grantedNow",
  "reOnboarded",
  "released",
  "untrusted",
  "expired",
  "restarted",
  "split",
  "merged",
  "restored",
  "epochReported",
] as const;
export type LedgerCause = (typeof CAUSES)[number];

export interface Position {
  readonly revision: Revision;
  /** Unix time. 0: not known. */
  readonly wallMs: number;
}

export interface Heading extends Position {
  readonly keyspaceId: number;
  readonly cause: LedgerCause;
  readonly actor: string | undefined;
  readonly reason: string | undefined;
  /** It carries out an earlier request, whose record has the actor and the reason. */
  readonly wasRequested: boolean;
}

export interface PastRange extends Span {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly owner: Owner | undefined;
}

export type LedgerRecord =
  | { readonly kind: "rows"; readonly at: Heading; readonly rows: Bytes }
  | {
      readonly kind: "bounds";
      readonly at: Heading;
      readonly before: readonly PastRange[];
      readonly after: readonly PastRange[];
    }
  /** A whole new map. No key of its keyspace had an owner before. */
  | { readonly kind: "map"; readonly at: Heading }
  /** A restore. What happened after `lastKnown` in the old cluster is lost. */
  | { readonly kind: "gap"; readonly at: Position; readonly lastKnown: Position }
  /** The first stamp of the ledger, or the first after a restore. */
  | { readonly kind: "clock"; readonly at: Position };

export const positionCodec: Codec<Position> = struct<Position>({
  revision: revisionCodec,
  wallMs: uint,
});

const heading = struct<Heading>({
  revision: revisionCodec,
  wallMs: uint,
  keyspaceId: uint,
  cause: oneOf(CAUSES),
  actor: optionalText,
  reason: optionalText,
  wasRequested: bool,
});
const maybeOwner = optional(ownerCodec);
const maybeEpoch = optional(epochCodec);
const ranges = list(
  struct<PastRange>({
    rangeId: text,
    startKey: byteString,
    endKey: optional(byteString),
    epoch: epochCodec,
    owner: maybeOwner,
  }),
);

export const recordCodec: Codec<LedgerRecord> = union<LedgerRecord>({
  rows: [0, struct({ at: heading, rows: byteString })],
  bounds: [1, struct({ at: heading, before: ranges, after: ranges })],
  map: [2, struct({ at: heading })],
  gap: [3, struct({ at: positionCodec, lastKnown: positionCodec })],
  clock: [4, struct({ at: positionCodec })],
});

export function recordsIn(block: Bytes): LedgerRecord[] {
  const reader = new ByteReader(block);
  const records: LedgerRecord[] = [];
  while (reader.remaining > 0) records.push(recordCodec.read(reader));
  return records;
}

/** A row begins with the distance from the previous row's ordinal, above these flags. */
const [NEW_PREFIX, NEW_OWNER, NEW_EPOCH, DESCENDS, FLAGS] = [1, 2, 4, 8, 16];

/** Writes each row as its difference from the previous one. */
export class RowWriter {
  readonly #out = new ByteWriter();
  #prefix = "";
  #ordinal = 0;
  #owner: Owner | undefined;
  #epoch: Epoch | undefined;

  get length(): number {
    return this.#out.length;
  }

  /** The owner and the epoch before the change. Without an epoch, the change kept it. */
  add({ prefix, ordinal }: SplitId, owner: Owner | undefined, epoch: Epoch | undefined): void {
    const flags =
      (prefix === this.#prefix ? 0 : NEW_PREFIX) +
      (sameOwner(owner, this.#owner) ? 0 : NEW_OWNER) +
      (epoch === this.#epoch ? 0 : NEW_EPOCH) +
      (ordinal < this.#ordinal ? DESCENDS : 0);
    this.#out.uint(Math.abs(ordinal - this.#ordinal) * FLAGS + flags);
    this.#ordinal = ordinal;
    if (flags & NEW_PREFIX) this.#out.text((this.#prefix = prefix));
    if (flags & NEW_OWNER) maybeOwner.write(this.#out, (this.#owner = owner));
    if (flags & NEW_EPOCH) maybeEpoch.write(this.#out, (this.#epoch = epoch));
  }

  /** Returns the rows so far, and starts afresh. */
  take(): Bytes {
    const rows = this.#out.finish();
    this.#out.clear();
    this.#prefix = "";
    this.#ordinal = 0;
    this.#owner = this.#epoch = undefined;
    return rows;
  }
}

export function readRows(rows: Bytes, visit: RowWriter["add"]): void {
  const reader = new ByteReader(rows);
  let [prefix, ordinal] = ["", 0];
  let owner: Owner | undefined;
  let epoch: Epoch | undefined;
  while (reader.remaining > 0) {
    const head = reader.uint();
    ordinal += Math.floor(head / FLAGS) * (head & DESCENDS ? -1 : 1);
    if (head & NEW_PREFIX) prefix = reader.text();
    if (head & NEW_OWNER) owner = maybeOwner.read(reader);
    if (head & NEW_EPOCH) epoch = maybeEpoch.read(reader);
    visit({ prefix, ordinal }, owner, epoch);
  }
}

export function idOf(rangeId: string): SplitId {
  return defined(splitId(rangeId), "a range's id is well formed");
}
