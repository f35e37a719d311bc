/**
 * Counters of what happens to ownership in one shard, taken from the events that this server
 * applies. Every server counts the same changes.
 */

import type { ShardEvent } from "../../machine/shard/events.ts";

export class OwnershipCounts {
  leaseExpiries = 0;
  /** Grants, by how the previous ownership ended. */
  readonly ownerChanges = {
    first: 0,
    unowned: 0,
    handOver: 0,
    leaseEnd: 0,
    restart: 0,
    immediate: 0,
  };

  /** The events of one entry. */
  note(events: readonly ShardEvent[]): void {
    const counts = this.ownerChanges;
    const isRestart = events.some(({ cause }) => cause === "restarted");
    for (const { cause, changes } of events) {
      if (cause === "expired") this.leaseExpiries += changes.length;
      if (cause === "grantedNow") counts.immediate += changes.length;
      if (cause !== "granted") continue;
      for (const before of changes.statusesBefore ?? [...changes].map((one) => one.before)) {
        if (before?.epoch === 0) counts.first++;
        else if (before?.successor === undefined) counts[isRestart ? "restart" : "unowned"]++;
        else counts[before.handOverRevision === 0 ? "leaseEnd" : "handOver"]++;
      }
    }
  }
}
