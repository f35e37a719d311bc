/**
 * The evidence that crashes give against ranges (law 44). A case is a set of ranges that were all
 * present at the same crashes, so each crash divides the cases that it touches. Failover scatters a
 * dead process's ranges, and when another process dies with some of them, those explain both
 * crashes. A case is not suspect if another was present at all its crashes, and at more.
 *
 * A bad release leaves the same trail by chance. What tells the two apart is a witness: a process
 * that had been serving well, and crashed soon after the ranges arrived.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import type { RangeSlot } from "../../../machine/shard/types.ts";
import type { Moment, Run } from "../processes.ts";
import type { Deploy } from "./services.ts";
import { STEP_WAITS } from "../../../../common/base/time/step-waits.ts";
import { type Suspects, trialDelayMs, BLAME_TUNING as TUNING } from "./suspects.ts";

/** A case is remembered for so long after it has last had a suspect, or else after its crash. */
const MEMORY_MS = TUNING.killMsMax + 60_000;
const CRASHES_KEPT = 32;
/** The most cases that one crash makes suspect. */
const BLAMED_MAX = 4;
/** A trial that is due need not wait longer than a hand-over takes. */
const EVACUATION_MS = 5_000;
/** A deploy counts as under way for so long after it has stopped a node. */
const DEPLOY_STEP_MS = 60_000;
/** After so many early trials have failed, stops look less like a deploy than an autoscaler. */
const EARLY_TRIALS = 2;

export interface Crash {
  /** The first of its nodes' ids, which names the member across its restarts. */
  readonly name: string;
  readonly services: ReadonlySet<string>;
  readonly atMs: number;
  /** When the process was last known to live. */
  readonly aliveAtMs: number;
  /** undefined: it never held a range. */
  readonly servingSinceMs: number | undefined;
  readonly ranMs: number;
  /** How long the process had to serve to count as established. */
  readonly provingMs: number;
  /** The incarnation, and when that one first lost its leases in this row of crashes. */
  readonly process?: { readonly incarnation: number; readonly sinceMs: number };
  /** A later crash has continued its case. */
  isFollowed: boolean;
}

/** The ranges that a crashed process had accepted: by id, when each was granted. */
export type Present = ReadonlyMap<string, number>;

export interface Sight extends Moment {
  readonly runs: ReadonlyMap<string, Run>;
  readonly grantedAtMs: (epoch: Revision) => number;
  /** Both are about the services of the crashed process. */
  readonly isReleaseSuspect: (crash: Crash) => boolean;
  readonly deployOf: (crash: Crash) => Deploy;
}

interface Case {
  readonly caseId: number;
  /** The latest of them, oldest first. */
  readonly crashes: readonly Crash[];
  readonly crashCount: number;
  readonly victimIds: readonly string[];
  readonly hasWitness: boolean;
  readonly rangeIds: readonly string[];
  /** It has one range, which was the only suspect at the last crash. */
  readonly wasAlone: boolean;
  /** A range that one process has served for so long is cleared. */
  readonly probationMs: number;
  /** When the last process was given the ranges, and its crash. */
  readonly triedAtMs: number;
  readonly crash: Crash;
  /** How often its range has been parked, and for how long it is now. */
  readonly parkCount: number;
  readonly parkMs: number;
  /** How often it has been tried before its time. */
  readonly earlyCount: number;
  /** By range id: the half of each range that is still a suspect. */
  readonly open: Map<string, number>;
  keptUntilMs: number;
}

/** The ranges of one case, or of none, that a crashed process had. */
interface Part {
  readonly last: Case | undefined;
  readonly rangeIds: string[];
  /** When the last of them was granted. */
  triedAtMs: number;
}

type Waits = Pick<Suspects, "parkedMs" | "patienceMs" | "hostlessMs">;

export class Cases {
  suspects: readonly Suspects[] = [];
  /** The crashes of the suspects that have a witness, and of all that were ever parked with one. */
  #explained: ReadonlySet<Crash> = new Set();
  readonly #settled = new WeakSet<Crash>();
  readonly #cases = new Map<number, Case>();
  readonly #byRange = new Map<string, Case>();
  #lastId = 0;

  explains(crash: Crash): boolean {
    return this.#explained.has(crash) || this.#settled.has(crash);
  }

  of(rangeId: string): Suspects | undefined {
    const known = this.suspects.length === 0 ? undefined : this.#byRange.get(rangeId);
    const half = known?.open.get(rangeId);
    if (known === undefined || half === undefined) return undefined;
    return this.suspects.find((one) => one.caseId === known.caseId && one.half === half);
  }

  note(crash: Crash, present: Present): void {
    const parts = this.#divide(crash, present);
    const blamed = unexplained(parts, crash);
    for (const one of blamed[0]?.last?.crashes ?? []) one.isFollowed = true;
    for (const part of parts) {
      const { last, rangeIds } = part;
      if (last === undefined && this.#byRange.size + rangeIds.length > TUNING.rememberedMax)
        continue;
      // The crash speaks for the half of the case that was elsewhere.
      if (blamed.length === 1 && blamed[0] === part) last?.open.clear();
      for (const rangeId of rangeIds) last?.open.delete(rangeId);
      const share = blamed.includes(part) ? (blamed.length === 1 ? "all" : "some") : "none";
      const next = nextCase(++this.#lastId, part, crash, share);
      if (next.parkMs > 0 && next.hasWitness) for (const c of next.crashes) this.#settled.add(c);
      this.#cases.set(next.caseId, next);
      for (const rangeId of rangeIds) this.#byRange.set(rangeId, next);
    }
  }

  /** The ranges by their cases so far. The case with the most crashes is first. */
  #divide(crash: Crash, present: Present): Part[] {
    const parts = new Map<Case | undefined, Part>();
    for (const [rangeId, grantedAtMs] of present) {
      const isRecent = crash.aliveAtMs - grantedAtMs <= TUNING.killMsMax;
      const last = isRecent ? this.#byRange.get(rangeId) : undefined;
      const part = parts.get(last) ?? { last, rangeIds: [], triedAtMs: grantedAtMs };
      part.rangeIds.push(rangeId);
      part.triedAtMs = Math.max(part.triedAtMs, grantedAtMs);
      parts.set(last, part);
    }
    const countOf = ({ last }: Part): number => last?.crashCount ?? 0;
    return [...parts.values()].toSorted((a, b) => countOf(b) - countOf(a));
  }

  /** Clears the ranges that have been served for long enough, and lists the remaining suspects. */
  review(sight: Sight): void {
    const [suspects, explained] = [[] as Suspects[], new Set<Crash>()];
    let looksLeft: number = TUNING.rangesMax;
    for (const one of [...this.#cases.values()].toReversed()) {
      const isDoubtful = !one.hasWitness && sight.isReleaseSuspect(one.crash);
      if (isDoubtful || one.open.size > looksLeft) one.open.clear();
      looksLeft -= one.open.size;
      if (one.open.size > 0) suspects.push(...halvesOf(one, sight));
      if (one.open.size > 0) one.keptUntilMs = sight.nowMs + MEMORY_MS;
      if (one.open.size > 0 && one.hasWitness) for (const c of one.crashes) explained.add(c);
      if (sight.nowMs >= one.keptUntilMs) this.#forget(one);
    }
    this.suspects = suspects.toSorted((a, b) => a.caseId - b.caseId);
    this.#explained = explained;
  }

  #forget(one: Case): void {
    this.#cases.delete(one.caseId);
    for (const id of one.rangeIds) if (this.#byRange.get(id) === one) this.#byRange.delete(id);
  }
}

/**
 * The parts whose crashes no other part explains. Ranges that the process had served for their
 * whole probation are blamed only if it had none with a history that arrived later.
 */
function unexplained(parts: readonly Part[], { aliveAtMs }: Crash): Part[] {
  const known = parts.filter(({ last }) => last !== undefined);
  const recent = known.filter(
    ({ last, triedAtMs }) => aliveAtMs - triedAtMs < (last?.probationMs ?? 0),
  );
  const blamed: Part[] = [];
  for (const part of [recent, known, parts].find(({ length }) => length > 0) ?? []) {
    const own = part.last?.crashes ?? [];
    const isExplained = blamed.some(({ last }) => own.every((one) => last?.crashes.includes(one)));
    if (!isExplained && blamed.length < BLAMED_MAX) blamed.push(part);
  }
  return blamed;
}

/** `share` is how much of the blame for the crash falls on these ranges. */
function nextCase(
  caseId: number,
  { last, rangeIds, triedAtMs }: Part,
  crash: Crash,
  share: "all" | "some" | "none",
): Case {
  const killMs = last === undefined ? 0 : Math.max(0, crash.aliveAtMs - triedAtMs);
  const beforeMs = triedAtMs - (crash.servingSinceMs ?? triedAtMs);
  const isWitness =
    last !== undefined && share !== "none" && beforeMs >= Math.max(crash.provingMs, killMs);
  const crashCount = (last?.crashCount ?? 0) + 1;
  const victimIds = [...new Set([...(last?.victimIds ?? []), crash.name])].slice(-CRASHES_KEPT);
  const isSuspect = victimIds.length > 1 && share !== "none";
  const wasAlone = isSuspect && share === "all" && rangeIds.length === 1;
  const isSingledOut =
    wasAlone && crashCount >= TUNING.crashCount && (isWitness || last?.wasAlone === true);
  const parkCount = last?.parkCount ?? 0;
  const isEarly =
    last !== undefined &&
    last.parkMs > TUNING.doubtfulTrialMsMax &&
    triedAtMs < last.crash.atMs + last.parkMs;
  return {
    caseId,
    rangeIds,
    triedAtMs,
    wasAlone,
    crashes: [...(last?.crashes ?? []), crash].slice(-CRASHES_KEPT),
    crashCount,
    victimIds,
    hasWitness: isWitness || last?.hasWitness === true,
    probationMs: Math.max(last?.probationMs ?? TUNING.provenMs, share === "none" ? 0 : 2 * killMs),
    crash,
    parkCount: parkCount + Number(isSingledOut),
    parkMs: isSingledOut ? trialDelayMs(parkCount, !isWitness) : 0,
    earlyCount: (last?.earlyCount ?? 0) + Number(isEarly),
    open: new Map(isSuspect ? rangeIds.map((rangeId, at) => [rangeId, at % 2]) : []),
    keptUntilMs: crash.atMs + MEMORY_MS,
  };
}

function halvesOf(one: Case, sight: Sight): Suspects[] {
  const halves = new Map<number, Record<"holders" | "unowned", Map<string, number>>>();
  for (const [rangeId, half] of one.open) {
    const slot = sight.shard.rangesById.get(rangeId);
    const keyspace = slot && sight.shard.keyspaces.get(slot.keyspaceId)?.terms.name;
    if (slot === undefined || keyspace === undefined || isCleared(one, slot, sight)) {
      one.open.delete(rangeId);
      continue;
    }
    const { holders, unowned } = halves.get(half) ?? {
      holders: new Map<string, number>(),
      unowned: new Map<string, number>(),
    };
    halves.set(half, { holders, unowned });
    const ownerId = slot.status.owner?.nodeId;
    if (ownerId !== undefined) holders.set(ownerId, (holders.get(ownerId) ?? 0) + 1);
    unowned.set(keyspace, (unowned.get(keyspace) ?? 0) + Number(ownerId === undefined));
  }
  const { caseId, crashCount, hasWitness, victimIds } = one;
  const facts = { caseId, crashCount, hasWitness, victimIds, isParked: one.parkMs > 0 };
  const ranges = { rangeIds: [...one.open.keys()], isAlone: one.rangeIds.length === 1 };
  return [...halves].map(([half, places]) =>
    Object.assign(places, { half, ...facts, ...ranges }, waitsOf(one, half, sight)),
  );
}

/** Only renewals prove that the owner has lived. A dead one keeps its ranges for a lease. */
function isCleared({ probationMs }: Case, { status }: RangeSlot, sight: Sight): boolean {
  const run = status.owner && sight.runs.get(status.owner.nodeId);
  if (run === undefined || run.isOver || status.acceptedEpoch !== status.epoch) return false;
  const grantedAtMs = sight.grantedAtMs(status.epoch as number as Revision);
  return run.aliveAtMs - Math.max(grantedAtMs, run.startMs) >= probationMs;
}

function waitsOf(one: Case, half: number, sight: Sight): Waits {
  // Two crashes in turn happen by chance, and must not delay the failover.
  if (one.crashCount < TUNING.crashCount) return { parkedMs: 0, patienceMs: 0, hostlessMs: 0 };
  const { nowMs, shard } = sight;
  const deploy = sight.deployOf(one.crash);
  const doublings = deployDoublings(one, deploy);
  const parkedUntilMs = one.crash.atMs + parkMsOf(one, doublings, shard.group);
  const dueAtMs = Math.max(parkedUntilMs, deploy.upSinceMs);
  // The halves stop waiting one after the other, so that a crash still tells them apart.
  const patienceMs = one.parkMs > 0 ? EVACUATION_MS : TUNING.patienceMs * (1 + half);
  // The more nodes they have crashed, the longer those take to restart.
  const sureMs = TUNING.patienceMs * (1 + half) * 2 ** (one.crashCount - TUNING.crashCount);
  const isSure = one.hasWitness && (deploy.cleanStopAtMs < one.triedAtMs || doublings > 0);
  const hostlessMs = isSure ? Math.min(STEP_WAITS.crashTrial.maxMs, sureMs) : patienceMs;
  return {
    parkedMs: Math.max(0, parkedUntilMs - nowMs),
    patienceMs: Math.max(0, dueAtMs + patienceMs - nowMs),
    hostlessMs: Math.max(0, dueAtMs + hostlessMs - nowMs),
  };
}

/**
 * A clean stop is the sign of a deploy, which may bring the fix, also after the last trial. It cuts
 * the delay to the short one, doubled so many times. Infinity: no node has stopped.
 */
function deployDoublings({ earlyCount, triedAtMs }: Case, deploy: Deploy): number {
  if (deploy.cleanStopAtMs <= triedAtMs - DEPLOY_STEP_MS) return Infinity;
  const areAllReplaced = Math.min(deploy.cleanStopAtMs, deploy.upSinceMs) > triedAtMs;
  return areAllReplaced ? 0 : Math.max(0, earlyCount - EARLY_TRIALS + 1);
}

function parkMsOf({ parkMs }: Case, doublings: number, group: number): number {
  if (parkMs <= TUNING.doubtfulTrialMsMax) return parkMs;
  // Every shard sees the same crashes. Trying their suspects at different times tells them apart.
  const ownMs = parkMs * (1 + (((group - 1) * 0.618) % 1) / 2);
  return Math.min(ownMs, TUNING.doubtfulTrialMsMax * 2 ** doublings);
}
