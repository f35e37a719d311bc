/** What every scenario gets: the two contestants, the sizes of the run, and how to take turns. */

import type { Cleanups } from "../kit/processes/cleanups.ts";
import type { EtcdCluster } from "./clusters/etcd-cluster.ts";
import type { OurCluster } from "./clusters/our-cluster.ts";
import type { Profiles } from "./clusters/profiles.ts";
import type { LoadReading } from "./load/load.ts";
import { type Measured, overRounds, type RowHead } from "./report/results.ts";
import { warmUp } from "./run/warm-up.ts";
import { median } from "./statistics.ts";
import { GrantPool } from "./writes/grant-pool.ts";

export interface Sizes {
  /** Unrecorded rounds, where there is no rate to watch. With 0, nothing is warmed up. */
  readonly warmUpRounds: number;
  readonly rounds: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
  /** Ranges to grant, which must last for one round. */
  readonly ranges: number;
  /** In one route cache. */
  readonly cachedRanges: number;
  /** Of an owner whose clients might stampede. */
  readonly ownerLeaseMs: number;
  readonly kills: number;
  readonly pauses: number;
  /** Between two outages, so that the one that was away is a quiet follower again. */
  readonly settleMs: number;
  /** How long a gray failure lasts. */
  readonly faultMs: number;
  readonly nodes: number;
  readonly rangesPerNode: number;
  readonly renewIntervalMs: number;
  /** Of those that are left to end. */
  readonly expiryLeaseMs: number;
  readonly overloadMs: number;
  /** Of the larger map in the scenarios that measure growth. The smaller has a tenth. */
  readonly largeRanges: number;
  /** The ranges of a keyspace whose nodes replicate their data. */
  readonly replicatedRanges: number;
  /** The nodes that `deploy` and `deploy-warm` restart, at most six. */
  readonly deployedNodes: number;
  /** The real nodes of the larger fleet. The smaller has a tenth. */
  readonly fleetNodes: number;
  /** The most nodes in a fleet of `fleet-limited`. */
  readonly limitedNodesMax: number;
  /** The CPU limit of its servers, in percent of what the idle leader uses. */
  readonly roomPercent: number;
  readonly idleNodes: number;
  /** Of the idle cluster that has many. A multiple of five. */
  readonly keyspaces: number;
}

export interface Finding {
  readonly ours: Measured;
  readonly peer: Measured | undefined;
  readonly note: string;
}

interface ScenarioHead {
  readonly name: string;
  readonly rows: readonly RowHead[];
  /** It measures this checkout's source in its own process, so no release can run beside it. */
  readonly isOfSource?: boolean;
}

/** Each answers one finding for each row, in order. */
export type Scenario = ScenarioHead &
  (
    | { readonly run: (bench: Bench) => Promise<readonly Finding[]> }
    /** Without the shared servers. */
    | { readonly runAlone: (setting: Setting) => Promise<readonly Finding[]> }
  );

/** Something that goes on by itself until it is stopped. */
export interface BackgroundLoad {
  readonly start: () => void;
  /** Answers how many calls were answered per second; rejects when one was refused. */
  readonly stop: () => Promise<number>;
  readonly close: () => void;
}

export interface Setting {
  readonly sizes: Sizes;
  /** Whether etcd is wanted and installed. */
  readonly withPeer: boolean;
  /** Whether the libraries are compared with the last release. */
  readonly withRelease: boolean;
  /** Only the rows of the performance page count, so a long scenario leaves its others out. */
  readonly isForPage: boolean;
  readonly profiles: Profiles;
  readonly cleanups: Cleanups;
  readonly say: (line: string) => void;
  /** Called after a round. With `--vs RELEASE`, it waits while the other builds have theirs. */
  readonly endTurn: () => Promise<void>;
}

export interface Turns<T> {
  readonly what: string;
  /** Fewer than the run has, for a scenario whose rounds are long. */
  readonly rounds?: number;
  /** A fixed warm-up. By default it lasts until the `perSecond` of the results is steady. */
  readonly warmUpRounds?: number;
  /** Before each of our rounds, outside of the CPU profile. */
  readonly prepare?: () => Promise<void>;
  /** Processes to profile beside the servers, by name. */
  readonly profiled?: Readonly<Record<string, number>>;
  readonly ours: () => Promise<T>;
  readonly peer: ((peer: EtcdCluster) => Promise<T>) | undefined;
  /** A third contestant. */
  readonly beside?: { readonly name: string; readonly run: () => Promise<T> } | undefined;
  readonly show: (result: T) => string;
}

/** The recorded rounds of each contestant; none for one that did not run. */
export type Rounds<T> = Readonly<Record<"ours" | "peer" | "beside", T[]>>;

export class Bench {
  readonly ours: OurCluster;
  readonly peer: EtcdCluster | undefined;
  readonly sizes: Sizes;
  readonly say: (line: string) => void;
  readonly cleanups: Cleanups;
  readonly profiles: Profiles;
  readonly setting: Setting;
  #pool: GrantPool | undefined;

  constructor(setting: Setting, ours: OurCluster, peer: EtcdCluster | undefined) {
    this.setting = setting;
    this.cleanups = setting.cleanups;
    this.profiles = setting.profiles;
    this.sizes = setting.sizes;
    this.say = setting.say;
    this.ours = ours;
    this.peer = peer;
  }

  /** The ranges of this cluster that are granted: at least so many. */
  async pool(ranges: number = this.sizes.ranges): Promise<GrantPool> {
    this.#pool ??= await GrantPool.make(this.ours.client);
    await this.#pool.growTo(Math.ceil(ranges));
    return this.#pool;
  }

  /** Ours, theirs, ours, theirs. Our last round is the one that is profiled. */
  async takeTurns<T>(turns: Turns<T>): Promise<Rounds<T>> {
    const { what, beside, peer, rounds = this.sizes.rounds } = turns;
    const etcd = this.peer;
    const ours = async (isLast: boolean): Promise<T> => {
      await turns.prepare?.();
      if (!isLast) return turns.ours();
      return this.profiles.during(what, this.ours, turns.ours, turns.profiled);
    };
    const sides: Side<T>[] = [{ key: "ours", name: "Cadastre", run: ours }];
    if (etcd && peer) sides.push({ key: "peer", name: "etcd", run: () => peer(etcd) });
    if (beside) sides.push({ key: "beside", name: beside.name, run: () => beside.run() });
    await this.#warmUp(turns, sides);
    const results: Rounds<T> = { ours: [], peer: [], beside: [] };
    for (let round = 1; round <= rounds; round++) {
      for (const { key, name, run } of sides) {
        const result = await run(round === rounds);
        this.say(`${what}: round ${round} of ${rounds}: ${name} ${turns.show(result)}`);
        results[key].push(result);
      }
      await this.setting.endTurn();
    }
    return results;
  }

  async #warmUp<T>(turns: Turns<T>, sides: readonly Side<T>[]): Promise<void> {
    const contestants = sides.map(({ key, name, run }) => {
      const round = async (): Promise<number> => {
        const result = await run(false);
        this.say(`${turns.what}: warm-up: ${name} ${turns.show(result)}`);
        await this.setting.endTurn();
        return (result as Partial<Rate>).perSecond ?? 0;
      };
      return { name, round, isPrecompiled: key === "peer" };
    });
    if (turns.warmUpRounds === undefined && this.sizes.warmUpRounds > 0) {
      for (const name of await warmUp(contestants)) {
        this.say(`${turns.what}: the rate of ${name} is NOT STEADY after the longest warm-up`);
      }
    }
    for (let left = turns.warmUpRounds ?? 0; left > 0; left--) {
      for (const { round } of contestants) await round();
    }
  }
}

interface Side<T> {
  readonly key: keyof Rounds<T>;
  readonly name: string;
  readonly run: (isLast: boolean) => Promise<T>;
}

/** One figure of each round, for both contestants. */
export function findingOf<T>(
  { ours, peer }: { readonly ours: readonly T[]; readonly peer: readonly T[] },
  figure: (result: T) => number,
  note = "",
): Finding {
  const theirs = peer.length === 0 ? undefined : overRounds(peer.map(figure));
  return { ours: overRounds(ours.map(figure)), peer: theirs, note };
}

export type Rate = Pick<LoadReading, "perSecond" | "cores">;

/** "leader 350, follower 100, follower 98, generator 11 us": medians over the rounds. */
export function cpuText(readings: readonly Rate[]): string {
  const parts = Object.keys(readings[0]?.cores ?? {}).map((name) => {
    const us = readings.map(({ cores, perSecond }) => (1e6 * (cores[name] ?? 0)) / perSecond);
    return `${name.replace(/ \d+$/, "")} ${Number(median(us).toPrecision(3))}`;
  });
  return `${parts.join(", ")} us`;
}

export function cpuNote({ ours, peer }: Record<"ours" | "peer", readonly Rate[]>): string {
  const theirs = peer.length === 0 ? "" : `; with etcd: ${cpuText(peer)}`;
  return `CPU time per operation: ${cpuText(ours)}${theirs}`;
}

/** The ids of a cluster's processes, apart by what they do. */
export function watchedPids(
  leaderPid: number,
  pids: readonly number[],
): Readonly<Record<string, readonly number[]>> {
  const followers = pids.filter((pid) => pid !== leaderPid);
  const named = followers.map((pid, at) => [`follower ${at + 1}`, [pid]] as const);
  return { leader: [leaderPid], ...Object.fromEntries(named) };
}
