/**
 * What a server measures of its own disk, event loop and links, for the verdict (decision 0071).
 * Syncs and round trips are timed on a clock that stands still while the event loop is blocked, so
 * a server never counts its own pause against its disk or a peer.
 */

import { ROOT_GROUP, type ServerId } from "../../../common/base/brands.ts";
import { brandedUint, list, optional, struct, uint } from "../../../common/base/codec.ts";
import { ok } from "../../../common/base/result.ts";
import type { LogStore, Transport } from "../../replica/ports.ts";
import { HUNG_MS, medianOf, QUIET_MS, SLOW_MS } from "../slowness.ts";
import type { LinkVitals, ServerVitals } from "../../../common/wire/rpcs/cluster/status.ts";
import { type Duty, everyServer } from "../../server/groups/duty-runner.ts";
import { callPeer, type PeerPorts } from "../../server/peers/failover.ts";
import {
  binaryCodecs,
  type PeerMethod,
  peerMethod,
  PLAIN_QUESTION,
} from "../../server/peers/methods.ts";
import type { PaceGauge } from "../../server/peers/pace/pace-gauge.ts";
import { PACE_REPORT, type PaceReport } from "../../server/peers/pace/peer-reports.ts";

/** A figure is the median of this many samples, which are at least a second apart. */
const SAMPLES = 5;
const SAMPLE_EVERY_MS = 1_000;
/** A disk that has had nothing to do for this long gets an empty write. */
const IDLE_MS = 3_000;
const PROBE_TIMEOUT_MS = 5_000;
const PAUSE_WINDOW_MS = 30_000;
/** Fewer pauses than this in the window are accidents. */
const PAUSES_MIN = 3;

interface ProbeAnswer {
  /** Absent from an older or an inactive server. */
  readonly vitals: ServerVitals | undefined;
  readonly report: PaceReport | undefined;
  /** The Raft messages that it has sent to the caller since it started. */
  readonly sentCount: number;
}

const serverId = brandedUint<ServerId>();

export const PROBE: PeerMethod<{ readonly from: ServerId }, ProbeAnswer> = peerMethod({
  name: "Vitals",
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(
    struct({ from: serverId }),
    struct<ProbeAnswer>({
      vitals: optional(
        struct<ServerVitals>({
          serverId,
          uptimeMs: uint,
          syncMs: uint,
          pendingSyncMs: uint,
          pauseMs: uint,
          pausedPercent: uint,
          links: list(
            struct<LinkVitals>({ serverId, roundTripMs: uint, silentMs: uint, losingMs: uint }),
          ),
        }),
      ),
      report: optional(PACE_REPORT),
      sentCount: uint,
    }),
  ),
  serve: ({ pace, vitals }: { pace: PaceGauge; vitals: Vitals }, { from }) =>
    ok({ ...vitals.answerFor(from), report: pace.report() }),
});

class Link {
  readonly roundTrips: number[] = [];
  /** Probes overlap, but only one is timed, so that one stall gives one sample. */
  isTiming = false;
  timedAtMs = -Infinity;
  sentCount = 0;
  /** Whether a Raft message has arrived since the last answer to a probe. */
  hasHeard = false;
  last: (ProbeAnswer & { readonly atMs: number }) | undefined;
  silentSinceMs: number | undefined;
  /** The first and the last answer that told of Raft messages of which none has arrived. */
  losing: { readonly fromMs: number; readonly toMs: number } | undefined;
}

export interface VitalsOptions extends Omit<PeerPorts, "holders"> {
  readonly self: ServerId;
  readonly others: () => readonly ServerId[];
  readonly isReachable: (server: ServerId) => boolean;
  /** The clock that stands still during a pause. */
  readonly awakeMs: () => number;
  readonly store: LogStore;
  readonly transport: Transport;
}

export class Vitals {
  /** The server's groups must use these two in place of the ports that they wrap. */
  readonly store: LogStore;
  readonly transport: Transport;
  readonly #options: VitalsOptions;
  readonly #startedAtMs: number;
  readonly #links = new Map<ServerId, Link>();
  readonly #syncs: number[] = [];
  #pauses: { readonly endMs: number; readonly ms: number }[] = [];
  #tickedAtMs: number;
  #pendingSteps = 0;
  /** When the write in flight began, or else when the last one ended. */
  #diskSinceMs = 0;
  #isTimingSync = false;
  #sampledAtMs = -Infinity;

  constructor(options: VitalsOptions) {
    const { clock, store, transport } = options;
    this.#options = options;
    this.#startedAtMs = this.#tickedAtMs = clock.nowMs();
    this.store = {
      submit: (step) => store.submit({ ...step, onDurable: this.#timed(step.onDurable) }),
      close: () => store.close(),
    };
    this.transport = {
      send: (to, envelope) => {
        this.#linkTo(to).sentCount++;
        transport.send(to, envelope);
      },
    };
  }

  tick(plannedMs: number): void {
    const nowMs = this.#options.clock.nowMs();
    const ms = nowMs - this.#tickedAtMs - plannedMs;
    this.#tickedAtMs = nowMs;
    if (ms >= SLOW_MS) this.#pauses = [...this.#recentPauses(), { endMs: nowMs, ms }];
  }

  onHeard(from: ServerId): void {
    this.#linkTo(from).hasHeard = true;
  }

  /** The pace sends the regular probes. A peer that connects gets one at once. */
  duties(): readonly Duty[] {
    const { isReachable, others } = this.#options;
    const links: Duty<ServerId> = {
      where: others,
      everyMs: Infinity,
      wakesOn: isReachable,
      next: (peer) => void this.probe(peer),
    };
    return [links, { where: everyServer, next: () => this.#writeIfIdle() }];
  }

  own(): ServerVitals {
    const { clock, others, self } = this.#options;
    const awakeMs = this.#awakeMs();
    const pauses = this.#recentPauses().map(({ ms }) => ms);
    const pauseMs = pauses.length < PAUSES_MIN ? 0 : medianOf(pauses);
    // One long pause among a few short ones does not make a habit.
    const pausedMs = pauses.reduce((sum, ms) => sum + Math.min(ms, 2 * pauseMs), 0);
    return {
      serverId: self,
      uptimeMs: Math.round(clock.nowMs() - this.#startedAtMs),
      syncMs: figureOf(this.#syncs),
      pendingSyncMs: this.#pendingSteps === 0 ? 0 : Math.round(awakeMs - this.#diskSinceMs),
      pauseMs: Math.round(pauseMs),
      pausedPercent: Math.min(100, Math.round((100 * pausedMs) / PAUSE_WINDOW_MS)),
      links: others().map((peer) => {
        const { losing, roundTrips, silentSinceMs = awakeMs } = this.#linkTo(peer);
        return {
          serverId: peer,
          roundTripMs: figureOf(roundTrips),
          silentMs: Math.round(awakeMs - silentSinceMs),
          losingMs: losing === undefined ? 0 : Math.round(losing.toMs - losing.fromMs),
        };
      }),
    };
  }

  /** This server's figures, and then those of the active servers that answer it. */
  all(): ServerVitals[] {
    const { isReachable, others } = this.#options;
    const heard = others().flatMap((peer) => {
      const { last, roundTrips, silentSinceMs = Infinity } = this.#linkTo(peer);
      if (last?.vitals === undefined || !isReachable(peer)) return [];
      const isKnownSlow = last.vitals.pauseMs > 0 || figureOf(roundTrips) >= SLOW_MS;
      const patienceMs = isKnownSlow ? PROBE_TIMEOUT_MS : QUIET_MS;
      return this.#awakeMs() - silentSinceMs < patienceMs ? last.vitals : [];
    });
    return [this.own(), ...heard];
  }

  answerFor(peer: ServerId): Omit<ProbeAnswer, "report"> {
    return { vitals: this.own(), sentCount: this.#links.get(peer)?.sentCount ?? 0 };
  }

  #awakeMs(): number {
    return this.#options.awakeMs();
  }

  #recentPauses(): readonly { readonly endMs: number; readonly ms: number }[] {
    const sinceMs = this.#options.clock.nowMs() - PAUSE_WINDOW_MS;
    return this.#pauses.filter(({ endMs }) => endMs > sinceMs);
  }

  #linkTo(peer: ServerId): Link {
    let link = this.#links.get(peer);
    if (link === undefined) this.#links.set(peer, (link = new Link()));
    return link;
  }

  /**
   * Steps share synced writes. The first step after a timed one has ended opens a new write, so
   * timing it from the end of the write before gives one sync, without the wait for its turn.
   */
  #timed(onDurable: () => void): () => void {
    const isTimed = !this.#isTimingSync;
    this.#isTimingSync = true;
    if (this.#pendingSteps++ === 0) this.#diskSinceMs = this.#awakeMs();
    return () => {
      const awakeMs = this.#awakeMs();
      if (isTimed) this.#isTimingSync = false;
      if (isTimed && awakeMs - this.#diskSinceMs < SLOW_MS) endHang(this.#syncs);
      if (isTimed && awakeMs - this.#sampledAtMs >= SAMPLE_EVERY_MS) {
        addSample(this.#syncs, awakeMs - this.#diskSinceMs);
        this.#sampledAtMs = awakeMs;
      }
      this.#pendingSteps--;
      this.#diskSinceMs = awakeMs;
      onDurable();
    };
  }

  #writeIfIdle(): void {
    if (this.#pendingSteps > 0 || this.#awakeMs() - this.#diskSinceMs < IDLE_MS) return;
    this.store.submit({
      group: ROOT_GROUP,
      hardState: undefined,
      truncateFrom: undefined,
      base: undefined,
      snapshot: undefined,
      entries: [],
      onDurable: () => {},
    });
  }

  /** Resolves with undefined if the peer does not answer. */
  async probe(server: ServerId): Promise<ProbeAnswer | undefined> {
    const { clock, forwarder, timers } = this.#options;
    const ports = { clock, forwarder, timers, holders: NO_HOLDERS };
    const link = this.#linkTo(server);
    const sentMs = this.#awakeMs();
    link.silentSinceMs ??= sentMs;
    if (!this.#options.isReachable(server)) return undefined;
    const isTimed = !link.isTiming && sentMs - link.timedAtMs >= SAMPLE_EVERY_MS;
    if (isTimed) [link.isTiming, link.timedAtMs] = [true, sentMs];
    const call = { server, method: PROBE, request: { from: this.#options.self }, isProbe: true };
    const answer = await callPeer(ports, call, { timeoutMs: PROBE_TIMEOUT_MS });
    const atMs = this.#awakeMs();
    if (isTimed) link.isTiming = false;
    if (!answer.ok) {
      if (link.last !== undefined && link.last.atMs <= sentMs) link.last = undefined;
      return undefined;
    }
    if (isTimed) addSample(link.roundTrips, atMs - sentMs);
    if (link.hasHeard || link.last === undefined) link.losing = undefined;
    else if (answer.value.sentCount > link.last.sentCount)
      link.losing = { fromMs: link.losing?.fromMs ?? atMs, toMs: atMs };
    else if (atMs - (link.losing?.toMs ?? atMs) > 2 * PROBE_TIMEOUT_MS) link.losing = undefined;
    link.hasHeard = false;
    link.silentSinceMs = undefined;
    link.last = { ...answer.value, atMs };
    return answer.value;
  }
}

/** A lost probe must not change where other calls are routed. */
const NO_HOLDERS: PeerPorts["holders"] = {
  candidates: () => [],
  isSilent: () => false,
  onSilent: () => {},
  onAnswer: () => {},
};

/** Long samples come rarely, so they count twice. One that has hung decides the median alone. */
function addSample(samples: number[], ms: number): void {
  const weight = ms >= HUNG_MS ? Math.ceil(SAMPLES / 2) : ms >= SAMPLE_EVERY_MS ? 2 : 1;
  samples.push(...Array.from({ length: weight }, () => ms));
  samples.splice(0, samples.length - SAMPLES);
}

/** A disk that has synced quickly again acknowledges writes. It stays slow until outvoted. */
function endHang(samples: number[]): void {
  for (const [at, ms] of samples.entries()) samples[at] = Math.min(ms, HUNG_MS - 1);
}

/** 0 until there are enough samples to outvote one accident, and at least 1 from then on. */
function figureOf(samples: readonly number[]): number {
  return samples.length < SAMPLES / 2 ? 0 : Math.max(1, Math.round(medianOf(samples)));
}
