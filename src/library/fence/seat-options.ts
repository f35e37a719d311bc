/**
 * What a storage node gives to its seat (seat.ts): who it is, its ports, and its own say.
 */

import type { Prng } from "../../common/base/prng.ts";
import {
  type OptionCheck,
  optionCheck,
  type OptionNames,
} from "../../common/base/text/unknown-options.ts";
import type { Client } from "../client/client.ts";
import type { Clock, Timers } from "../client/ports.ts";
import type { WaitOptions } from "../client/until-available.ts";
import type { EpochMemory } from "./epochs/epochs.ts";
import type { NodeLineage } from "./lineage/node-lineage.ts";
import type { OwnMeasures } from "./load/own-measures.ts";
import type { ProcessStart } from "./process/process-start.ts";
import type { OpenSender } from "./renewal/renewal-sender.ts";
import type { EventRange, SeatEvent } from "./seat-events.ts";
import type { RangeCopies } from "./group/hand-over.ts";
import type { RangeUsers } from "./group/range-users.ts";
import type { DecideBounds } from "./group/wishes.ts";

/** Options and dependencies of {@link takeSeat}. */
export interface SeatOptions extends WaitOptions {
  /** May be shared with the rest of the process; closing the seat does not close it. */
  readonly client: Client;
  /** 1 to 64 of [A-Za-z0-9_.-]. Bound to `dataUuid` while the node has a session or local data. */
  readonly nodeId: string;
  /** The UUID of the node's data directory: 32 hex digits, dashes allowed. */
  readonly dataUuid: string;
  /** Up to 8 addresses. Clients use the first. A node that serves no requests needs none. */
  readonly addresses: readonly string[];
  /**
   * Throws ALREADY_EXISTS, also with `wait`, if another running node has one of the addresses. It
   * waits for the session of a dead one to end. Default: false.
   */
  readonly exclusiveAddress?: boolean | undefined;
  /** Set by `cadastre.join`, from its option `key`. */
  readonly keyRules?: readonly string[] | undefined;
  /** Set by `cadastre.join` for a store that can serve keyspaces with state. Default: false. */
  readonly keepsState?: boolean | undefined;
  /** That of the open data directory. Copies go to different machines. Default: not stated. */
  readonly machine?: string | undefined;
  readonly zone?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** The node's capacity, in units of the operator's choice; 0: not stated. */
  readonly capacity?: number | undefined;
  /** Reports request counts and sampled keys to the cluster every 5 s. Default: false. */
  readonly reportLoad?: boolean | undefined;
  /** What the node can serve, as a whole number. Headroom and balancing by load use it. */
  readonly maxRequestsPerSecond?: number | undefined;
  /** Automatic placement assigns ranges of these to the node. `takeSeat` throws without it. */
  readonly keyspaces?: readonly string[] | "all" | undefined;
  /**
   * 1 to 64 of [A-Za-z0-9_.-]. Nodes that state the same name run in one process, and automatic
   * placement counts them as one member for balance and for crashes. Default: none.
   */
  readonly member?: string | undefined;
  /**
   * The `start` of the open data directory. Without it, a restarted process waits until its
   * predecessor's leases have expired.
   */
  readonly start?: ProcessStart | undefined;
  /**
   * Called before the seat stops if another process turns out to share this incarnation. It must
   * keep the next process on this data from using {@link start} to prove this one dead.
   */
  readonly voidProof?: (() => Promise<void>) | undefined;
  /**
   * Must keep running while the machine is suspended, or two owners may serve one key afterwards.
   * Use an {@link OwnerClock}.
   */
  readonly clock: Clock;
  readonly timers: Timers;
  /** Where epochs are made durable before they are used. */
  readonly epochs: EpochMemory;
  /**
   * Returns a random number below 2^53, by which the cluster detects a cloned process (law 13).
   * Draw it from the operating system on each call, never from state that a clone would share.
   */
  readonly freshNonce: () => number;
  /**
   * Sends renewals from a separate thread, so that a busy process keeps its leases: see {@link
   * startRenewalThread}. By default the client sends them from this thread.
   */
  readonly openSender?: OpenSender | undefined;
  /**
   * Returns the longest event loop pause since its last call, in ms.
   * The seat uses it to warn of leases that are too short for this process.
   */
  readonly longestPauseMs?: (() => number) | undefined;
  /**
   * Called synchronously with every event. Unlike `events()`, it never misses one in a burst. It
   * must not throw or call the seat.
   */
  readonly onEvent?: ((event: SeatEvent) => void) | undefined;
  /** Source of jitter. Default: seeded from the node id. */
  readonly prng?: Prng | undefined;
  /**
   * How long admitted requests may take to finish when a range is handed over, in ms. Default:
   * 5,000, and never longer than the lease. After that, `assertStillHeld` fails for them.
   */
  readonly drainMs?: number | undefined;
  /** Approves or rejects a request to split or merge a range of this node. Default: approve. */
  readonly decideBounds?: DecideBounds | undefined;
  /**
   * A health probe that runs synchronously for each owned range before every renewal, so keep it
   * fast. If it returns false or throws, that range is not renewed and is served only until its
   * lease expires. The other ranges are still renewed.
   */
  readonly isHealthy?: ((range: EventRange) => boolean) | undefined;
  /** For a node that copies its ranges' data to other nodes. */
  readonly copies?: RangeCopies | undefined;
  /** Set by `cadastre.join`, whose listeners and workers use the ranges too. */
  readonly users?: RangeUsers | undefined;
  /** Called a few minutes after a keyspace was deleted, to drop what is kept by its name. */
  readonly onGone?: ((keyspace: string) => void) | undefined;
  /** Set by `cadastre.join`, which measures sizes and bytes for the load reports. */
  readonly measures?: OwnMeasures | undefined;
  /** Set by `cadastre.join`, which has compared the node's data with the cluster itself. */
  readonly lineage?: NodeLineage | undefined;
  /** Deadline of the registration, in ms. Default: 30,000, or 300,000 on crowded servers. */
  readonly registerDeadlineMs?: number | undefined;
  /** Closes the seat without releasing its ranges. */
  readonly signal?: AbortSignal | undefined;
}

export const SEAT_OPTIONS: OptionNames<SeatOptions> = {
  client: true,
  nodeId: true,
  dataUuid: true,
  addresses: true,
  exclusiveAddress: true,
  keyRules: true,
  keepsState: true,
  machine: true,
  zone: true,
  labels: true,
  capacity: true,
  reportLoad: true,
  maxRequestsPerSecond: true,
  keyspaces: true,
  member: true,
  start: true,
  voidProof: true,
  clock: true,
  timers: true,
  epochs: true,
  freshNonce: true,
  openSender: true,
  longestPauseMs: true,
  onEvent: true,
  prng: true,
  drainMs: true,
  decideBounds: true,
  isHealthy: true,
  copies: true,
  users: true,
  onGone: true,
  measures: true,
  lineage: true,
  registerDeadlineMs: true,
  signal: true,
  wait: true,
  onWait: true,
};

export type ReleaseOptions = { readonly drain?: (() => Promise<void>) | undefined };
export type CloseOptions = ReleaseOptions & { readonly release: boolean };
export type LeaveOptions = { readonly timeoutMs?: number | undefined };

export const warnOfSeatOptions: OptionCheck = optionCheck<SeatOptions>("takeSeat", SEAT_OPTIONS);
export const warnOfReleaseOptions: OptionCheck = optionCheck<ReleaseOptions>("seat.release", {
  drain: true,
});
export const warnOfCloseOptions: OptionCheck = optionCheck<CloseOptions>("seat.close", {
  release: true,
  drain: true,
});
export const warnOfLeaveOptions: OptionCheck = optionCheck<LeaveOptions>("seat.leave", {
  timeoutMs: true,
});
