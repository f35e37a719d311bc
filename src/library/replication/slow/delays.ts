/**
 * What a node has measured of its own store and event loop, and what its peers have told it of
 * theirs. Time in which this process did not run counts as its pause, and as nothing else.
 */

import type { Clock } from "../../client/ports.ts";
import type { NodeAddress, Times } from "../messages.ts";
import { Samples } from "./samples.ts";

/** A delay below this is harmless. It is a twentieth of the default `copyTimeoutMs`. */
const HARMLESS_MS = 100;
const SAMPLE_COUNT = 8;
/** What a node said or a link showed before this time is no evidence any more. */
export const FRESH_MS = 10_000;
/** A copy's write may wait for an earlier one, and each for a running sync and then for its own. */
const SYNCS_PER_WRITE = 4;
const PEERS_MAX = 256;
/** A probe may wait for other writes as if the store took them at this rate. */
const BYTES_PER_MS = 10_000;

export interface Heard extends NodeAddress {
  readonly times: Times;
  readonly atMs: number;
}

/** What the probes of the store share with this. */
export interface Probing {
  readonly traffic: Traffic;
  wake(): void;
}

/** The bytes of the writes that the library has begun, and of those that have ended. */
export interface Traffic {
  begunBytes: number;
  endedBytes: number;
}

export class Delays {
  readonly store: Samples = new Samples(SAMPLE_COUNT);
  /** How long an event has waited for the event loop, on average. */
  readonly pause: Samples = new Samples(SAMPLE_COUNT);
  /** Of a store or an event loop. */
  readonly harmlessMs: number;
  /** A round trip between two regions may take this long, and distance is no fault. */
  readonly distantMs: number;
  /** By node id. */
  readonly peers: Map<string, Heard> = new Map();
  /** What this node tells its peers. */
  own: Times = { storeMs: 0, pauseMs: 0, linkMs: undefined, isUnfit: false };
  /** The latest round trip and write of the quickest peer. 0: there are fewer than two. */
  quickestPeerMs = 0;
  isStoreFailing = false;
  onFirstPeer: () => void = () => {};
  readonly #clock: Clock;
  readonly #copyTimeoutMs: number;
  readonly #probing: Probing;
  #probe: { readonly startMs: number; readonly endedBytes: number } | undefined;
  #tickDueMs = Infinity;
  #pausedMs = 0;
  /** The waits of all events since the last sample, if one came in every millisecond. */
  #waitedMs = 0;

  constructor(clock: Clock, copyTimeoutMs: number, probing: Probing) {
    this.#clock = clock;
    this.#copyTimeoutMs = copyTimeoutMs;
    this.#probing = probing;
    this.harmlessMs = Math.max(HARMLESS_MS, copyTimeoutMs / 20);
    this.distantMs = 3.5 * this.harmlessMs;
  }

  /** A clock that stands still while a tick is overdue. */
  get runningMs(): number {
    return Math.min(this.#clock.nowMs(), this.#tickDueMs) - this.#pausedMs;
  }

  /** For how long the store's probe has been waiting. */
  get probeMs(): number {
    if (this.#probe === undefined) return 0;
    const bytes = this.#probing.traffic.begunBytes - this.#probe.endedBytes;
    return Math.max(0, this.runningMs - this.#probe.startMs - bytes / BYTES_PER_MS);
  }

  /** How long writes wait for a copy. It is longer while this store, or every peer, is slow too. */
  get patienceMs(): number {
    const usualMs = Math.max(this.store.lastMs, this.probeMs, this.quickestPeerMs);
    const extraMs = usualMs < this.harmlessMs ? 0 : SYNCS_PER_WRITE * usualMs;
    return this.#copyTimeoutMs + Math.min(extraMs, 2 * this.#copyTimeoutMs);
  }

  /** A copy takes long, so this node should know soon whether its own store does too. */
  onSlowCopy(): void {
    if (this.#probe === undefined && this.store.lastMs < this.harmlessMs) this.#probing.wake();
  }

  async timeProbe(probe: () => Promise<void>): Promise<void> {
    this.#probe = { startMs: this.runningMs, endedBytes: this.#probing.traffic.endedBytes };
    try {
      await probe();
      this.store.add(this.probeMs);
    } finally {
      this.#probe = undefined;
    }
  }

  /** `nextInMs` is undefined if no tick follows. */
  onTick(nextInMs: number | undefined): void {
    const nowMs = this.#clock.nowMs();
    const lateMs = Math.max(0, nowMs - this.#tickDueMs);
    this.#pausedMs += lateMs;
    this.#waitedMs += lateMs ** 2 / 2;
    this.#tickDueMs = nowMs + (nextInMs ?? Infinity);
  }

  /** Ends a period of measuring. */
  sample(periodMs: number): void {
    this.pause.add(this.#waitedMs / periodMs);
    this.#waitedMs = 0;
    const oldestMs = this.runningMs - FRESH_MS;
    for (const [nodeId, { atMs }] of this.peers) if (atMs < oldestMs) this.peers.delete(nodeId);
  }

  hear({ address, nodeId }: NodeAddress, times: Times): void {
    if (this.peers.size === 0) this.onFirstPeer();
    if (this.peers.size < PEERS_MAX || this.peers.has(nodeId))
      this.peers.set(nodeId, { nodeId, address, times, atMs: this.runningMs });
  }
}
