/**
 * Detection of slow crash loops (law 35). A process has crashed if another has replaced it, and it
 * neither drained nor released its ranges at the end of its run.
 */

import type { Incarnation } from "../../common/base/brands.ts";
import { nodeProfile, type RootState } from "../machine/root/state.ts";
import type { ShardEvent } from "../machine/shard/events.ts";
import type { ShardState } from "../machine/shard/state.ts";
import { TUNING } from "./types.ts";

/** A loop is over when the node has run so many times as long as before any of its last crashes. */
const OUTLASTING_FACTOR = 1.5;
/** A session outlasts a process that has closed by about 10 s. */
const FAREWELL_MS = 15_000;

interface Run {
  readonly incarnation: Incarnation;
  readonly startMs: number;
  /** The lengths of the runs just before this one that ended in a crash. */
  readonly crashedMs: readonly number[];
  seenAtMs: number;
  /** When the process last gave a sign of shutting down. */
  farewellAtMs: number;
}

export class Crashes {
  loopingIds: readonly string[] = [];
  /** By node id. */
  readonly #runs = new Map<string, Run>();

  noteEvent({ cause, changes }: ShardEvent, nowMs: number): void {
    if (cause !== "released") return;
    const [first] = changes;
    const { owner, successor } = first?.before ?? {};
    const run = owner && this.#runs.get(owner.nodeId);
    if (run !== undefined && successor === undefined) run.farewellAtMs = nowMs;
  }

  observe(root: RootState, shard: ShardState, nowMs: number): void {
    const loopingIds: string[] = [];
    for (const { incarnation, nodeId } of shard.sessions.values()) {
      const last = this.#runs.get(nodeId);
      const run = last?.incarnation === incarnation ? last : nextRun(last, incarnation, nowMs);
      this.#runs.set(nodeId, run);
      const { isDrained, isLeaving } = nodeProfile(root, nodeId);
      if (isDrained || isLeaving) run.farewellAtMs = nowMs;
      run.seenAtMs = nowMs;
      if (run.crashedMs.length < TUNING.flapCount) continue;
      if (nowMs - run.startMs < OUTLASTING_FACTOR * Math.max(...run.crashedMs))
        loopingIds.push(nodeId);
    }
    this.loopingIds = loopingIds;
    for (const [nodeId, { seenAtMs }] of this.#runs) {
      if (nowMs - seenAtMs > TUNING.crashRunMs) this.#runs.delete(nodeId);
    }
  }
}

function nextRun(last: Run | undefined, incarnation: Incarnation, nowMs: number): Run {
  const run = {
    incarnation,
    startMs: nowMs,
    seenAtMs: nowMs,
    farewellAtMs: -Infinity,
    crashedMs: [],
  };
  if (last === undefined || last.seenAtMs - last.farewellAtMs < FAREWELL_MS) return run;
  const ranMs = last.seenAtMs - last.startMs;
  if (ranMs > TUNING.crashRunMs) return run;
  return { ...run, crashedMs: [...last.crashedMs, ranMs].slice(-TUNING.flapCount) };
}
