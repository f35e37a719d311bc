/**
 * The evidence that crashes give against ranges (law 44). A case is a set of ranges that were all
 * present at the same crashes. Failover scatters a dead process's ranges, so when another process
 * dies with some of them, those form a smaller case, which explains both crashes. The rest of the
 * old case, and the second process's own ranges, are not blamed.
 *
 * A bad release leaves the same trail by chance. What tells the two apart is a witness: a process
 * that had been serving well, and crashed soon after the ranges arrived.
 */

import type { Revision } from "../../../common/base/brands.ts";
import type { RangeSlot } from "../../machine/shard/types.ts";
import type { Moment, Run } from "../processes.ts";
import { type Suspects, trialDelayMs, BLAME_TUNING as TUNING } from "./types.ts";

/** A case is remembered for so long after it has last had a suspect, or else after its crash. */
const MEMORY_MS = TUNING.killMsMax + 60_000;
const CRASHES_KEPT = 32;
/** A trial that is due need not wait longer than a hand-over takes. */
const EVACUATION_MS = 5_000;

export interface Crash {
  /** The first of its nodes' ids, which names the member across its restarts. */
  readonly name: string;
  readonly atMs: number;
  /** When the process was last known to live. */
  readonly aliveAtMs: number;
  /** undefined: it never held a range. */
  readonly servingSinceMs: number | undefined;
  readonly ranMs: number;
  /** How long the process had to serve to count as established. */
  readonly provingMs: number;
  /** A later crash has continued its case. */
  isFollowed: boolean;
}

/** The ranges that a crashed process had accepted: by id, when each was granted. */
export type Present = ReadonlyMap<string, number>;

export interface Sight extends Moment {
  readonly runs: ReadonlyMap<string, Run>;
  readonly grantedAtMs: (epoch: Revision) => number;
  readonly isReleaseSuspect: boolean;
  readonly cleanStopAtMs: number;
}

interface Case {
  readonly caseId: number;
  /** The latest of them, oldest first. */
  readonly crashes: readonly Crash[];
  readonly crashCount: number;
  readonly victimIds: readonly string[];
  readonly hasWitness: boolean;
  readonly rangeIds: readonly string[];
  /** A range that one process has served for so long is cleared. */
  readonly probationMs: number;
  /** When the last process was given the ranges, and when its crash was noticed. */
  readonly triedAtMs: number;
  readonly atMs: number;
  /** How often its range has been parked, and for how long it is now. */
  readonly parkCount: number;
  readonly parkMs: number;
  /** By range id: the half of each range that is still a suspect. */
  readonly open: Map<string, number>;
  keptUntilMs: number;
}

export class Cases {
  suspects: readonly Suspects[] = [];
  /** The crashes that a suspect with a witness accounts for. */
  explained: ReadonlySet<Crash> = new Set();
  readonly #cases = new Map<number, Case>();
  readonly #byRange = new Map<string, Case>();
  #lastId = 0;

  of(rangeId: string): Suspects | undefined {
    const known = this.suspects.length === 0 ? undefined : this.#byRange.get(rangeId);
    const half = known?.open.get(rangeId);
    if (known === undefined || half === undefined) return undefined;
    return this.suspects.find((one) => one.caseId === known.caseId && one.half === half);
  }

  note(crash: Crash, present: Present): void {
    const { earlier, rangeIds } = this.#toBlame(crash, present);
    if (rangeIds.length === 0) return;
    if (earlier.length === 0 && this.#byRange.size + rangeIds.length > TUNING.rememberedMax) return;
    const triedAtMs = rangeIds.reduce((ms, id) => Math.max(ms, present.get(id) ?? ms), -Infinity);
    const next = nextCase(earlier[0], crash, { caseId: ++this.#lastId, rangeIds, triedAtMs });
    for (const { crashes, open } of earlier) {
      open.clear();
      for (const one of crashes) one.isFollowed = true;
    }
    this.#cases.set(next.caseId, next);
    for (const rangeId of rangeIds) this.#byRange.set(rangeId, next);
  }

  /** The suspects among the ranges, or else those with the most crashes. The worst case is first. */
  #toBlame(crash: Crash, present: Present): { earlier: Case[]; rangeIds: string[] } {
    const known = [...present].flatMap(([rangeId, grantedAtMs]) => {
      const one = this.#byRange.get(rangeId);
      if (one === undefined || crash.aliveAtMs - grantedAtMs > TUNING.killMsMax) return [];
      return [{ rangeId, one, rank: one.open.has(rangeId) ? Infinity : one.crashCount }];
    });
    if (known.length === 0) return { earlier: [], rangeIds: [...present.keys()] };
    const top = known.reduce((most, { rank }) => Math.max(most, rank), 0);
    const blamed = known.filter(({ rank }) => rank === top);
    const earlier = [...new Set(blamed.map(({ one }) => one))];
    earlier.sort((a, b) => b.crashCount - a.crashCount);
    return { earlier, rangeIds: blamed.map(({ rangeId }) => rangeId) };
  }

  /** Clears the ranges that have been served for long enough, and lists the remaining suspects. */
  review(sight: Sight): void {
    const [suspects, explained] = [[] as Suspects[], new Set<Crash>()];
    let looksLeft: number = TUNING.rangesMax;
    for (const one of [...this.#cases.values()].toReversed()) {
      const isDoubtful = sight.isReleaseSuspect && !one.hasWitness;
      if (isDoubtful || one.open.size > looksLeft) one.open.clear();
      looksLeft -= one.open.size;
      if (one.open.size > 0) suspects.push(...halvesOf(one, sight));
      if (one.open.size > 0) one.keptUntilMs = sight.nowMs + MEMORY_MS;
      if (one.open.size > 0 && one.hasWitness) for (const c of one.crashes) explained.add(c);
      if (sight.nowMs >= one.keptUntilMs) this.#forget(one);
    }
    this.suspects = suspects.toSorted((a, b) => a.caseId - b.caseId);
    this.explained = explained;
  }

  #forget(one: Case): void {
    this.#cases.delete(one.caseId);
    for (const id of one.rangeIds) if (this.#byRange.get(id) === one) this.#byRange.delete(id);
  }
}

function nextCase(
  last: Case | undefined,
  crash: Crash,
  own: Pick<Case, "caseId" | "rangeIds" | "triedAtMs">,
): Case {
  const { rangeIds, triedAtMs } = own;
  const killMs = last === undefined ? 0 : Math.max(0, crash.aliveAtMs - triedAtMs);
  const beforeMs = triedAtMs - (crash.servingSinceMs ?? triedAtMs);
  const isWitness = last !== undefined && beforeMs >= Math.max(crash.provingMs, killMs);
  const crashCount = (last?.crashCount ?? 0) + 1;
  const victimIds = [...new Set([...(last?.victimIds ?? []), crash.name])].slice(-CRASHES_KEPT);
  const isSuspect = victimIds.length > 1;
  const isAlone = isSuspect && rangeIds.length === 1 && crashCount >= TUNING.crashCount;
  const isSingledOut = isAlone && (isWitness || last?.rangeIds.length === 1);
  const parkCount = last?.parkCount ?? 0;
  return {
    ...own,
    crashes: [...(last?.crashes ?? []), crash].slice(-CRASHES_KEPT),
    crashCount,
    victimIds,
    hasWitness: isWitness || last?.hasWitness === true,
    probationMs: Math.max(last?.probationMs ?? TUNING.provenMs, 2 * killMs),
    atMs: crash.atMs,
    parkCount: parkCount + Number(isSingledOut),
    parkMs: isSingledOut ? trialDelayMs(parkCount, !isWitness) : 0,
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
    const { holders, unowned } = halves.get(half) ?? { holders: new Map(), unowned: new Map() };
    halves.set(half, { holders, unowned });
    const ownerId = slot.status.owner?.nodeId;
    if (ownerId !== undefined) holders.set(ownerId, (holders.get(ownerId) ?? 0) + 1);
    unowned.set(keyspace, (unowned.get(keyspace) ?? 0) + Number(ownerId === undefined));
  }
  const { caseId, crashCount, hasWitness, victimIds } = one;
  const facts = { caseId, crashCount, hasWitness, victimIds, isParked: one.parkMs > 0 };
  const waits = waitsOf(one, sight);
  const ranges = { rangeIds: [...one.open.keys()], isAlone: one.rangeIds.length === 1 };
  return [...halves].map(([half, places]) => Object.assign(places, facts, ranges, waits, { half }));
}

/** Only renewals prove that the owner has lived, because a dead one keeps its ranges for a lease. */
function isCleared({ probationMs }: Case, { status }: RangeSlot, sight: Sight): boolean {
  const run = status.owner && sight.runs.get(status.owner.nodeId);
  if (run === undefined || run.isOver || status.acceptedEpoch !== status.epoch) return false;
  const grantedAtMs = sight.grantedAtMs(status.epoch as number as Revision);
  return run.aliveAtMs - Math.max(grantedAtMs, run.startMs) >= probationMs;
}

function waitsOf(one: Case, sight: Sight): Pick<Suspects, "parkedMs" | "patienceMs"> {
  const left = (ms: number): number => Math.max(0, one.atMs + ms - sight.nowMs);
  // Two crashes in turn happen by chance, and must not delay the failover.
  if (one.crashCount < TUNING.crashCount) return { parkedMs: 0, patienceMs: 0 };
  // A clean stop since the last trial is the sign of a deploy, which may have brought the fix.
  const isDeployed = sight.cleanStopAtMs > one.triedAtMs;
  const isSure = one.hasWitness && !isDeployed;
  if (one.parkMs === 0) {
    // The more nodes they have crashed, the longer those take to restart and to become free.
    const doublings = isSure ? one.crashCount - TUNING.crashCount : 0;
    const patienceMs = Math.min(TUNING.trialMsMax, TUNING.patienceMs * 2 ** doublings);
    return { parkedMs: 0, patienceMs: left(patienceMs) };
  }
  // Every shard sees the same crashes. Trying their suspects at different times tells them apart.
  const spread = 1 + (((sight.shard.group - 1) * 0.618) % 1) / 2;
  const isShort = isDeployed || one.parkMs <= TUNING.doubtfulTrialMsMax;
  const parkMs = isShort ? Math.min(one.parkMs, TUNING.doubtfulTrialMsMax) : one.parkMs * spread;
  const dueMs = isDeployed ? Math.max(parkMs, sight.cleanStopAtMs - one.atMs) : parkMs;
  const patienceMs = left(dueMs + (isSure ? TUNING.trialMsMax : EVACUATION_MS));
  return { parkedMs: left(parkMs), patienceMs };
}
