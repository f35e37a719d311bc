/**
 * A holding: what a node's store has for one span of keys. SPEC.md explains versions and forks.
 */

import { type Bytes, compareBytes } from "../../../common/base/bytes.ts";
import {
  byteString,
  type Codec,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import { gapsIn, compareEndKeys, type Span, spansOverlap } from "../../../common/base/span.ts";
import type { DataRange, KeyRange } from "../range-mover.ts";
import type { Quiet, Trail } from "../store/trail.ts";
import type { Written } from "../store/written.ts";
import { type Fork, type Version, VERSION } from "./version.ts";

/** Store time (store/horizon.ts) starts here, so that a horizon of 0 lies decades in the past. */
export const STORE_TIME_START_MS: number = 2 ** 40;

export type HeldRange = KeyRange & DataRange;

/** The part of a holding that other nodes are told. It is also stored format 1. */
export interface SharedHolding extends HeldRange {
  /** "dropping": the deletion may be unfinished. "kept": a copy that was set aside. */
  readonly role: "owner" | "copy" | "partial" | "dropping" | "dropped" | "kept";
  /** The highest epoch under which the span was owned or received here. */
  readonly epoch: number;
  /** The state of the data. With `since`, its state when this node took over. */
  readonly version?: Version | undefined;
  /** Of a copy: its id in the range's descriptor. */
  readonly copyId?: number | undefined;
  /** Of a partial copy: the snapshot has yet to be sent from this key on. */
  readonly nextKey?: Bytes | undefined;
  /** Of an owner: its epoch, and its log's position at the takeover. A restart clears it. */
  readonly since?: { readonly epoch: number; readonly position: number } | undefined;
}

export interface Holding extends SharedHolding {
  /** With `since`: the log has no change to the span after this position. The tail advances it. */
  wroteAt?: number | undefined;
  readonly forks?: readonly Fork[] | undefined;
  /** Receipts from up to this store time may have been forgotten before the data came here. */
  readonly horizonMs?: number | undefined;
  /** This field and the ones below are not stored, so they speak only for this process. */
  readonly trail?: Trail | undefined;
  /** With `since`: the stretch before the first write since the last checkpoint. */
  quiet?: Quiet | undefined;
  /** With `since`: the keys of the latest writes. The tail adds to them. */
  written?: Written | undefined;
  /** The descriptor revision at which the data was last known to have every acknowledged write. */
  verifiedAt?: number | undefined;
  /** It is what a split has left of a larger holding. */
  readonly wasCut?: boolean | undefined;
  /** Another in-sync copy was seen to be ahead of this one. */
  isBehind?: boolean | undefined;
  /** The ranges whose grant the node has refused, because this copy did not prove their epoch. */
  refusedSpans?: readonly Span[] | undefined;
  /**
   * The keys were granted here under an epoch that the holding does not record. A process without a
   * mover may have written to them then, and its writes need not be in the store's log.
   */
  mayBeBypassed?: boolean | undefined;
}

export const SPAN: Codec<Span> = struct<Span>({
  startKey: byteString,
  endKey: optional(byteString),
});

export const FORK: Codec<Fork> = struct<Fork>({ span: SPAN, base: VERSION, epoch: uint });

export const HOLDING: Codec<SharedHolding> = struct<SharedHolding>({
  keyspace: text,
  namespace: text,
  span: SPAN,
  role: oneOf(["owner", "copy", "partial", "dropping", "dropped", "kept"]),
  epoch: uint,
  version: optional(VERSION),
  copyId: optional(uint),
  nextKey: optional(byteString),
  since: optional(struct({ epoch: uint, position: uint })),
});

export function isComplete({ role }: SharedHolding): boolean {
  return role === "owner" || role === "copy";
}

/** In the version of a copy that is whole, but on a store that has fallen behind. */
export const OUTDATED = "#outdated";

/** Such a copy proves nothing. It competes by its version only after an accepted loss. */
export function isOutdated({ role, version }: SharedHolding): boolean {
  return role === "partial" && version?.nodeId === OUTDATED;
}

export function horizonOf(holdings: readonly Holding[]): number {
  return holdings.reduce((latest, { horizonMs = 0 }) => Math.max(latest, horizonMs), 0);
}

/** Whether the holdings, which lie within the span, are a complete copy of all of it. */
export function isWhole(span: Span, holdings: readonly SharedHolding[]): boolean {
  const spans = holdings.filter(isComplete).map((one) => one.span);
  return gapsIn(span, spans).length === 0;
}

/** Keeps the rank of the data, but makes it equal to no other copy, so that it is compared. */
export function asBypassed(holding: Holding): Holding {
  const version = holding.version && { ...holding.version, nodeId: "?" };
  return { ...holding, version, trail: undefined };
}

export function overlap(a: KeyRange, b: KeyRange): boolean {
  return a.keyspace === b.keyspace && spansOverlap(a.span, b.span);
}

/** The keys that two overlapping spans share. */
export function common(a: Span, b: Span): Span {
  return {
    startKey: compareBytes(a.startKey, b.startKey) >= 0 ? a.startKey : b.startKey,
    endKey: compareEndKeys(a.endKey, b.endKey) <= 0 ? a.endKey : b.endKey,
  };
}

export function hull(a: Span, b: Span): Span {
  return {
    startKey: compareBytes(a.startKey, b.startKey) <= 0 ? a.startKey : b.startKey,
    endKey: compareEndKeys(a.endKey, b.endKey) >= 0 ? a.endKey : b.endKey,
  };
}
