/**
 * The homes of displaced ranges (law 44). A range whose owner stops, crashes or is drained has that
 * node as its home until it is back there. If it is displaced again meanwhile, it keeps its first
 * home and gains the latest one, because the first may never return.
 */

import { keyspaceProfile } from "../../machine/root/state.ts";
import type { ShardEvent } from "../../machine/shard/events.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import type { Moment, Processes } from "./processes.ts";

export const HOME_TUNING = {
  /** A node that has been away for so long is no longer a home. */
  awayMs: 900_000,
  /** Nor is one that has been back for so long. The ranges that have not returned by then stay. */
  backMs: 120_000,
  /** The most changes that one round reads, and the most ranges that are remembered. */
  changesMax: 40_000,
  rangesMax: 100_000,
} as const;

const READ_CAUSES: ReadonlySet<string> = new Set(["released", "expired", "restarted", "granted"]);

export class Homes {
  /** By range id: its homes, the first one first. */
  readonly #byRange = new Map<string, readonly string[]>();
  /** By keyspace id, and then by home: the ids of the ranges. */
  readonly #byKeyspace = new Map<number, Map<string, Set<string>>>();
  /** By home: when a range was last displaced from it. */
  readonly #leftAtMs = new Map<string, number>();

  of(rangeId: string): readonly string[] | undefined {
    return this.#byRange.get(rangeId);
  }

  in(keyspaceId: number): ReadonlyMap<string, ReadonlySet<string>> | undefined {
    return this.#byKeyspace.get(keyspaceId);
  }

  observe({ nowMs, root }: Moment, events: readonly ShardEvent[], processes: Processes): void {
    let looks = 0;
    for (const { cause, changes, keyspaceId } of events) {
      const isRead =
        cause === "granted" ? this.#byKeyspace.has(keyspaceId) : READ_CAUSES.has(cause);
      if (!isRead || keyspaceProfile(root, keyspaceId).policy.placement !== "auto") continue;
      for (const { after, before } of changes) {
        if (looks++ >= HOME_TUNING.changesMax) break;
        if (cause === "granted" && after !== undefined) this.#noteArrival(after);
        if (before?.owner === undefined || before.acceptedEpoch !== before.epoch) continue;
        if (cause !== "released" || processes.isDeparting(before.owner))
          this.#noteDeparture(before, before.owner.nodeId, nowMs);
      }
    }
    for (const [nodeId, atMs] of this.#leftAtMs) {
      const run = processes.runs.get(nodeId);
      const isBack = run !== undefined && !run.isOver && !processes.isDeparting(run);
      const backMs = isBack ? nowMs - Math.max(atMs, run.startMs, run.farewellAtMs) : 0;
      if (backMs > HOME_TUNING.backMs || nowMs - atMs > HOME_TUNING.awayMs) this.#forget(nodeId);
    }
  }

  #noteArrival(range: RangeRecord): void {
    const homes = this.#byRange.get(range.rangeId) ?? [];
    const at = homes.indexOf(range.owner?.nodeId ?? "");
    if (at >= 0) this.#set(range, homes.slice(0, at));
  }

  #noteDeparture(range: RangeRecord, nodeId: string, nowMs: number): void {
    const [first = nodeId] = this.#byRange.get(range.rangeId) ?? [];
    if (first === nodeId && this.#byRange.size >= HOME_TUNING.rangesMax) return;
    this.#set(range, first === nodeId ? [first] : [first, nodeId]);
    this.#leftAtMs.set(nodeId, nowMs);
  }

  #forget(nodeId: string): void {
    this.#leftAtMs.delete(nodeId);
    for (const [keyspaceId, byHome] of this.#byKeyspace) {
      for (const rangeId of byHome.get(nodeId) ?? []) {
        const others = this.#byRange.get(rangeId)?.filter((id) => id !== nodeId) ?? [];
        this.#set({ keyspaceId, rangeId }, others);
      }
    }
  }

  #set(range: Pick<RangeRecord, "keyspaceId" | "rangeId">, homes: readonly string[]): void {
    const { keyspaceId, rangeId } = range;
    const byHome = this.#byKeyspace.get(keyspaceId) ?? new Map<string, Set<string>>();
    for (const nodeId of this.#byRange.get(rangeId) ?? []) {
      const rangeIds = byHome.get(nodeId);
      if (rangeIds?.delete(rangeId) === true && rangeIds.size === 0) byHome.delete(nodeId);
    }
    for (const nodeId of homes) byHome.set(nodeId, (byHome.get(nodeId) ?? new Set()).add(rangeId));
    if (homes.length > 0) this.#byRange.set(rangeId, homes);
    else this.#byRange.delete(rangeId);
    if (byHome.size > 0) this.#byKeyspace.set(keyspaceId, byHome);
    else this.#byKeyspace.delete(keyspaceId);
  }
}
