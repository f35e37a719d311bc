/**
 * What a storage node gives to its seat (seat.ts): who it is, its ports, and its own say.
 */

import type { Prng } from "../base/prng.ts";
import type { Client } from "../client/client.ts";
import type { Clock, Timers } from "../client/ports.ts";
import type { EpochMemory } from "./epochs.ts";
import type { ProcessStart } from "./process-start.ts";
import type { OpenSender } from "./renewal-sender.ts";
import type { EventRange, SeatEvent } from "./seat-events.ts";
import type { DecideBounds } from "./wishes.ts";

/** What a seat is made of. */
export interface SeatOptions {
  /** May be shared with the rest of the process; closing the seat does not close it. */
  readonly client: Client;
  /** 1 to 64 characters of [A-Za-z0-9_.-]; bound to the data directory's uuid for good. */
  readonly nodeId: string;
  /** Of the node's data directory, 32 hex digits, dashes allowed. */
  readonly dataUuid: string;
  /** 1 to 8; the first is what clients use. */
  readonly addresses: readonly string[];
  readonly zone?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** In units of the operator's choice; 0: not stated. */
  readonly capacity?: number | undefined;
  /** The keyspaces that automatic placement may give this node ranges of. Default: all. */
  readonly keyspaces?: readonly string[] | undefined;
  /**
   * Of the node's data directory, as this process has it open. Left out, a restarted process waits
   * until the leases of the one before it have run out.
   */
  readonly start?: ProcessStart | undefined;
  /**
   * Called when another process turns out to be this incarnation, before the seat stops: the next
   * process on these data must not prove by {@link start} that this one is dead.
   */
  readonly voidProof?: (() => Promise<void>) | undefined;
  /**
   * Must go on while the machine is suspended, or two owners may serve one key after it:
   * {@link OwnerClock}.
   */
  readonly clock: Clock;
  readonly timers: Timers;
  /** Where epochs are made durable before they are used. */
  readonly epochs: EpochMemory;
  /**
   * A number below 2^53, drawn at each call from the operating system and never from a state that
   * a copy of this process or its machine would share: by it two of them are told apart (law 13).
   */
  readonly freshNonce: () => number;
  /**
   * Sends the renewals from a thread of their own, so that a busy process keeps its leases:
   * {@link startRenewalThread}. By default the client sends them, in this thread.
   */
  readonly openSender?: OpenSender | undefined;
  /**
   * The longest that the event loop has stood still since this was called last, in ms:
   * {@link watchLoopPauses}. With it the seat warns of leases that are too short for this process.
   */
  readonly longestPauseMs?: (() => number) | undefined;
  /**
   * Called synchronously with every event. Unlike `events()`, it never misses one in a burst. It
   * must not throw or call the seat.
   */
  readonly onEvent?: ((event: SeatEvent) => void) | undefined;
  /** Jitter; by default seeded from the node id. */
  readonly prng?: Prng | undefined;
  /**
   * How long what was admitted may take to end when a range is handed over, in ms; default 5,000,
   * and never longer than the lease. After it the range is closed, and results are refused.
   */
  readonly drainMs?: number | undefined;
  /** Asked when a range of ours is to be split or merged. By default every wish is agreed to. */
  readonly decideBounds?: DecideBounds | undefined;
  /**
   * Asked of each range before every renewal, so it must be quick. A range of which it says no, or
   * throws, is left out: it is served to its deadline, and then runs out while the others go on.
   */
  readonly isHealthy?: ((range: EventRange) => boolean) | undefined;
  /** For the registration, in ms; default 30,000. */
  readonly registerDeadlineMs?: number | undefined;
  /** Closes the seat, releasing nothing. */
  readonly signal?: AbortSignal | undefined;
}
