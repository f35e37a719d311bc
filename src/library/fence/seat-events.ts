/**
 * What a seat tells its process, as data for one readable line each, and the queue that carries it.
 */

import type {
  Epoch,
  GroupId,
  Incarnation,
  MonotonicMs,
  Revision,
} from "../../common/base/brands.ts";
import type { Span } from "../../common/base/span.ts";
import type { CoordinationError } from "../client/errors.ts";
import type { Reason } from "../../common/wire/errors.ts";
import type { EndCause } from "./leases/hold.ts";

/** The range that an event is about. */
export interface EventRange {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly rangeId: string;
  readonly span: Span;
  readonly epoch: Epoch;
  /** Data written under an epoch up to this one belongs to a deleted keyspace of the same name. */
  readonly epochFloor?: Epoch | undefined;
}

/** An event of a {@link Seat}. `atMs` is a reading of the process's monotonic clock. */
export type SeatEvent = { readonly atMs: MonotonicMs } & (
  | {
      readonly kind: "registered";
      readonly nodeId: string;
      readonly incarnation: Incarnation;
      /** The incarnation of the node's previous process; undefined: there was none. */
      readonly predecessor: Incarnation | undefined;
      /** That process is known to be dead, so its ranges are granted to this one at once. */
      readonly proven: boolean;
      readonly groups: readonly GroupId[];
    }
  | {
      readonly kind: "sessionOpened";
      readonly group: GroupId;
      readonly revision: Revision;
      readonly alreadyOpen: boolean;
    }
  /** The range was granted to this node, which next stores and accepts the epoch. */
  | ({ readonly kind: "granted" } & EventRange)
  /** The cluster has recorded that this node stored the epoch. */
  | ({ readonly kind: "accepted" } & EventRange)
  /** The node now serves the range. `again`: after a local lapse or a withdrawn hand-over. */
  | ({ readonly kind: "held"; readonly again: boolean; readonly remainingMs: number } & EventRange)
  | {
      readonly kind: "renewed";
      readonly group: GroupId;
      readonly revision: Revision;
      /** How many ranges were extended. */
      readonly rangeCount: number;
      /** From its first transmission to its answer. */
      readonly tookMs?: number;
      /** Time until the first lease expires; undefined: the node owns no range. */
      readonly remainingMs: number | undefined;
    }
  | {
      readonly kind: "renewalFailed";
      readonly group: GroupId;
      readonly reason: Reason;
      readonly message: string;
      readonly remainingMs: number | undefined;
    }
  /** Two processes share this incarnation. Renewals have stopped, and the leases will expire. */
  | {
      readonly kind: "sessionClosed";
      readonly group: GroupId;
      readonly message: string;
      /** Time until the last lease expires. */
      readonly remainingMs: number;
    }
  /**
   * This process pauses long enough that a lease this short may expire. Give the keyspace a longer
   * lease, or reduce the process's blocking work.
   */
  | {
      readonly kind: "pausesTooLong";
      readonly longestPauseMs: number;
      readonly leaseMs: number;
    }
  /**
   * A hand-over was requested. No new request is admitted, and admitted ones may finish (law 12).
   */
  | ({
      readonly kind: "handingOver";
      readonly successorId: string;
      readonly remainingMs: number;
    } & EventRange)
  /** Still served, but two renewals are overdue. */
  | ({ readonly kind: "suspect"; readonly remainingMs: number } & EventRange)
  /**
   * The lease has expired locally, but the node keeps serving because the cluster is unavailable
   * and the keyspace is in affinity mode. Only the epoch fences it, and another owner may be
   * serving too.
   */
  | ({ readonly kind: "affine" } & EventRange)
  /** The lease expired by this node's own clock, and the range is no longer served. */
  | ({ readonly kind: "expired" } & EventRange)
  /** Ranges were split or merged, and are still served. Has the ranges before and after. */
  | {
      readonly kind: "reshaped";
      readonly before: readonly EventRange[];
      readonly after: readonly EventRange[];
    }
  /** Never served again under this epoch. */
  | ({ readonly kind: "ended"; readonly why: EndCause } & EventRange)
  /** A call was rejected. It is retried unless a "stopped" event follows. */
  | {
      readonly kind: "refused";
      readonly what: "openSession" | "watch" | "accept" | "release" | "bounds";
      readonly group: GroupId | undefined;
      readonly rangeId: string | undefined;
      readonly reason: Reason;
      readonly message: string;
      readonly retryAfterMs: number | undefined;
    }
  /** The last event. `reason` undefined: the seat was closed by its process. */
  | {
      readonly kind: "stopped";
      readonly reason: Reason | undefined;
      readonly message: string;
    }
);

/** An event without its time, which the seat adds. */
export type TimelessSeatEvent = SeatEvent extends infer Event
  ? Event extends SeatEvent
    ? Omit<Event, "atMs">
    : never
  : never;

/** The event of a call that failed. */
export function refusedEvent(
  what: Extract<SeatEvent, { kind: "refused" }>["what"],
  { message, reason, refusal }: CoordinationError,
  group?: GroupId,
): TimelessSeatEvent {
  const { retryAfterMs } = refusal;
  return { kind: "refused", what, group, rangeId: undefined, reason, message, retryAfterMs };
}

/** Enough for a slow reader; a process that reads no events at all loses the oldest. */
const EVENTS_MAX = 10_000;

/** One writer, one reader. */
export class SeatEventQueue implements AsyncIterable<SeatEvent> {
  readonly #events: (SeatEvent | undefined)[] = [];
  /** Those before this position were read or dropped. */
  #first = 0;
  #isEnded = false;
  #rouse: (() => void) | undefined;

  push(event: SeatEvent): void {
    if (this.#isEnded) return;
    if (this.#events.length - this.#first >= EVENTS_MAX) this.#take();
    this.#events.push(event);
    this.#rouse?.();
  }

  /** Readers get what is left, and then the end. */
  end(): void {
    this.#isEnded = true;
    this.#rouse?.();
  }

  /** `Array.shift` would move thousands of events each time. */
  #take(): SeatEvent | undefined {
    const event = this.#events[this.#first];
    this.#events[this.#first++] = undefined;
    if (2 * this.#first >= this.#events.length) {
      this.#events.splice(0, this.#first);
      this.#first = 0;
    }
    return event;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<SeatEvent, void> {
    for (;;) {
      const event = this.#take();
      if (event !== undefined) {
        yield event;
        continue;
      }
      if (this.#isEnded) return;
      await new Promise<void>((resolve) => {
        this.#rouse = resolve;
      });
    }
  }
}
