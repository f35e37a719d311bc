/**
 * The messages between storage nodes, and their binary form. The owner of a range opens a session
 * with each node that has a copy, and pushes batches to it, one at a time. Every frame has a
 * checksum, and a frame that fails it changes nothing.
 */

import type { Bytes } from "../base/bytes.ts";
import {
  bool,
  byteString,
  type Codec,
  decode,
  encode,
  list,
  optional,
  struct,
  text,
  uint,
  union,
} from "../base/codec.ts";
import { crc32c } from "../base/crc32c.ts";
import type { Span } from "../base/span.ts";
import { HOLDING, type Holding, SPAN as span } from "./holding.ts";
import type { Change, Entry, Receipt } from "./range-mover.ts";

export interface Frame {
  readonly payload: Bytes;
  readonly crc32c: number;
}

/** Starts a session, which ends all earlier ones for the range. */
export interface Open {
  readonly kind: "open";
  readonly rangeId: string;
  readonly copyId: number;
  readonly ownerId: string;
  readonly epoch: number;
  readonly span: Span;
  /** What the owner has. A former owner needs it to tell whether it has the same. */
  readonly holdings: readonly Holding[];
}

interface InSession {
  readonly session: string;
  /** Counts from 1, so that a delayed duplicate is never applied. */
  readonly sequence: number;
}

/** Drops the receiver's data for the range, before a fresh copy. */
export interface Reset extends InSession {
  readonly kind: "reset";
}

/** Applied atomically. Without changes it is a heartbeat. */
export interface Batch extends InSession {
  readonly kind: "batch";
  /** The range, or after a merge a part of it that lags. */
  readonly span: Span;
  readonly changes: readonly Change[];
  /** The receiver's version afterwards. */
  readonly from: number;
  readonly to: number;
  readonly nextKey: Bytes | undefined;
  /** The copy is whole, and has been level with the owner. */
  readonly isComplete: boolean;
  /** The owner had nothing more, and held its lease, after it received the previous reply. */
  readonly isCurrent: boolean;
}

/** Asks a store that replicates by itself whether it has everything up to a position. */
export interface Confirm extends InSession {
  readonly kind: "confirm";
  readonly position: number;
}

export type Request = Open | Reset | Batch | Confirm;

export type Reply =
  | {
      readonly kind: "opened";
      readonly session: string;
      readonly incarnation: number;
      readonly holdings: readonly Holding[];
    }
  /** `hasReaders`: clients read from this copy, so it wants frequent heartbeats. */
  | { readonly kind: "done"; readonly hasReaders: boolean }
  | { readonly kind: "notYet" }
  | { readonly kind: "refused"; readonly why: string };

export const changeFields: { readonly [Name in keyof Change]-?: Codec<Change[Name]> } = {
  namespace: text,
  entries: list(struct<Entry>({ key: byteString, value: optional(byteString) })),
  receipt: optional(struct<Receipt>({ id: text, key: byteString, result: byteString })),
};

const inSession = { session: text, sequence: uint };
const holdings = list(HOLDING);

export const REQUEST: Codec<Request> = union<Request>({
  open: [1, struct({ rangeId: text, copyId: uint, ownerId: text, epoch: uint, span, holdings })],
  reset: [2, struct(inSession)],
  batch: [
    3,
    struct({
      ...inSession,
      span,
      changes: list(struct<Change>(changeFields)),
      from: uint,
      to: uint,
      nextKey: optional(byteString),
      isComplete: bool,
      isCurrent: bool,
    }),
  ],
  confirm: [4, struct({ ...inSession, position: uint })],
});

export const REPLY: Codec<Reply> = union<Reply>({
  opened: [1, struct({ session: text, incarnation: uint, holdings })],
  done: [2, struct({ hasReaders: bool })],
  notYet: [3, struct({})],
  refused: [4, struct({ why: text })],
});

export function toFrame<T>(codec: Codec<T>, message: T): Frame {
  const payload = encode(codec, message);
  return { payload, crc32c: crc32c(payload) };
}

/** Throws if the frame is damaged, or comes from a release with other messages. */
export function fromFrame<T>(codec: Codec<T>, frame: Frame): T {
  if (crc32c(frame.payload) !== frame.crc32c) throw new Error("a frame failed its checksum");
  // The slices of a Buffer would be views that keep the whole frame alive.
  const { buffer, byteLength, byteOffset } = frame.payload;
  const read = decode(codec, new Uint8Array(buffer, byteOffset, byteLength));
  if (!read.ok) throw new Error(`a frame cannot be read: ${read.error}`);
  return read.value;
}
