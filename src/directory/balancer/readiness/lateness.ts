/**
 * The lateness that no single node is blamed for (law 51): that of a leader which is behind, and
 * that which most of the fleet shares. A node cannot tell either from its own slowness.
 */

import { upNodeIds } from "../node-view.ts";
import type { Source } from "./source.ts";
import type { Report, Unready } from "./types.ts";

/** A library node says so of its ranges. Released ones can be recognised only by these words. */
const LAPSING = "its leases keep expiring before it hears that they were renewed";
/** It goes on saying so for four leases after its last late answer. */
export const LAPSING_LEASES = 5;
/** Counting the late nodes takes a step for each session. */
const COUNT_EVERY_MS = 1_000;

export function isLapsing({ why }: Unready): boolean {
  return why === LAPSING;
}

export class Lateness {
  /** The nodes whose last report said that their renewals are answered late, or not at all. */
  readonly #complainingIds = new Set<string>();
  #countedAtMs = -Infinity;
  #sharedAtMs = -Infinity;

  noteReport({ keyspaces, owner, unready }: Report): void {
    const complains = unready.some(isLapsing) || keyspaces.some((one) => one.hearsNoRenewal);
    if (complains) this.#complainingIds.add(owner.nodeId);
    else this.#complainingIds.delete(owner.nodeId);
  }

  forget(nodeId: string): void {
    this.#complainingIds.delete(nodeId);
  }

  /** How long ago the leader was behind, or most nodes were found to be late. */
  excusedAgoMs(source: Source): number {
    const { behindAtMs = -Infinity, nowMs, shard } = source;
    if (nowMs - this.#countedAtMs >= COUNT_EVERY_MS) {
      this.#countedAtMs = nowMs;
      const prompt = upNodeIds(source).filter((id) => !this.#complainingIds.has(id));
      if (isMost(shard.sessions.size - prompt.length, source)) this.#sharedAtMs = nowMs;
    }
    return nowMs - Math.max(behindAtMs, this.#sharedAtMs);
  }

  /** How many nodes complain, if most do. None of them is listed as unready for that. */
  sharedCount(source: Source): number | undefined {
    const { size } = this.#complainingIds;
    return isMost(size, source) ? size : undefined;
  }
}

/** Whether most of a late node's peers are late too. */
function isMost(lateCount: number, { shard: { sessions } }: Source): boolean {
  return lateCount - 1 > sessions.size - lateCount;
}
