/**
 * Outages of whole keyspaces. The reassignment delay of every range has run out by the end of a
 * long one, so the first node to return would get them all. The delay therefore counts again from
 * that return. Nodes with new names are not returning, and nobody is awaited for their sake.
 * A hold of log time (law 59) is an outage too, although its ranges still have their owners.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { keyspaceProfile, nodeProfile } from "../../machine/root/state.ts";
import { isUnchanged, type Moment, type Run } from "./processes.ts";

interface Outage {
  readonly sinceMs: number;
  /** The root's revision then. A node that registered up to it was there before. */
  readonly rootRevision: Revision;
  /** When the nodes will have had their time to gather; undefined: none has returned yet. */
  gatheredAtMs: number | undefined;
  readonly isHold: boolean;
}

export class Outages {
  /** By keyspace id. */
  #outages = new Map<number, Outage>();
  #stamp: number | undefined;
  /** Without a change or a new run, nothing happens before this time. */
  #dueAtMs = Infinity;

  /** How much longer the keyspace's unowned ranges wait for their nodes. */
  gatheringMs(keyspaceId: number, nowMs: number): number {
    return Math.max(0, (this.#outages.get(keyspaceId)?.gatheredAtMs ?? nowMs) - nowMs);
  }

  observe(moment: Moment, runs: ReadonlyMap<string, Run>): void {
    const { isHeld, missingIds, nowMs, root, shard, stamp } = moment;
    const isHold = isHeld === true && missingIds?.size === shard.sessions.size;
    const isCalm = isUnchanged(moment, this.#stamp) && nowMs < this.#dueAtMs && !isHold;
    const hasNews = (): boolean => [...runs.values()].some(({ aliveAtMs }) => aliveAtMs === nowMs);
    if (isCalm && (this.#outages.size === 0 || !hasNews())) return;
    [this.#stamp, this.#dueAtMs] = [stamp, Infinity];
    const outages = new Map<number, Outage>();
    for (const { everGranted, ranges, terms, unownedCount } of shard.keyspaces.values()) {
      const { keyspaceId, name } = terms;
      const { reassignAfterMs } = keyspaceProfile(root, keyspaceId).policy;
      if (reassignAfterMs === 0 || !everGranted) continue;
      const known = this.#outages.get(keyspaceId);
      const goesOn = known !== undefined && (known.isHold || unownedCount > 0);
      if (!goesOn && !isHold && unownedCount < ranges.size) continue;
      const begun = {
        sinceMs: nowMs,
        rootRevision: root.revision,
        gatheredAtMs: undefined,
        isHold,
      };
      const outage: Outage = known ?? begun;
      const isReturn = ({ aliveAtMs, nodeId, startMs }: Run): boolean => {
        const { incarnation = Infinity, predecessor = 0 } = root.nodes.get(nodeId) ?? {};
        const { keyspaces } = nodeProfile(root, nodeId);
        const wasThere = predecessor > 0 || incarnation <= outage.rootRevision;
        const serves = keyspaces.length === 0 || keyspaces.includes(name);
        const isBack = outage.isHold ? aliveAtMs > outage.sinceMs : startMs >= outage.sinceMs;
        return isBack && wasThere && serves;
      };
      if (outage.gatheredAtMs === undefined && [...runs.values()].some(isReturn))
        outage.gatheredAtMs = nowMs + reassignAfterMs;
      this.#dueAtMs = Math.min(this.#dueAtMs, outage.gatheredAtMs ?? Infinity);
      if (nowMs < (outage.gatheredAtMs ?? Infinity)) outages.set(keyspaceId, outage);
    }
    this.#outages = outages;
  }
}
