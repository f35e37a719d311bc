/**
 * Judges the waits that nodes report (law 50). A slow load and a hung one look alike on one node,
 * and so does a listener that is meant to run for ever. So a load can be overdue only once another
 * in its keyspace has finished, and the longest of those sets the limit.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { nodeProfile } from "../../machine/root/state.ts";
import type { Session } from "../../machine/shard/state.ts";
import type { KeyspaceTerms } from "../../machine/shard/types.ts";
import type { Condition } from "../blame/condition.ts";
import { forTerminals, ownedRecord, type Source } from "./source.ts";
import {
  type Counts,
  type LongWait,
  type RangeWait,
  READINESS_TUNING as TUNING,
  type Unready,
} from "./types.ts";

/** One round of hand-overs. */
const DEAF_RANGES_MAX = 256;
const DEAF = "its renewals arrive, but it hears no answer; check the network path back to it";

/** One keyspace of one report. */
export interface Reported {
  readonly session: Session;
  readonly terms: KeyspaceTerms;
  readonly counts: Omit<Counts, "keyspace">;
  readonly condition: Condition;
}

export class ReportedWaits {
  /** By keyspace id: the longest finished load, and when a process that had one last reported. */
  readonly #loads = new Map<number, { readonly longestMs: number; readonly revision: Revision }>();

  noteLoads({ root, shard }: Source, keyspaces: readonly Counts[]): void {
    for (const { keyspace, longestLoadMs } of keyspaces) {
      const keyspaceId = longestLoadMs === undefined ? undefined : root.keyspaceIds.get(keyspace);
      if (keyspaceId === undefined || !shard.keyspaces.has(keyspaceId)) continue;
      const known = this.#loads.get(keyspaceId);
      const longestMs = Math.max(longestLoadMs ?? 0, known?.longestMs ?? 0);
      this.#loads.set(keyspaceId, { longestMs, revision: shard.revision });
      if (known !== undefined) continue;
      for (const id of this.#loads.keys()) if (!shard.keyspaces.has(id)) this.#loads.delete(id);
    }
  }

  /** Sets the condition's long wait, and returns the ranges that have waited too long. */
  judge(source: Source, reported: Reported): Unready[] {
    const { nowMs, shard } = source;
    const { condition, counts, session, terms } = reported;
    condition.wait = undefined;
    condition.deafSinceMs = counts.hearsNoRenewal ? (condition.deafSinceMs ?? nowMs) : undefined;
    if (nowMs - (condition.deafSinceMs ?? nowMs) >= 1.5 * terms.leaseDurationMs)
      return deafRanges(reported);
    if (counts.waits === undefined || counts.waits.length === 0) return [];
    const usualMs = TUNING.overdueFactor * this.#longestMs(source, terms);
    const limitMs = Math.max(TUNING.loadMs, usualMs);
    const waits = counts.waits
      .filter((one) => ownedRecord(shard, session, one)?.keyspaceId === terms.keyspaceId)
      .filter(({ forMs, isHandOver }) =>
        isHandOver ? forMs >= TUNING.closedNamedMs : forMs >= TUNING.namedMs && limitMs < Infinity,
      );
    const unnamedCount = Math.max(0, (counts.waitCount ?? 0) - counts.waits.length);
    condition.wait = longWaitOf(waits, { unnamedCount, usualMs }, nowMs);
    return waits.flatMap((wait): Unready[] => {
      const { epoch, forMs, isHandOver, rangeId, why } = wait;
      const tryMs = limitMs * 2 ** source.observations.blame.failures.overdueCount(wait);
      const isOverdue = Math.min(forMs, counts.loadedAgoMs ?? Infinity) >= tryMs;
      if (isHandOver || !isOverdue) return [];
      return [{ rangeId, epoch, why: forTerminals(why), isSlow: false, overdue: "load" }];
    });
  }

  /** Infinity: no load counts. Those from before all nodes restarted say nothing about now. */
  #longestMs({ root, shard }: Source, { keyspaceId, name }: KeyspaceTerms): number {
    const loads = this.#loads.get(keyspaceId);
    if (loads === undefined) return Infinity;
    for (const { nodeId, openedRevision } of shard.sessions.values()) {
      const { keyspaces } = nodeProfile(root, nodeId);
      if (openedRevision <= loads.revision && (keyspaces.length === 0 || keyspaces.includes(name)))
        return loads.longestMs;
    }
    return Infinity;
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
