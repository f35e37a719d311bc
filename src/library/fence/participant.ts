/**
 * How listeners, workers, a sidecar's hooks and replication take part in the life of a node's
 * ranges. The node has one entry for each range, and a participant keeps its own state there.
 */

import type { Epoch } from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import type { Span } from "../../common/base/span.ts";
import type { RangeRecord } from "../../common/wire/api.ts";
import type { FenceToken } from "./guard/admission.ts";

/** A range that a storage node or a worker owns. */
export interface OwnedRange {
  readonly keyspace: string;
  readonly rangeId: string;
  /** In a hash keyspace the bounds are positions, not keys. */
  readonly span: Span;
  readonly epoch: Epoch;
  /**
   * Data written under an epoch up to this one belongs to a deleted keyspace of the same name, and
   * must be ignored or dropped. It is constant for the life of a keyspace, and usually 0.
   */
  readonly epochFloor: number;
  /** Aborts as soon as this node loses the lease on any key of `span`. */
  readonly signal: AbortSignal;
  /** Pass it to the store behind this node, which must reject an epoch older than it has seen. */
  readonly fenceToken: FenceToken;
  /**
   * What the `incoming` listener returned for this span and this hand-over. It is stale, because
   * the last owner has written since, so fetch what has changed. undefined: load everything.
   */
  readonly prepared?: unknown;
}

/** A range that is about to be handed over to this node. Another node still owns and writes it. */
export interface IncomingRange {
  readonly keyspace: string;
  readonly rangeId: string;
  /** In a hash keyspace the bounds are positions, not keys. */
  readonly span: Span;
  /** As in `OwnedRange`. It is a constant of the keyspace, and gives no right to write. */
  readonly epochFloor: number;
  /**
   * Aborts if the listener's result will not be used, also after the listener has returned: the
   * hand-over is off, the range was split or merged, the time is up, or `acquired` has failed.
   */
  readonly signal: AbortSignal;
}

/** A range from its grant until it leaves the node, or is split or merged. */
export interface ParticipantEntry {
  /** It is replaced whenever the application acquires the range again. */
  readonly range: OwnedRange;
  /** The mover's state for the range. */
  replication: unknown;
  /** The state of a worker or of hooks for the range. */
  application: unknown;
}

export interface RangeLookup<Entry = ParticipantEntry> {
  get(rangeId: string): Entry | undefined;
  at(keyspace: string, position: Bytes): Entry | undefined;
  within(keyspace: string, span: Span): Entry[];
  all(): Entry[];
}

export type Reshaped<T> = Readonly<Record<"before" | "after", T[]>>;

export interface RangeParticipant {
  // These run inside a step of the seat, so they must neither throw nor call the seat.

  /** The range has been granted. This node has yet to accept it. */
  onGranted?(record: RangeRecord): void;
  /** The range has been accepted, or its lease has begun or ended here. */
  onLease?(entry: ParticipantEntry, lease: "accepted" | "held" | "lapsed"): void;
  /** A split or merge has put the entries `after` in the place of those `before`. */
  onReshaped?(entries: Reshaped<ParticipantEntry>): void;
  /** The range has left the node, or the node has stopped. */
  onEnded?(entry: ParticipantEntry): void;

  // These are the events of `NodeEvents`. The node awaits them, and keeps them in order by key.

  /** If set, the participant gets these events only for ranges of this keyspace. */
  readonly keyspace?: string;
  acquired?(range: OwnedRange, entry: ParticipantEntry): unknown;
  releasing?(range: OwnedRange, entry: ParticipantEntry): unknown;
  lost?(range: OwnedRange, entry: ParticipantEntry): unknown;
  reshaped?(ranges: Reshaped<OwnedRange>, entries: Reshaped<ParticipantEntry>): unknown;

  /** The range's flush has failed or was late, and the range stays with the state that it has. */
  resumed?(entry: ParticipantEntry): void;

  /** The participant's present listeners for `incoming`. While there are none, it is not asked. */
  incomingListeners?(): readonly ((range: IncomingRange) => unknown)[];

  /** How long a flush may take, and how many run at a time. Listeners state neither. */
  readonly flushes?: { readonly limitMs: number; readonly atOnce: number };
}
