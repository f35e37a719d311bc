/**
 * The duty of a shard's leader in splits: drive the one that the root has recorded, lift the seal
 * of an abandoned one, and start one when the shard has too many ranges.
 */

import { SHARDS_MAX } from "../../../machine/root/splits.ts";
import type { ShardSplit } from "../../../machine/root/types.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { ShardGroup } from "../../groups/cluster-groups.ts";
import type { Serving } from "../serving.ts";
import { automaticCut, planOf } from "./plan.ts";
import { SplitInterrupted, SplitRun } from "./run.ts";

const STEP_TIMEOUT_MS = 2_000;
const SIZE_CHECK_MS = 1_000;
/** Automatic splits wait this long after a split was abandoned. */
const ABANDONED_PAUSE_MS = 60_000;

export class Splitter {
  readonly #groups: Serving;
  readonly #rangesMax: number;
  readonly #logger: Logger;
  #isBusy = false;
  #checkAtMs = 0;
  #lastAbandoned: number | undefined;

  /** `rangesMax` 0: shards do not split by themselves. */
  constructor(groups: Serving, rangesMax: number, logger: Logger) {
    this.#groups = groups;
    this.#rangesMax = rangesMax;
    this.#logger = logger;
  }

  tick(): void {
    if (this.#isBusy || !this.#groups.rootState.usesAllShards) return;
    const led = [...this.#groups.shards.values()].filter(
      ({ access }) => access.isLeader && access.replica.core.isLeaderReady,
    );
    const work = this.#unseal(led) ?? this.#resume(led) ?? this.#splitLargest(led);
    this.#isBusy = work !== undefined;
    void work?.finally(() => {
      this.#isBusy = false;
    });
  }

  #unseal(led: readonly ShardGroup[]): Promise<unknown> | undefined {
    const { lastGroup, split } = this.#groups.rootState;
    for (const { access, state } of led) {
      const group = state.seal?.group;
      // Above the last group, this replica of the root has yet to hear of the split.
      if (group === undefined || group > lastGroup || group === split?.child) continue;
      return access.submit(
        { requestId: undefined, command: { kind: "endSplit", group } },
        STEP_TIMEOUT_MS,
      );
    }
    return undefined;
  }

  #resume(led: readonly ShardGroup[]): Promise<void> | undefined {
    const { split } = this.#groups.rootState;
    const parent = led.find(({ access }) => access.group === split?.parent);
    const child = split && this.#groups.shards.get(split.child);
    if (split === undefined || parent === undefined || child === undefined) return undefined;
    return this.#report(split, new SplitRun(this.#groups, split, { parent, child }));
  }

  async #report({ child, parent }: ShardSplit, run: SplitRun): Promise<void> {
    try {
      const why = await run.run();
      if (why === undefined) this.#logger.info("shardSplit", { parent, child });
      else this.#logger.warn("shardSplitAbandoned", { parent, child, why });
    } catch (error) {
      if (!(error instanceof SplitInterrupted)) throw error;
      this.#logger.info("shardSplitWaits", { parent, child, why: error.message });
    }
  }

  #splitLargest(led: readonly ShardGroup[]): Promise<unknown> | undefined {
    const { clock, root, rootState } = this.#groups;
    const { abandonedSplit, cluster, split } = rootState;
    if (abandonedSplit?.child !== this.#lastAbandoned)
      this.#checkAtMs = clock.nowMs() + ABANDONED_PAUSE_MS;
    this.#lastAbandoned = abandonedSplit?.child;
    const hasRoom = split === undefined && (cluster?.shardGroups.length ?? 0) < SHARDS_MAX;
    if (this.#rangesMax === 0 || !hasRoom || clock.nowMs() < this.#checkAtMs) return undefined;
    this.#checkAtMs = clock.nowMs() + SIZE_CHECK_MS;
    for (const shard of led) {
      const cut =
        shard.state.rangesById.size > this.#rangesMax ? automaticCut(shard.state) : undefined;
      if (cut !== undefined)
        return root.submitOnce(
          { requestId: undefined, command: planOf(shard, cut) },
          STEP_TIMEOUT_MS,
        );
    }
    return undefined;
  }
}
