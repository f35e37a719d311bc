/**
 * What clients of the reference nodes were told, held against what their shared store has carried
 * out. Both are recorded by one clock, and no value is written twice.
 */

import type { HistoryEntry } from "../../../src/cli/demo/load.ts";
import type { Violation } from "../checks/violation.ts";

/** A write that the store has made durable, and not one that it has known again. */
export interface StoredWrite {
  readonly key: string;
  readonly value: string;
  readonly nodeId: string;
  readonly epoch: number;
  readonly atMs: number;
}

/** `stored` is in the store's order. */
export function judgeHistory(
  history: readonly HistoryEntry[],
  stored: readonly StoredWrite[],
): Violation[] {
  const violations: Violation[] = [];
  const accuse = (check: Violation["check"], what: string, ...facts: readonly unknown[]): void => {
    violations.push({ check, what: `${what}: ${JSON.stringify(facts)}` });
  };
  const byValue = new Map<string, StoredWrite>();
  const lastOfKey = new Map<string, StoredWrite>();
  /** By what was there before, the absence of a value included. */
  const successors = new Map<string, StoredWrite>();
  for (const write of stored) {
    const [twin, last] = [byValue.get(nameOf(write)), lastOfKey.get(write.key)];
    if (twin !== undefined) accuse("one-owner", "a write was carried out twice", twin, write);
    if (last !== undefined && write.epoch < last.epoch) {
      accuse("epochs", "an older epoch has written after a newer one", last, write);
    } else if (write.epoch === last?.epoch && write.nodeId !== last.nodeId) {
      accuse("one-owner", "two nodes have written under one epoch", last, write);
    }
    successors.set(nameOf({ key: write.key, value: last?.value }), write);
    byValue.set(nameOf(write), write);
    lastOfKey.set(write.key, write);
  }
  for (const entry of history) {
    const [write, next] = [byValue.get(nameOf(entry)), successors.get(nameOf(entry))];
    if (entry.kind === "put") {
      const isStored = write !== undefined && write.atMs <= entry.endMs;
      if (entry.outcome === "done" && !isStored) accuse("acknowledged-writes", "lost", entry);
      if (entry.outcome === "notApplied" && write !== undefined) {
        accuse("acknowledged-writes", "carried out, and said not to be", entry, write);
      }
    } else if (entry.outcome === "done") {
      if (entry.value !== undefined && write === undefined) accuse("reads", "never written", entry);
      if (next !== undefined && next.atMs < entry.startMs) accuse("reads", "stale", entry, next);
    }
  }
  return violations;
}

function nameOf({ key, value }: Pick<HistoryEntry, "key" | "value">): string {
  return `${key}=${value}`;
}
