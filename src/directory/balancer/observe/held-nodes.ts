/**
 * How much longer a hold of log time (law 59) has kept the leases of nodes that never came back.
 * That time counts toward the reassignment delay, or a replacement would wait for both.
 */

import type { Moment, Run } from "./processes.ts";

/** Beside a delay that is longer than this, the minute of a hold does not matter. */
const MEMORY_MS = 900_000;

export class HeldNodes {
  /** By node id. */
  readonly #holds = new Map<string, { readonly fromMs: number; toMs: number }>();

  heldMs(nodeId: string | undefined): number {
    const hold = this.#holds.get(nodeId ?? "");
    return hold === undefined ? 0 : hold.toMs - hold.fromMs;
  }

  observe({ isHeld, missingIds = new Set(), nowMs }: Moment, runs: ReadonlyMap<string, Run>): void {
    for (const [nodeId, { fromMs, toMs }] of this.#holds) {
      const isBack = (runs.get(nodeId)?.aliveAtMs ?? fromMs) > fromMs;
      if (isBack || nowMs - toMs > MEMORY_MS) this.#holds.delete(nodeId);
    }
    for (const nodeId of isHeld === true ? missingIds : []) {
      const hold = this.#holds.get(nodeId);
      if (hold === undefined) this.#holds.set(nodeId, { fromMs: nowMs, toMs: nowMs });
      else hold.toMs = nowMs;
    }
  }
}
