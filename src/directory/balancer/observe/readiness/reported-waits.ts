/**
 * Judges the waits that nodes report (law 50). A slow load and a hung one look alike on one node,
 * and so does a listener that is meant to run for ever. So a load can be overdue only once another
 * in its keyspace has finished, and the longest of those sets the limit.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import type { Session } from "../../../machine/shard/state.ts";
import type { KeyspaceTerms } from "../../../machine/shard/types.ts";
import type { Condition } from "../blame/condition.ts";
import { timeForTry, triesText } from "../setbacks.ts";
import type { Lateness } from "./lateness.ts";
import { forTerminals, heldCount, ownedRecord, type Source } from "./source.ts";
import {
  type Counts,
  type LongWait,
  type RangeWait,
  READINESS_TUNING as TUNING,
  type Unready,
} from "./fitness.ts";

/** One round of hand-overs. */
const DEAF_RANGES_MAX = 256;
const DEAF = "its renewals arrive, but it hears no answer; check the network path back to it";

/** One keyspace of one report. */
export interface Reported {
  readonly session: Session;
  readonly terms: KeyspaceTerms;
  readonly counts: Omit<Counts, "keyspace">;
  readonly condition: Condition;
  /** The unready ranges, which include those that requests wait for. */
  readonly named: readonly Unready[];
}

/** By keyspace name, from the node's last report. */
type CountsOf = (nodeId: string) => ReadonlyMap<string, Counts> | undefined;

export class ReportedWaits {
  readonly #lateness: Lateness;
  readonly #countsOf: CountsOf;
  /** By keyspace id: the last report of a finished load. It outlasts the process that made it. */
  readonly #loads = new Map<number, { readonly longestMs: number; readonly revision: Revision }>();

  constructor(lateness: Lateness, countsOf: CountsOf) {
    this.#lateness = lateness;
    this.#countsOf = countsOf;
  }

  noteLoads({ root, shard }: Source, keyspaces: readonly Counts[]): void {
    for (const { keyspace, longestLoadMs: longestMs } of keyspaces) {
      const keyspaceId = longestMs === undefined ? undefined : root.keyspaceIds.get(keyspace);
      if (longestMs === undefined || keyspaceId === undefined || !shard.keyspaces.has(keyspaceId))
        continue;
      const isKnown = this.#loads.has(keyspaceId);
      this.#loads.set(keyspaceId, { longestMs, revision: shard.revision });
      if (isKnown) continue;
      for (const id of this.#loads.keys()) if (!shard.keyspaces.has(id)) this.#loads.delete(id);
    }
  }

  /** Sets the condition's long wait, and returns the ranges that have waited too long. */
  judge(source: Source, reported: Reported): Unready[] {
    const { nowMs, shard } = source;
    const { condition, counts, session, terms } = reported;
    condition.wait = undefined;
    condition.deafSinceMs = counts.hearsNoRenewal ? (condition.deafSinceMs ?? nowMs) : undefined;
    if (condition.deafSinceMs !== undefined) {
      const deafMs = this.#lateness.ownMs(source, nowMs - condition.deafSinceMs);
      if (deafMs >= 1.5 * terms.leaseDurationMs) return deafRanges(reported);
    }
    if (counts.waits === undefined || counts.waits.length === 0) return [];
    const { isCommon, longestMs } = this.#survey(source, reported);
    const usualMs = TUNING.overdueFactor * longestMs;
    const limitMs = Math.max(TUNING.loadMs, usualMs);
    // Listeners that run on most nodes, and that no request waits for, are taken to be loops.
    const wantedIds = new Set(reported.named.map(({ rangeId }) => rangeId));
    const waits = counts.waits
      .filter(({ isHandOver, rangeId }) => isHandOver || !isCommon || wantedIds.has(rangeId))
      .filter((one) => ownedRecord(shard, session, one)?.keyspaceId === terms.keyspaceId)
      .filter(({ forMs, isHandOver }) =>
        isHandOver ? forMs >= TUNING.closedNamedMs : forMs >= TUNING.namedMs && limitMs < Infinity,
      );
    const unnamedCount = Math.max(0, (counts.waitCount ?? 0) - counts.waits.length);
    const { failures } = source.observations.blame;
    for (const wait of counts.waits.filter(({ rangeId }) => wantedIds.has(rangeId)))
      if (!wait.isHandOver) failures.noteSlowLoad(wait, wait.forMs, nowMs);
    const explained = waits.map((wait) => {
      const count = failures.overdueCount(wait);
      return count === 0 ? wait : { ...wait, why: `${wait.why}; ${triesText(count)}` };
    });
    condition.wait = longWaitOf(explained, { unnamedCount, usualMs }, nowMs);
    return waits.flatMap((wait): Unready[] => {
      const { epoch, forMs, isHandOver, rangeId, why } = wait;
      const tryMs = timeForTry(limitMs, failures.overdueCount(wait));
      const isOverdue = Math.min(forMs, counts.loadedAgoMs ?? Infinity) >= tryMs;
      if (isHandOver || !isOverdue) return [];
      return [{ rangeId, epoch, why: forTerminals(why), isSlow: false, overdue: "load" }];
    });
  }

  /**
   * `longestMs` is Infinity if no load counts. Those from before all nodes restarted say nothing
   * about now. `isCommon`: most owners have long loads, or most ranges of the only one do.
   */
  #survey(
    { root, shard }: Source,
    { counts, session, terms }: Reported,
  ): { readonly longestMs: number; readonly isCommon: boolean } {
    const last = this.#loads.get(terms.keyspaceId);
    if (last === undefined) return { longestMs: Infinity, isCommon: false };
    let longestMs = last.longestMs;
    let hasWitness = false;
    let otherCount = 0;
    let waitingCount = 0;
    for (const other of shard.sessions.values()) {
      const { keyspaces } = nodeProfile(root, other.nodeId);
      if (keyspaces.length > 0 && !keyspaces.includes(terms.name)) continue;
      hasWitness ||= other.openedRevision <= last.revision;
      const { longestLoadMs = 0, waitCount } = this.#countsOf(other.nodeId)?.get(terms.name) ?? {};
      longestMs = Math.max(longestMs, longestLoadMs);
      if (other === session || heldCount(other, terms.keyspaceId) === 0) continue;
      otherCount++;
      if (waitCount) waitingCount++;
    }
    const isCommon =
      otherCount > 0
        ? 2 * waitingCount > otherCount
        : 2 * (counts.waitCount ?? 0) > heldCount(session, terms.keyspaceId);
    return { longestMs: hasWitness ? longestMs : Infinity, isCommon };
  }
}

function longWaitOf(
  waits: readonly RangeWait[],
  { unnamedCount, usualMs }: Record<"unnamedCount" | "usualMs", number>,
  nowMs: number,
): LongWait | undefined {
  const [oldest] = waits.toSorted((a, b) => b.forMs - a.forMs);
  if (oldest === undefined) return undefined;
  const count = waits.length + unnamedCount;
  const isUnusual = !oldest.isHandOver && oldest.forMs > usualMs;
  return { count, why: forTerminals(oldest.why), sinceMs: nowMs - oldest.forMs, isUnusual };
}

function deafRanges({ session, terms }: Reported): Unready[] {
  const unready: Unready[] = [];
  for (const { record } of session.held.get(terms.keyspaceId)?.values() ?? []) {
    const { epoch, rangeId } = record;
    if (unready.push({ rangeId, epoch, why: DEAF, isSlow: false }) === DEAF_RANGES_MAX) break;
  }
  return unready;
}
