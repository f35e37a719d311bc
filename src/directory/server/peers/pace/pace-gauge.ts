/**
 * How fast the cluster is, and whether this server is much slower than its peers (law 43; decision
 * 0071). Timeouts follow the first, and the second makes the server give up its groups.
 *
 * A server judges only itself, in two steps. Its own delays make it a suspect. It is slow if a
 * majority of the servers, asked after that, have only a fraction of the same delay. So nobody is
 * blamed when all are slow, when the others have not measured, or when they cannot be asked.
 */

import type { ServerId } from "../../../../common/base/brands.ts";
import { AskedPatience } from "../../../../common/wire/asked-patience.ts";
import { FAST_PACE, type Pace } from "../../../raft/types.ts";
import type { Clock, Logger, LogStore } from "../../../replica/ports.ts";
import { DiskDelays, LinkDelays, type Round, SLOW_LINK_MS, SLOW_MS } from "./delays.ts";
import { type Load, OwnTime } from "./own-time.ts";
import { type PaceReport, type PeerAnswer, PeerReports, type Probe } from "./peer-reports.ts";

/** The delay after the first failure. Each further one doubles it, up to 16 minutes. */
const PROBATION_MS = 30_000;
const DOUBLINGS_MAX = 5;
/** So long without a failure, and the earlier ones are forgotten. */
export const FORGIVEN_MS = 1_800_000;

/** Of two like disks one can seem twice as slow, when its write waits for the one before. */
const SLOWER_BY = 4;
/** Peers are asked so often, and more often while something here is slow. */
const ASK_EVERY_MS = { calm: 1_000, alert: 250 };
/** No timeout follows a sync or a round trip beyond this. */
const FOLLOWED_MS_MAX = 2_500;
/** A server stays slow for so long after the last evidence. */
const SLOW_FOR_MS = 10_000;
/** The rounds that were open when a cut healed must have left the picture. */
const LINKS_CONFIRMED_MS = 2_000;
/** The groups that a server loses within this time are lost to one fault. */
const ONE_FAULT_MS = 5_000;
/** Load makes the log's writes wait, too. */
const SLOW_UNDER_LOAD_MS = 1_000;

/** In the order in which they explain each other. */
const CAUSES = ["pauses", "disk", "links"] as const;

export interface Slowness {
  readonly cause: (typeof CAUSES)[number];
  /** A sync, a round trip to a majority, or the sum of the pauses of the last 15 s. */
  readonly ownMs: number;
  /** The most that one of the faster peers has measured of the same. */
  readonly peersMs: number;
  readonly fasterPeers: readonly ServerId[];
}

interface Suspicion {
  readonly ownMs: number;
  /** What a peer has measured of the same; undefined: nothing that can be compared. */
  readonly ofPeer: (report: PaceReport, askedMs: number) => number | undefined;
}

export interface PaceGaugeOptions {
  readonly clock: Clock;
  readonly probe: Probe;
  readonly tickMs: number;
  /** The other servers that vote. */
  readonly voters: () => readonly ServerId[];
  readonly others: () => readonly ServerId[];
  /** See {@link PaceReport.patienceMs}. */
  readonly patienceMs: () => number;
  readonly logger: Logger;
}

export class PaceGauge {
  readonly #options: PaceGaugeOptions;
  readonly #time: OwnTime;
  readonly #peers: PeerReports;
  /** Of any server, because the crowd follows each new leader. */
  readonly #patience: AskedPatience;
  readonly #disk = new DiskDelays();
  readonly #links = new LinkDelays();
  readonly #slowSpells = new Probation(0);
  /** Any leader can be deposed once. */
  readonly #depositions = new Probation(1);
  readonly #suspected = new Map<Slowness["cause"], { sinceMs: number; shownMs?: number }>();
  #askedMs = -Infinity;
  #slowness: Slowness | undefined;
  #pace: Pace = FAST_PACE;
  #lastRound: Round | undefined;
  /** The last judgement found nothing slow, and nothing has been measured since. */
  #isCalm = false;

  constructor(options: PaceGaugeOptions) {
    this.#options = options;
    this.#time = new OwnTime(options.clock, options.tickMs);
    this.#patience = new AskedPatience(options.clock);
    this.#peers = new PeerReports(options.probe, () => this.#time.nowMs());
  }

  /** Why this server is much slower than its peers; undefined: it is not. */
  get slowness(): Slowness | undefined {
    return this.#slowness;
  }

  /** What a wait for a group's answer needs beyond its usual time. 0 in a fast cluster. */
  get slackMs(): number {
    return (3 * this.#pace.roundTripTicks + 2 * this.#pace.syncTicks) * this.#options.tickMs;
  }

  /** The time for which this process has run, without its pauses. */
  ownMs(): number {
    return this.#time.nowMs();
  }

  /** Whether that peer is slow or was lately, as far as it has said. */
  wantsNoGroups(server: ServerId): boolean {
    return this.#peers.current().some((one) => one.server === server && one.report?.wantsNoGroups);
  }

  /** The same store, with its writes timed. */
  timed(store: LogStore): LogStore {
    const disk = this.#disk;
    return {
      submit: (step) => {
        if (disk.pendingSinceMs !== undefined) return store.submit(step);
        const beganMs = (disk.pendingSinceMs = this.#time.nowMs());
        this.#isCalm = false;
        const onDurable = (): void => {
          const nowMs = this.#time.nowMs();
          disk.pendingSinceMs = undefined;
          disk.done.add(nowMs, nowMs - beganMs);
          step.onDurable();
        };
        store.submit({ ...step, onDurable });
      },
      close: () => store.close(),
    };
  }

  /** This server has lost a group that it did not hand over. */
  onDeposed(): void {
    const nowMs = this.#options.clock.nowMs();
    if (nowMs - this.#depositions.lastMs > ONE_FAULT_MS) this.#depositions.begin(nowMs);
  }

  report(): PaceReport {
    const nowMs = this.#time.nowMs();
    const { last } = this.#disk.done;
    const isDeposed = this.#depositions.isRunning(this.#options.clock.nowMs());
    return {
      syncMs: Math.ceil(this.#disk.presentMs(nowMs)),
      syncAgeMs: last && Math.ceil(Math.max(0, nowMs - last.endedMs)),
      roundTripMs: Math.ceil(this.#links.worstMs(nowMs)),
      pausedMs: Math.ceil(this.#time.pausedMs),
      wantsNoGroups: this.#pace.standsLast || isDeposed,
      patienceMs: this.#options.patienceMs(),
    };
  }

  /**
   * Called after a tick. Returns how many tick intervals the server may sleep: as many as it wants,
   * unless something is slow or a probe is being timed.
   */
  allowSleep(wantedTicks: number): number {
    if (wantedTicks === 1 || !this.#isCalm || !this.#time.maySleep) return 1;
    this.#time.sleep(wantedTicks);
    return wantedTicks;
  }

  tick(load: Load, takesPart: boolean, plannedMs: number): Pace {
    this.#time.tick(load, plannedMs);
    const nowMs = this.#time.nowMs();
    const isAskDue = nowMs - this.#askedMs >= ASK_EVERY_MS.calm;
    // Time alone only makes old delays fade, so most ticks of an idle server end here.
    if (this.#isCalm && !isAskDue && this.#time.suspectMs === undefined) return this.#pace;
    const voters = this.#options.voters();
    const answers = this.#peers.current().filter(({ server }) => voters.includes(server));
    const majority = Math.floor((voters.length + 1) / 2) + 1;
    for (const { report } of answers) this.#patience.note(report?.patienceMs);
    this.#conclude(CAUSES.map((cause) => this.#judge(cause, answers, majority)).find(Boolean));
    if (takesPart) this.#askIfDue(voters, majority);
    // A peer that reports nothing is taken to have a disk like ours, but not to share its hang.
    const likeOursMs = this.#disk.done.presentMs(nowMs);
    const syncsMs = answers.map(({ report }) => report?.syncMs ?? likeOursMs);
    const fastest = [this.#disk.presentMs(nowMs), ...syncsMs].toSorted((a, b) => a - b);
    this.#pace = {
      roundTripTicks: this.#toTicks(this.#links.done.presentMs(nowMs)),
      syncTicks: this.#toTicks(fastest[majority - 1] ?? likeOursMs),
      standsLast: this.#slowSpells.isRunning(this.#options.clock.nowMs()),
      crowdTicks: Math.floor(this.#patience.ms / this.#options.tickMs),
      holdsTime: false,
    };
    this.#isCalm = this.#findsNothing(Math.max(...fastest, this.#links.worstMs(nowMs)));
    return this.#pace;
  }

  #findsNothing(worstMs: number): boolean {
    const isRoundOpen = this.#lastRound !== undefined && this.#lastRound.tookMs === undefined;
    if (isRoundOpen || this.#disk.pendingSinceMs !== undefined) return false;
    if (this.#suspected.size > 0 || this.#slowness || this.#pace.standsLast) return false;
    const slowestMs = Math.max(worstMs, ...this.#links.latestMs(this.#time.nowMs()));
    return slowestMs < Math.min(this.#options.tickMs, SLOW_LINK_MS);
  }

  #toTicks(ms: number): number {
    return Math.floor(Math.min(ms, FOLLOWED_MS_MAX) / this.#options.tickMs);
  }

  #askIfDue(voters: readonly ServerId[], majority: number): void {
    const nowMs = this.#time.nowMs();
    const isAlert = this.#suspected.size > 0 || this.#links.latestMs(nowMs).some(isSlow);
    if (nowMs - this.#askedMs < ASK_EVERY_MS[isAlert ? "alert" : "calm"]) return;
    this.#askedMs = nowMs;
    this.#patience.note(this.#options.patienceMs());
    const round = voters.length > 0 ? this.#links.begin(nowMs) : undefined;
    this.#lastRound = round;
    let missing = majority - 1;
    for (const server of this.#options.others()) {
      void this.#peers.ask(server).then((hasAnswered) => {
        this.#isCalm = false;
        const isLast = hasAnswered && voters.includes(server) && --missing === 0;
        if (isLast && round !== undefined) this.#links.end(round, this.#time.nowMs());
      });
    }
  }

  #suspicion(cause: Slowness["cause"], nowMs: number): Suspicion | undefined {
    const { isOverloaded, suspectMs } = this.#time;
    switch (cause) {
      case "pauses":
        return suspectMs ? { ownMs: suspectMs, ofPeer: ({ pausedMs }) => pausedMs } : undefined;
      case "disk": {
        const atMs = this.#disk.slowWriteAtMs(nowMs, isOverloaded ? SLOW_UNDER_LOAD_MS : SLOW_MS);
        if (atMs === undefined) return undefined;
        return {
          ownMs: this.#disk.presentMs(nowMs),
          // The disk of a peer that has not written since may have become as slow.
          ofPeer: ({ syncMs, syncAgeMs = Infinity }, askedMs) =>
            askedMs - syncAgeMs >= atMs - SLOW_MS ? syncMs : undefined,
        };
      }
      case "links": {
        const ownMs = this.#links.typicalMs(nowMs);
        if (isOverloaded || !isSlow(ownMs)) return undefined;
        return { ownMs, ofPeer: ({ roundTripMs }) => roundTripMs };
      }
    }
  }

  #judge(
    cause: Slowness["cause"],
    answers: readonly PeerAnswer[],
    majority: number,
  ): Slowness | undefined {
    const nowMs = this.#time.nowMs();
    const suspicion = this.#suspicion(cause, nowMs);
    if (suspicion === undefined) return void this.#suspected.delete(cause);
    const { ownMs, ofPeer } = suspicion;
    const { sinceMs = nowMs, shownMs = nowMs } = this.#suspected.get(cause) ?? {};
    const faster = answers.flatMap(({ server, askedMs, report }) => {
      const ms = report && askedMs >= sinceMs ? ofPeer(report, askedMs) : undefined;
      return ms !== undefined && ms * SLOWER_BY <= ownMs ? [{ server, ms }] : [];
    });
    const isShown = faster.length >= majority;
    this.#suspected.set(cause, isShown ? { sinceMs, shownMs } : { sinceMs });
    if (!isShown || (cause === "links" && nowMs - shownMs < LINKS_CONFIRMED_MS)) return undefined;
    const peersMs = Math.max(...faster.map(({ ms }) => ms));
    const fasterPeers = faster.map(({ server }) => server);
    return { cause, ownMs: Math.round(ownMs), peersMs, fasterPeers };
  }

  #conclude(shown: Slowness | undefined): void {
    const { clock, logger } = this.#options;
    const nowMs = clock.nowMs();
    if (shown === undefined) {
      if (this.#slowness === undefined || nowMs - this.#slowSpells.lastMs < SLOW_FOR_MS) return;
      logger.info("serverNoLongerSlow", { cause: this.#slowness.cause });
      this.#slowness = undefined;
      return;
    }
    if (this.#slowness === undefined) {
      const { cause, ownMs, peersMs } = shown;
      logger.warn("serverSlow", { cause, ownMs, peersMs });
      this.#slowSpells.begin(nowMs);
    }
    this.#slowSpells.extend(nowMs);
    this.#slowness = shown;
  }
}

function isSlow(ms: number): boolean {
  return ms >= SLOW_LINK_MS;
}

// The growing delay after which a server that failed as a leader is given groups again (law 43).

export class Probation {
  readonly #free: number;
  #failures = 0;
  #lastMs = -Infinity;

  /** The first `free` failures cost nothing. */
  constructor(free: number) {
    this.#free = free;
  }

  /** When a failure was last seen. */
  get lastMs(): number {
    return this.#lastMs;
  }

  begin(nowMs: number): void {
    this.#failures = nowMs - this.#lastMs > FORGIVEN_MS ? 1 : this.#failures + 1;
    this.#lastMs = nowMs;
  }

  /** The failure goes on, and the delay counts from its end. */
  extend(nowMs: number): void {
    this.#lastMs = nowMs;
  }

  isRunning(nowMs: number): boolean {
    const doublings = Math.min(this.#failures - this.#free - 1, DOUBLINGS_MAX);
    return doublings >= 0 && nowMs - this.#lastMs < PROBATION_MS * 2 ** doublings;
  }
}
