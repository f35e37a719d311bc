/**
 * The lateness that no single node is blamed for (law 51): that of the servers, and that which most
 * of the fleet shares. A node cannot tell either from its own slowness. Log time falls behind the
 * clock while a shard has no leader or one that is behind, so every server sees the first kind.
 */

import { smallest } from "../../../../common/base/collections/extremes.ts";
import type { Session } from "../../../machine/shard/state.ts";
import type { KeyspaceTerms } from "../../../machine/shard/types.ts";
import { upNodeIds } from "../health.ts";
import type { Source } from "./source.ts";
import type { Report, Unready } from "./fitness.ts";

/** A node goes on reporting lapses for four leases after its last late answer. */
const LAPSING_LEASES = 5;
/** Shared lateness that keeps recurring excuses a node's report for at most so many more. */
const EXCUSED_LEASES_MAX = 10;
/** Times of shared lateness that are closer than this are one. */
const GAP_MS = 5_000;
const SPELLS_MAX = 256;
/** The servers have been late once log time has lost this share of the shortest lease. */
const LOST_SHARE = 1 / 4;
/** Less than this is never enough, and what is lost at less than this rate does not add up. */
const LOST = { msMin: 250, rateMin: 0.1 };
/** Counting the late nodes takes a step for each session. */
const COUNT_EVERY_MS = 1_000;

interface Claim {
  readonly session: Session;
  readonly terms: KeyspaceTerms;
  readonly condition: { readonly sickness: object | undefined };
}

export function isLapsing({ fault }: Unready): boolean {
  return fault === "lapsing";
}

export class Lateness {
  /** By node id: since when its reports have said that renewals are answered late, or never. */
  readonly #complaints = new Map<string, number>();
  #countedAtMs = -Infinity;
  /** The times of shared lateness, oldest first. */
  readonly #spells: { readonly fromMs: number; toMs: number }[] = [];
  /** When this server began to observe the shard. It knows nothing of the time before. */
  #sinceMs = Infinity;
  #last: Pick<Source, "logTimeMs" | "nowMs"> | undefined;
  #lostMs = 0;
  /** Most nodes were late at the last count. Reports, and so counts, may be far apart. */
  #wereMostLate = false;

  observe({ logTimeMs, nowMs, shard }: Source): void {
    const last = this.#last ?? { logTimeMs, nowMs };
    // Without sessions a shard may sleep, and then its log time is slow.
    this.#last = shard.sessions.size > 0 ? { logTimeMs, nowMs } : undefined;
    this.#sinceMs = Math.min(this.#sinceMs, nowMs);
    const dueMs = (1 - LOST.rateMin) * (nowMs - last.nowMs);
    this.#lostMs = Math.max(0, this.#lostMs + dueMs - (logTimeMs - last.logTimeMs));
    if (this.#lostMs < LOST.msMin) return;
    const leaseMs = smallest(shard.keyspaces.toValues().map((one) => one.terms.leaseDurationMs));
    if (this.#lostMs < LOST_SHARE * leaseMs) return;
    this.#excuse(nowMs, this.#lostMs);
    this.#lostMs = 0;
  }

  noteReport(source: Source, { keyspaces, owner: { nodeId }, unready }: Report): void {
    const complains = unready.some(isLapsing) || keyspaces.some((one) => one.hearsNoRenewal);
    if (!complains) return this.forget(nodeId);
    this.#complaints.set(nodeId, this.#complaints.get(nodeId) ?? source.nowMs);
    if (this.sharedCount(source) !== undefined) this.#noteCount(source.nowMs, true);
  }

  forget(nodeId: string): void {
    this.#complaints.delete(nodeId);
  }

  /** How much of a wait that has lasted until now was not spent in shared lateness. */
  ownMs(source: Source, waitMs: number): number {
    const { nowMs, shard } = source;
    if (nowMs - this.#countedAtMs >= COUNT_EVERY_MS) {
      this.#countedAtMs = nowMs;
      const prompt = upNodeIds(source).filter((id) => !this.#complaints.has(id));
      this.#noteCount(nowMs, isMost(shard.sessions.size - prompt.length, source));
    }
    const sinceMs = nowMs - waitMs;
    let ownMs = waitMs;
    for (const { fromMs, toMs } of this.#spells)
      ownMs -= Math.max(0, toMs - Math.max(fromMs, sinceMs));
    return ownMs;
  }

  /** Unless the node has failed before, the others get a lease in which to report the same. */
  excusesLapses(source: Source, { condition, session, terms }: Claim): boolean {
    const forMs = source.nowMs - (this.#complaints.get(session.nodeId) ?? source.nowMs);
    const leaseMs = terms.leaseDurationMs;
    if (this.ownMs(source, forMs) >= EXCUSED_LEASES_MAX * leaseMs) return false;
    const agoMs = source.nowMs - Math.max(this.#sinceMs, this.#spells.at(-1)?.toMs ?? -Infinity);
    return agoMs < LAPSING_LEASES * leaseMs || (forMs < leaseMs && !condition.sickness);
  }

  /** How many nodes complain, if most do. None of them is listed as unready for that. */
  sharedCount(source: Source): number | undefined {
    const { size } = this.#complaints;
    return isMost(size, source) ? size : undefined;
  }

  #noteCount(nowMs: number, areMostLate: boolean): void {
    const sinceMs = this.#wereMostLate ? (this.#spells.at(-1)?.toMs ?? nowMs) : nowMs;
    if (areMostLate) this.#excuse(nowMs, nowMs - sinceMs);
    this.#wereMostLate = areMostLate;
  }

  #excuse(nowMs: number, forMs: number): void {
    const last = this.#spells.at(-1);
    const fromMs = nowMs - forMs;
    if (last !== undefined && fromMs - last.toMs <= GAP_MS) last.toMs = nowMs;
    else if (this.#spells.push({ fromMs, toMs: nowMs }) > SPELLS_MAX) this.#spells.shift();
  }
}

/** Whether most of a late node's peers are late too. */
function isMost(lateCount: number, { shard: { sessions } }: Source): boolean {
  return lateCount - 1 > sessions.size - lateCount;
}
