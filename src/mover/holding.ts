/**
 * A holding: what a node's store has for one span of keys. Holdings are stored on disk and sent to
 * other nodes in the same binary form, so a changed form needs a new format number in holdings.ts.
 */

import { type Bytes, compareBytes } from "../base/bytes.ts";
import { byteString, type Codec, oneOf, optional, struct, text, uint } from "../base/codec.ts";
import { compareEndKeys, type Span, spansOverlap } from "../base/span.ts";
import type { KeyRange } from "./range-mover.ts";

/**
 * A state of a span's data, named by the log of the owner that wrote it. That log has no change to
 * the span after `from` and up to `to`, so two states whose intervals meet are the same.
 */
export interface Version {
  readonly nodeId: string;
  readonly epoch: number;
  readonly from: number;
  readonly to: number;
}

export interface Holding extends KeyRange {
  readonly namespace: string;
  /** "dropping": the deletion may be unfinished. */
  readonly role: "owner" | "copy" | "partial" | "dropping" | "dropped";
  /** The highest epoch under which the span was owned or received here. */
  readonly epoch: number;
  /** Of a copy: what it has. Of an owner: what it had when it took over, if that was a copy. */
  readonly version?: Version | undefined;
  /** Of a copy: its id in the range's descriptor. */
  readonly copyId?: number | undefined;
  /** Of a partial copy: the snapshot has yet to be sent from this key on. */
  readonly nextKey?: Bytes | undefined;
  /** Of an owner: its first epoch, and its log's position then. Nobody else has written since. */
  readonly since?: { readonly epoch: number; readonly position: number } | undefined;
}

export const SPAN: Codec<Span> = struct<Span>({
  startKey: byteString,
  endKey: optional(byteString),
});

export const HOLDING: Codec<Holding> = struct<Holding>({
  keyspace: text,
  namespace: text,
  span: SPAN,
  role: oneOf(["owner", "copy", "partial", "dropping", "dropped"]),
  epoch: uint,
  version: optional(struct<Version>({ nodeId: text, epoch: uint, from: uint, to: uint })),
  copyId: optional(uint),
  nextKey: optional(byteString),
  since: optional(struct({ epoch: uint, position: uint })),
});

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

/** What is left of a span without some parts of it, which are disjoint and in key order. */
export function gapsIn(whole: Span, parts: readonly Span[]): Span[] {
  const gaps: Span[] = [];
  let startKey = whole.startKey;
  for (const part of parts) {
    if (compareBytes(startKey, part.startKey) < 0) gaps.push({ startKey, endKey: part.startKey });
    if (part.endKey === undefined) return gaps;
    startKey = part.endKey;
  }
  if (compareEndKeys(startKey, whole.endKey) < 0) gaps.push({ startKey, endKey: whole.endKey });
  return gaps;
}

export function hull(a: Span, b: Span): Span {
  return {
    startKey: compareBytes(a.startKey, b.startKey) <= 0 ? a.startKey : b.startKey,
    endKey: compareEndKeys(a.endKey, b.endKey) >= 0 ? a.endKey : b.endKey,
  };
}
