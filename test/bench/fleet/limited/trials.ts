/**
 * The faults of `fleet-limited`, one after the other on the same fleet. The limit is lifted between
 * two of them, so that each begins with three servers and all ranges served.
 */

import { delay } from "../../../kit/processes/waiting.ts";
import { there } from "../../../kit/there.ts";
import type { Setting } from "../../bench.ts";
import { coresBetween, readCpu } from "../../load/load.ts";
import { pin } from "../cores.ts";
import { KINDS, type Messages, messagesBy } from "../messages.ts";
import type { Counts } from "../node-steps.ts";
import { CpuLimit } from "./cpu-limit.ts";
import type { Rig } from "./rigs.ts";

export const FAULTS = ["killed", "frozen", "stopped", "slowed", "paused", "stalled"] as const;
export type Fault = (typeof FAULTS)[number];

/** The faults of the leader, which must cost no lease. */
export const SIGNALS: Partial<Record<Fault, NodeJS.Signals>> = {
  killed: "SIGKILL",
  frozen: "SIGSTOP",
  stopped: "SIGTERM",
};

/** In units of `settleMs`, which is a second except in the short form. */
const TIMES = {
  /** After the ranges were given out, or a server has restarted. */
  settling: 10,
  idle: 15,
  /** Under the limit, before the fault. */
  calm: 5,
  /** Two leases, so that whatever the leader's fault makes lapse has lapsed. */
  leaderless: 20,
  slowed: 30,
  paused: 15,
  /** It outlasts the minute for which a leader holds log time, and the lease after that. */
  stalled: 90,
  /** A fleet has recovered once it has served everything for a whole lease. */
  steady: 10,
  recoveryMax: 60,
  /** Messages are counted over the busiest stretch of this length. */
  window: 10,
  sample: 0.5,
};
const SLOWED_SHARE = 0.25;

export interface Idle {
  /** Shares of a core. */
  readonly leader: number;
  readonly nodes: number;
  /** A second, of the whole fleet. */
  readonly messages: Messages;
}

export interface Trial {
  readonly fault: Fault;
  readonly lapsedNodes: number;
  readonly moved: number;
  /** From the end of a slowdown or pause. A fleet that does not recover gets the time watched. */
  readonly recoveryS: number;
  readonly hasRecovered: boolean;
  /** A second, of the whole fleet, in the busiest stretch. */
  readonly messages: Messages;
}

interface Sample extends Counts {
  readonly atMs: number;
}

export function settle({ sizes }: Setting): Promise<void> {
  return delay(TIMES.settling * sizes.settleMs);
}

export async function measureIdle({ sizes }: Setting, rig: Rig, leaderPid: number): Promise<Idle> {
  const watched = { leader: [leaderPid], nodes: Object.values(rig.nodes.pids) };
  const [first, before] = [await sampleOf(rig), readCpu(watched)];
  await delay(TIMES.idle * sizes.settleMs);
  const cores = coresBetween(before, readCpu(watched));
  const messages = ratesBetween(first, await sampleOf(rig));
  return { leader: there(cores["leader"]), nodes: there(cores["nodes"]), messages };
}

/** Each server gets `share` of a core. `repair` makes the fleet ready for another trial. */
export async function runTrial(setting: Setting, rig: Rig, fault: Fault, share: number) {
  const ms = (name: keyof typeof TIMES): number => TIMES[name] * setting.sizes.settleMs;
  const leaderPid = await rig.leaderPid();
  const limits = new Map(rig.pids().map((pid) => [pid, new CpuLimit(pid, share)]));
  const lift = setting.cleanups.add(() => limits.forEach((limit) => limit.lift()));
  await rig.nodes.mark();
  await delay(ms("calm"));
  const samples = [await sampleOf(rig)];
  const watchWhile = async (goesOn: (last: Sample) => boolean): Promise<void> => {
    do {
      await delay(ms("sample"));
      samples.push(await sampleOf(rig));
    } while (goesOn(there(samples.at(-1))));
  };
  const watchFor = (forMs: number, endMs = performance.now() + forMs): Promise<void> =>
    watchWhile(({ atMs }) => atMs < endMs);

  const signal = SIGNALS[fault];
  if (signal !== undefined) {
    // The limit would wake a frozen process.
    if (fault === "frozen") there(limits.get(leaderPid)).lift();
    process.kill(leaderPid, signal);
    await watchFor(ms("leaderless"));
  } else if (fault === "slowed") {
    for (const limit of limits.values()) limit.share = SLOWED_SHARE * share;
    await watchFor(ms("slowed"));
    for (const limit of limits.values()) limit.share = share;
  } else {
    await rig.nodes.pauseFor(ms(fault === "stalled" ? fault : "paused"));
    // A stretch that included the pause would hide the burst after it.
    samples[0] = { ...there(samples[0]), atMs: performance.now() };
  }

  const endedAtMs = performance.now();
  let lastGapMs = endedAtMs;
  const hasRecovered = (): boolean => lastGapMs - endedAtMs < ms("recoveryMax");
  if (signal === undefined) {
    await watchWhile(({ atMs, served }) => {
      if (served < rig.ranges) lastGapMs = atMs;
      return hasRecovered() && atMs - lastGapMs < ms("steady");
    });
  }
  await lift();
  const { lapsedNodes, moved } = there(samples.at(-1));
  const trial: Trial = {
    fault,
    lapsedNodes,
    moved,
    recoveryS: (lastGapMs - endedAtMs) / 1_000,
    hasRecovered: hasRecovered(),
    messages: busiestRates(samples, ms("window")),
  };
  const repair = async (): Promise<void> => {
    if (signal !== undefined) await rig.restart(leaderPid);
    pin("servers", rig.pids());
    await rig.nodes.untilServed(rig.ranges);
    await settle(setting);
  };
  return { trial, repair };
}

export function totalOf(messages: Messages): number {
  return KINDS.reduce((sum, kind) => sum + messages[kind], 0);
}

async function sampleOf({ nodes }: Rig): Promise<Sample> {
  return { ...(await nodes.read()), atMs: performance.now() };
}

function ratesBetween(first: Sample, last: Sample): Messages {
  const seconds = (last.atMs - first.atMs) / 1_000;
  return messagesBy((kind) => (last.messages[kind] - first.messages[kind]) / seconds);
}

function busiestRates(samples: readonly Sample[], windowMs: number): Messages {
  const stretches = samples.flatMap((first) => {
    const last = samples.find(({ atMs }) => atMs >= first.atMs + windowMs);
    return last === undefined ? [] : [ratesBetween(first, last)];
  });
  return stretches.reduce((most, one) => (totalOf(one) > totalOf(most) ? one : most));
}
