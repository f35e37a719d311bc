/**
 * Blame: who is at fault when ranges are not served (laws 39 and 44, decision 0082). All policies
 * take their verdicts from here, as the fitness of a node and the suspicion on a range.
 *
 * A failure that a node reports names its range, and condition.ts and failed-ranges.ts keep those.
 * A crash names nothing, so it is laid to the smallest cause that explains it: a range if it has
 * followed that range from member to member (cases.ts), the release if most members crash for no
 * common reason, and otherwise the node.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { keyspaceProfile } from "../../../machine/root/state.ts";
import type { RangeRecord } from "../../../machine/shard/types.ts";
import { type Ending, type Moment, type Run, servedMs, sessionOf } from "../processes.ts";
import { STEP_WAITS, waitByAge } from "../../../../common/base/time/step-waits.ts";
import { Cases, type Crash, type Present } from "./cases.ts";
import { FailedRanges } from "./failed-ranges.ts";
import { byService, type Deploy, Services, servicesOf } from "./services.ts";
import { type NodeBlame, trialDelayMs, BLAME_TUNING as TUNING } from "./suspects.ts";

/** The crashes within this time are the evidence against a release. */
const RELEASE_WINDOW_MS = 180_000;
/** Processes whose ends are noticed closer together may have lost their power or their network. */
const TOGETHER_MS = 15_000;
/** The longest that a node's trial with one range lasts. */
const TRIAL_MS_MAX = 60_000;
/** Enough to reach the longest delay. */
const CRASHES_KEPT = 10;

export class Blame {
  readonly cases: Cases = new Cases();
  readonly failures: FailedRanges = new FailedRanges();
  /** The members that have crashed, while the release is the suspect. Otherwise none. */
  releaseVictimIds: readonly string[] = [];
  readonly #runs: ReadonlyMap<string, Run>;
  readonly #ageMs: (revision: Revision, nowMs: number) => number;
  /** By node id: its crashes in a row, oldest first. */
  readonly #records = new Map<string, readonly Crash[]>();
  /** The crashes that happened while the release was the suspect. */
  readonly #excused = new WeakSet<Crash>();
  /** The crashes after a sound run, when no other node of the service was doing better. */
  readonly #common = new WeakSet<Crash>();
  readonly #services: Services;
  #recent: Crash[] = [];

  constructor(
    runs: ReadonlyMap<string, Run>,
    ageMs: (revision: Revision, nowMs: number) => number,
  ) {
    this.#runs = runs;
    this.#ageMs = ageMs;
    this.#services = new Services(runs);
  }

  /** `lateIds` are the nodes whose last end was no crash, but a lapse that most have shared. */
  observe(moment: Moment, endings: readonly Ending[], lateIds: readonly string[] = []): void {
    const { nowMs } = moment;
    for (const nodeId of lateIds) this.#forgive(nodeId);
    const grantedAtMs = (epoch: Revision): number => nowMs - this.#ageMs(epoch, nowMs);
    this.#services.refresh(nowMs);
    for (const ending of endings) {
      if (ending.isClean) this.#noteCleanStop(ending, nowMs);
      else this.#noteCrash(ending, presentAt(moment, ending, grantedAtMs), nowMs);
    }
    this.#prune(nowMs);
    this.failures.prune(nowMs);
    const releases = this.#judgeReleases();
    this.releaseVictimIds = [...new Set([...releases.values()].flat())].toSorted(compareStrings);
    const isReleaseSuspect = ({ services }: Crash): boolean =>
      releases.size > 0 && [...services].some((one) => releases.has(one));
    for (const crash of this.#recent) if (isReleaseSuspect(crash)) this.#excused.add(crash);
    const deployOf = ({ services }: Crash): Deploy => this.#services.deployOf(services, nowMs);
    this.cases.review({ ...moment, grantedAtMs, isReleaseSuspect, deployOf, runs: this.#runs });
  }

  /** undefined: the node is not blamed, or its present process has outlasted its crashes. */
  ofNode(nodeId: string, nowMs: number): NodeBlame | undefined {
    const crashes = this.#ownCrashes(nodeId);
    const crashCount = crashes.length;
    const last = crashes.at(-1);
    if (last === undefined || crashCount < TUNING.crashCount || this.#common.has(last))
      return undefined;
    const run = this.#runs.get(nodeId);
    if (run === undefined || run.isOver) return { state: "sick", crashCount, trialInMs: undefined };
    const provingMs = provingMsAfter(crashes);
    if (servedMs(run) >= provingMs) return undefined;
    // A process that crashed without a range has failed no trial. Outlasting it is proof enough.
    const failedCount = crashes
      .filter((one) => !this.#common.has(one))
      .slice(TUNING.crashCount)
      .filter((one) => one.servingSinceMs !== undefined && !this.#excused.has(one)).length;
    const trialMs = Math.min(provingMs, TRIAL_MS_MAX);
    const delayMs = Math.max(
      provingMs - trialMs,
      trialDelayMs(failedCount, false),
      agedDelayMs(last, run),
    );
    const trialInMs = run.startMs + delayMs - nowMs;
    if (trialInMs > 0) return { state: "sick", crashCount, trialInMs };
    const hasPassed = servedMs(run) >= trialMs;
    return hasPassed ? undefined : { state: "onTrial", crashCount, trialInMs: undefined };
  }

  /** Whether the node's process has served for so long that its crash would make it a witness. */
  isEstablished(nodeId: string): boolean {
    const run = this.#runs.get(nodeId);
    if (run === undefined || run.isOver) return false;
    return servedMs(run) >= provingMsAfter(this.#ownCrashes(nodeId));
  }

  /** The nodes whose next crash is for the planner to judge, before anything is granted again. */
  watchedNodeIds(): string[] {
    const crashing = [...this.#records].filter(([, { length }]) => length >= TUNING.crashCount - 1);
    const hosts = this.cases.suspects.flatMap(({ holders }) => [...holders.keys()]);
    return [...new Set([...hosts, ...crashing.map(([nodeId]) => nodeId)])];
  }

  #ownCrashes(nodeId: string): readonly Crash[] {
    return this.#records.get(nodeId)?.filter((one) => !this.cases.explains(one)) ?? [];
  }

  #forgive(nodeId: string): void {
    const crashes = this.#records.get(nodeId) ?? [];
    this.#recent = this.#recent.filter((one) => one !== crashes.at(-1));
    if (crashes.length > 1) this.#records.set(nodeId, crashes.slice(0, -1));
    else this.#records.delete(nodeId);
  }

  #noteCleanStop({ runs }: Ending, nowMs: number): void {
    this.#services.noteCleanStop(runs, nowMs);
    for (const { nodeId } of runs) this.#records.delete(nodeId);
  }

  #noteCrash({ runs }: Ending, present: Present, nowMs: number): void {
    const [name = ""] = runs.map(({ nodeId }) => nodeId).toSorted(compareStrings);
    const aliveAtMs = Math.max(...runs.map((run) => run.aliveAtMs));
    const sinceMs = Math.min(...runs.map((run) => run.servingSinceMs ?? Infinity));
    const servingSinceMs = sinceMs === Infinity ? undefined : sinceMs;
    const ranMs = aliveAtMs - (servingSinceMs ?? Math.min(...runs.map((run) => run.startMs)));
    const provingMs = provingMsAfter(this.#ownCrashes(name));
    const times = { atMs: nowMs, aliveAtMs, servingSinceMs, ranMs, provingMs };
    const incarnation = runs.find(({ nodeId }) => nodeId === name)?.incarnation ?? 0;
    const earlier = this.#records.get(name)?.at(-1)?.process;
    const process =
      earlier?.incarnation === incarnation ? earlier : { incarnation, sinceMs: nowMs };
    const crash = { name, services: servicesOf(runs), ...times, process, isFollowed: false };
    if (this.#isCommon(crash)) this.#common.add(crash);
    this.cases.note(crash, present);
    if (ranMs < TUNING.runMs) this.#recent.push(crash);
    for (const { nodeId } of runs) {
      const crashes = [...(this.#records.get(nodeId) ?? []), crash].slice(-CRASHES_KEPT);
      if (ranMs < TUNING.runMs) this.#records.set(nodeId, crashes);
      else this.#records.delete(nodeId);
    }
  }

  /**
   * A deploy that kills its processes, or a network that fails again and again, ends every node's
   * runs alike. Blaming those that it reaches first would pile all ranges on the last.
   */
  #isCommon({ name, ranMs, services, servingSinceMs }: Crash): boolean {
    if (servingSinceMs === undefined || ranMs < TUNING.provenMs) return false;
    const isPeers = (other: Crash | undefined): boolean =>
      other !== undefined &&
      other.name !== name &&
      [...services].some((s) => other.services.has(s));
    if (this.#services.longestServedMs(services) >= TUNING.outlastFactor * ranMs) return false;
    for (const crashes of this.#records.values()) if (isPeers(crashes.at(-1))) return true;
    return false;
  }

  #prune(nowMs: number): void {
    this.#recent = this.#recent.filter(({ atMs }) => nowMs - atMs < RELEASE_WINDOW_MS);
    for (const [nodeId, crashes] of this.#records) {
      const run = this.#runs.get(nodeId);
      const last = crashes.at(-1);
      const agoMs = nowMs - (last?.atMs ?? 0) - (last && run ? agedDelayMs(last, run) : 0);
      const isOver =
        run === undefined
          ? agoMs > TUNING.runMs
          : servedMs(run) > TUNING.runMs || agoMs > STEP_WAITS.crashTrial.maxMs + 2 * TUNING.runMs;
      if (isOver) this.#records.delete(nodeId);
    }
  }

  /** By service: the members that have crashed, if its release is the suspect. */
  #judgeReleases(): ReadonlyMap<string, readonly string[]> {
    const releases = new Map<string, readonly string[]>();
    const crashes = this.#recent.filter((one) => !this.cases.explains(one));
    if (crashes.length < TUNING.crashCount) return releases;
    const established = [...this.#runs.values()].filter(({ nodeId }) => this.isEstablished(nodeId));
    const sound = byService(established, (run) => servicesOf([run]));
    for (const [service, own] of byService(crashes, ({ services }) => services)) {
      const failing = this.#failingApart(own);
      const members = new Set(sound.get(service)?.map(({ member, nodeId }) => member ?? nodeId));
      if (failing.length > Math.max(1, members.size)) releases.set(service, failing);
    }
    return releases;
  }

  /** A range kills one process after another. A release kills several, on separate trails. */
  #failingApart(crashes: readonly Crash[]): readonly string[] {
    const spanMs = (crashes.at(-1)?.atMs ?? 0) - (crashes[0]?.atMs ?? 0);
    if (crashes.length < TUNING.crashCount || spanMs <= TOGETHER_MS) return [];
    const unrelated = new Set(crashes.flatMap(({ isFollowed, name }) => (isFollowed ? [] : name)));
    return [...unrelated].filter((id) => this.#records.has(id) && !this.isEstablished(id));
  }
}

/** The first run of a row may have been sound for long, so it says nothing about the loop. */
function provingMsAfter(crashes: readonly Crash[]): number {
  const ranMs = crashes.slice(1).map((crash) => crash.ranMs);
  return Math.max(TUNING.provenMs, TUNING.outlastFactor * Math.max(0, ...ranMs));
}

/** A range that was granted and never accepted was not used, and cannot be the cause. */
function presentAt(
  { root, shard }: Moment,
  { losses, runs }: Ending,
  grantedAtMs: (epoch: Revision) => number,
): Present {
  const isAutomatic = (id: number): boolean =>
    keyspaceProfile(root, id).policy.placement === "auto";
  const lost = losses.filter(({ keyspaceId }) => isAutomatic(keyspaceId));
  const held = runs
    .flatMap((run) => [...(sessionOf(shard, run)?.held.entries() ?? [])])
    .flatMap(([keyspaceId, slots]) => (isAutomatic(keyspaceId) ? [slots] : []));
  const sizes = [...lost.map(({ changes }) => changes.length), ...held.map(({ size }) => size)];
  const present = new Map<string, number>();
  if (sizes.reduce((sum, size) => sum + size, 0) > TUNING.rangesMax) return present;
  const add = (range: RangeRecord | undefined): void => {
    if (range === undefined || range.acceptedEpoch !== range.epoch) return;
    present.set(range.rangeId, grantedAtMs(range.epoch as number as Revision));
  };
  for (const { changes } of lost) for (const { before } of changes) add(before);
  for (const slots of held) for (const { record } of slots.values()) add(record);
  return present;
}

/** A process that keeps losing its leases is tried ever more rarely, until it is restarted. */
function agedDelayMs({ atMs, process }: Crash, { incarnation }: Run): number {
  if (process?.incarnation !== incarnation) return 0;
  return waitByAge(atMs - process.sinceMs);
}
