/**
 * Counters of what happens to ownership in one shard, taken from the events that this server
 * applies. Every server counts the same changes.
 */

import type { GrantCount } from "../../../common/wire/rpcs/cluster/status.ts";
import type { AppliedEntry } from "../../machine/group.ts";
import type { ShardAnswer } from "../../machine/shard/answers.ts";
import type { ShardEvent } from "../../machine/shard/events.ts";
import type { ShardState } from "../../machine/shard/state.ts";

type Entry = Pick<AppliedEntry<ShardAnswer, ShardEvent>, "answer" | "events" | "summonedNodeIds">;

export class OwnershipCounts {
  leaseExpiries = 0;
  /** Entries with events. */
  changes = 0;
  /** Installed snapshots, and entries that may change a plan in a way that no event shows. */
  otherChanges = 0;
  /** Grants, by how the previous ownership ended. */
  readonly ownerChanges = {
    first: 0,
    unowned: 0,
    handOver: 0,
    leaseEnd: 0,
    restart: 0,
    immediate: 0,
  };

  #sizes = { keyspaces: 0, sessions: 0 };
  /** No entry after this revision was skipped. `grantTotal` had been counted before it. */
  #unbroken: { readonly sinceRevision: number; readonly grantTotal: number };

  constructor(revision: number) {
    this.#unbroken = { sinceRevision: revision, grantTotal: 0 };
  }

  /** A snapshot skips entries, and their grants are never counted. */
  noteSnapshot(revision: number): void {
    this.otherChanges++;
    this.#unbroken = { sinceRevision: revision, grantTotal: this.#grantTotal() };
  }

  grants(): GrantCount {
    const { grantTotal, sinceRevision } = this.#unbroken;
    return { count: this.#grantTotal() - grantTotal, sinceRevision };
  }

  /** After every entry. */
  note({ answer, events, summonedNodeIds }: Entry, state: ShardState): void {
    const { keyspaces, sessions } = state;
    const isInert = answer?.result.kind === "renewed" || summonedNodeIds !== undefined;
    // Any entry ends what is due, so an expiry says nothing about the entry's own command.
    const isExplained = (events[0]?.cause ?? "expired") !== "expired";
    if (sessions.size !== this.#sizes.sessions || keyspaces.size !== this.#sizes.keyspaces) {
      this.#sizes = { keyspaces: keyspaces.size, sessions: sessions.size };
      this.otherChanges++;
    } else if (!isExplained && !isInert) this.otherChanges++;
    if (events.length > 0) this.#noteEvents(events);
  }

  #grantTotal(): number {
    return Object.values(this.ownerChanges).reduce((sum, count) => sum + count, 0);
  }

  #noteEvents(events: readonly ShardEvent[]): void {
    this.changes++;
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
