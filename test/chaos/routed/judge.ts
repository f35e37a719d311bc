/**
 * What clients of the reference nodes were told, held against what their shared store has carried
 * out. Both are recorded by one clock, and no value is written twice.
 */

import type { HistoryEntry } from "../../../src/demo/load.ts";
import type { Violation } from "../violation.ts";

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

export interface DeadCall {
  readonly clientId: string;
  /** The same for the attempts of one operation. */
  readonly key: string;
  readonly nodeId: string;
  readonly diedAtMs: number;
  readonly sentMs: number;
}

/**
 * How long clients go on calling a node that is killed or frozen, from their first call on. A lease
 * does not run while the directory has no leader, so it counts from when that was calm, at most.
 */
export class Pins {
  /** Infinity: it is not. */
  calmSinceMs = 0;
  readonly #pins = new Map<string, { readonly firstMs: number; lastedMs: number }>();

  note({ clientId, diedAtMs, key, nodeId, sentMs }: DeadCall): void {
    if (sentMs < this.calmSinceMs) return;
    const name = `${clientId} to ${nodeId}, dead since ${Math.round(diedAtMs)}, for ${key}`;
    const pin = this.#pins.get(name) ?? { firstMs: sentMs, lastedMs: 0 };
    pin.lastedMs = Math.max(pin.lastedMs, sentMs - Math.max(pin.firstMs, this.calmSinceMs));
    this.#pins.set(name, pin);
  }

  report(boundMs: number): { pins: number; longestPinMs: number; violations: Violation[] } {
    const violations: Violation[] = [];
    let longestMs = 0;
    for (const [name, { lastedMs }] of this.#pins) {
      longestMs = Math.max(longestMs, lastedMs);
      const what = `pinned for ${Math.round(lastedMs)} ms: ${name}`;
      if (lastedMs > boundMs) violations.push({ check: "recovery", what });
    }
    return { pins: this.#pins.size, longestPinMs: Math.round(longestMs), violations };
  }
}
