/**
 * Admission control (law 36). A new call is refused with
 * OVERLOADED instead of queued when the server has no free slot, or when its queue delay has
 * reached a tenth of the caller's timeout. The calls by which owners keep their ranges are never
 * refused for delay, and the last slots are kept for them: a burst of other work must never cost a
 * lease.
 */

import { assert } from "../../../../common/base/assert.ts";
import { TurnClock, type TurnHost } from "../../../../common/base/time/turn-clock.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { DEADLINE_MS_DEFAULT } from "../../../../common/wire/limits.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { MethodRow } from "../../../../common/wire/rpc.ts";

export interface GrpcLimits {
  /** Unary calls that are being worked on, the reserved ones included. */
  readonly inFlightMax: number;
  /** Of these, only for Renew, Accept, Release and OpenSession. */
  readonly inFlightReserved: number;
  readonly watchesMax: number;
  /** Of these, for one client connection, so that one client cannot take them all. */
  readonly watchesPerConnectionMax: number;
  /** Of Directory.LookupStream. Each batch takes a call's slot beside. */
  readonly lookupStreamsMax: number;
  /** Of Ownership.Mutate. Each of its calls takes a call's slot beside. */
  readonly mutationStreamsMax: number;
  /** Of Ownership.Heartbeat. */
  readonly heartbeatsMax: number;
  /** Of the health service. Apart from the others, so that probes work on a full server. */
  readonly healthWatchesMax: number;
  /** Streams of server reflection, each with one person or tool behind it. */
  readonly reflectionsMax: number;
}

export const DEFAULT_LIMITS: GrpcLimits = {
  inFlightMax: 4_096,
  inFlightReserved: 1_024,
  watchesMax: 8_192,
  watchesPerConnectionMax: 4_096,
  lookupStreamsMax: 4_096,
  mutationStreamsMax: 16_384,
  heartbeatsMax: 25_000,
  healthWatchesMax: 4_096,
  reflectionsMax: 32,
};

/** Long enough to drain a full server, short enough not to be felt as an outage. */
const RETRY_AFTER_MS = 200;
/**
 * With fewer calls in progress nothing is refused for delay. They keep the log busy, and a delay
 * that so few calls meet comes from a slow disk or an election, which refusing would not shorten.
 */
export const CROWDED_CALLS = 512;
/** A call needs several turns of the event loop, and each can take as long as the delay. */
const DELAYS_PER_TIMEOUT = 10;

const TOO_SLOW = refusal("OVERLOADED", "this server's queue is too long; back off and try again", {
  retryAfterMs: RETRY_AFTER_MS,
  metadata: { what: "queue delay" },
});

/** Streams, each kind with a limit of its own, by the word for many of them. */
const STREAM_LIMITS = {
  watch: { what: "watches", limit: "watchesMax" },
  sharedWatches: { what: "streams of several watches", limit: "watchesMax" },
  shardMapWatch: { what: "watches of the shard map", limit: "watchesMax" },
  lookupStream: { what: "streams of look-ups", limit: "lookupStreamsMax" },
  mutationStream: { what: "streams of mutations", limit: "mutationStreamsMax" },
  heartbeat: { what: "heartbeat streams", limit: "heartbeatsMax" },
  healthWatch: { what: "health watches", limit: "healthWatchesMax" },
  reflection: { what: "reflection streams", limit: "reflectionsMax" },
} as const;

export type StreamClass = keyof typeof STREAM_LIMITS;
export type CallClass = "keepsRanges" | "mutation" | "other";
/** A probe is answered at once from memory: it takes no slot and is never refused. */
export type AdmissionClass = CallClass | "probe" | StreamClass;

export interface AdmissionHost extends TurnHost {
  /** How long the oldest unanswered proposal has waited. Default: 0, for a process with no log. */
  readonly proposalDelayMs?: (() => number) | undefined;
  /** How long the oldest admitted call has waited for its turn. Default: 0. */
  readonly callDelayMs?: (() => number) | undefined;
}

export function callClassOf(
  row: Pick<MethodRow<never, never>, "admission" | "mutates">,
): CallClass {
  return row.admission === "other" && row.mutates ? "mutation" : row.admission;
}

export class Admission {
  readonly #limits: GrpcLimits;
  readonly #host: AdmissionHost;
  readonly #turn: TurnClock;
  /** Made once, so that callers can cache their encodings. */
  readonly #noSlot: Readonly<Record<"reserved" | "ordinary", Refusal>>;
  #refusedCalls = 0;
  readonly #perConnection: Partial<Record<AdmissionClass, WeakMap<object, number>>> = {
    watch: new WeakMap(),
    shardMapWatch: new WeakMap(),
  };
  #calls = 0;
  #extraCalls = 0;
  readonly #streams: Record<StreamClass, number> = {
    watch: 0,
    sharedWatches: 0,
    shardMapWatch: 0,
    lookupStream: 0,
    mutationStream: 0,
    heartbeat: 0,
    healthWatch: 0,
    reflection: 0,
  };

  constructor(limits: GrpcLimits, host: AdmissionHost) {
    const { inFlightMax, inFlightReserved } = limits;
    assert(inFlightReserved >= 0 && inFlightReserved < inFlightMax, "others get slots, too");
    this.#limits = limits;
    this.#host = host;
    this.#turn = new TurnClock(host);
    this.#noSlot = {
      reserved: overloaded("calls", inFlightMax),
      ordinary: overloaded("calls", inFlightMax - inFlightReserved),
    };
  }

  get calls(): number {
    return this.#calls;
  }

  /** Since the start of the process. */
  get refusedCalls(): number {
    return this.#refusedCalls;
  }

  /** While this is false, only calls of a connection under backpressure are refused. */
  get isCrowded(): boolean {
    const { inFlightMax, inFlightReserved } = this.#limits;
    const calls = this.#calls + this.#extraCalls;
    return calls >= Math.min(CROWDED_CALLS, inFlightMax - inFlightReserved);
  }

  /** A call that stands for many takes one slot, but all of them count toward a crowd. */
  countExtra(change: number): void {
    this.#extraCalls += change;
  }

  get watches(): number {
    return this.#streams.watch;
  }

  /** Takes a slot, or says why not. A taken slot is given back with {@link leave}, once. */
  enter(
    kind: AdmissionClass,
    { connection, timeoutMs }: { connection?: object | undefined; timeoutMs?: number } = {},
  ): Refusal | undefined {
    if (kind === "probe") return undefined;
    if (isStream(kind)) {
      const { what, limit } = STREAM_LIMITS[kind];
      if (this.#streams[kind] >= this.#limits[limit]) return overloaded(what, this.#limits[limit]);
      const { watchesPerConnectionMax: most } = this.#limits;
      if (this.#countWatches(kind, connection, 0) >= most)
        return overloaded(`${what} on one connection`, most);
      this.#countWatches(kind, connection, 1);
      this.#streams[kind]++;
      return undefined;
    }
    const refused = this.refusalFor(kind, timeoutMs);
    if (refused === undefined) this.#calls++;
    return refused;
  }

  /** Decides about a call without taking a slot. A refusal is counted, so it must be sent. */
  refusalFor(
    kind: CallClass,
    timeoutMs: number = DEADLINE_MS_DEFAULT,
    isCrowded: boolean = this.isCrowded,
  ): Refusal | undefined {
    const refused = isCrowded ? this.#judge(kind, timeoutMs) : undefined;
    if (refused !== undefined) this.#refusedCalls++;
    return refused;
  }

  /**
   * Like {@link refusalFor}, for an ordinary mutation on a stream. Its answer would wait behind the
   * stream's unsent refusals, which drain only while turns of the event loop are short. So they
   * count toward the crowd: the further a stream is behind, the less work it may add to a turn.
   */
  refusalOnStream(timeoutMs: number, unsentRefusals: number): Refusal | undefined {
    const refused = this.refusalFor("mutation", timeoutMs);
    if (refused !== undefined || unsentRefusals === 0) return refused;
    if (!this.isCrowded && this.#calls + unsentRefusals < CROWDED_CALLS) return undefined;
    this.#refusedCalls++;
    return TOO_SLOW;
  }

  leave(kind: AdmissionClass, connection?: object): void {
    if (kind === "probe") return;
    this.#countWatches(kind, connection, -1);
    const left = isStream(kind) ? --this.#streams[kind] : --this.#calls;
    assert(left >= 0, "a slot is given back once");
  }

  #judge(kind: CallClass, timeoutMs: number): Refusal | undefined {
    const { inFlightMax, inFlightReserved } = this.#limits;
    const turnMs = Math.max(this.#turn.elapsedMs(), this.#host.callDelayMs?.() ?? 0);
    if (kind === "keepsRanges")
      return this.#calls < inFlightMax ? undefined : this.#noSlot.reserved;
    if (this.#calls >= inFlightMax - inFlightReserved) return this.#noSlot.ordinary;
    // Reads do not wait for the log, so a backlog of proposals is no reason to refuse them.
    const logMs = kind === "mutation" ? (this.#host.proposalDelayMs?.() ?? 0) : 0;
    return Math.max(turnMs, logMs) * DELAYS_PER_TIMEOUT > timeoutMs ? TOO_SLOW : undefined;
  }

  #countWatches(kind: AdmissionClass, connection: object | undefined, change: number): number {
    const counts = this.#perConnection[kind];
    if (counts === undefined || connection === undefined) return 0;
    const watches = (counts.get(connection) ?? 0) + change;
    counts.set(connection, watches);
    return watches;
  }
}

function isStream(kind: AdmissionClass): kind is StreamClass {
  return Object.hasOwn(STREAM_LIMITS, kind);
}

export function overloaded(what: string, limit: number): Refusal {
  const text = `this server has reached its limit of ${limit} ${what}; back off and try again`;
  return refusal("OVERLOADED", text, {
    retryAfterMs: RETRY_AFTER_MS,
    metadata: { limit: String(limit), what },
  });
}
