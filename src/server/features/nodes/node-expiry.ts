/**
 * Removes the registrations of storage nodes that have been without a session for a long time, if
 * the configuration asks for it. It makes the same call as an operator, and never accepts data
 * loss.
 */

import type { Incarnation } from "../../../base/brands.ts";
import { PLACEMENT_VERSION } from "../../../base/cluster-version.ts";
import type { Logger } from "../../../replica/ports.ts";
import { queryShards } from "../../calls/every-shard.ts";
import type { Serving } from "../serving.ts";
import { removeNode } from "./lifecycle.ts";
import { NODES_PRESENT } from "./node-sessions.ts";

const LOOK_EVERY_MS = 1_000;
const STEP_TIMEOUT_MS = 2_000;

export class NodeExpiry {
  readonly #groups: Serving;
  readonly #afterMs: number;
  readonly #logger: Logger;
  /** Since when this server has seen each registration without a session. */
  #absentSinceMs = new Map<Incarnation, number>();
  #dueAtMs = 0;
  #isBusy = false;

  /** `afterMs` 0: never. */
  constructor(groups: Serving, afterMs: number, logger: Logger) {
    this.#groups = groups;
    this.#afterMs = afterMs;
    this.#logger = logger;
  }

  tick(): void {
    const nowMs = this.#groups.clock.nowMs();
    if (this.#afterMs === 0 || this.#isBusy || nowMs < this.#dueAtMs) return;
    this.#dueAtMs = nowMs + LOOK_EVERY_MS;
    this.#isBusy = true;
    void this.#look(nowMs).finally(() => {
      this.#isBusy = false;
    });
  }

  /** The nodes with a session in any shard; undefined: that is not known here. */
  async #present(): Promise<ReadonlySet<string> | undefined> {
    const { holders, root, shards } = this.#groups;
    if (holders.remote.length === 0)
      return new Set([...shards.values()].flatMap(({ state }) => [...state.sessions.keys()]));
    if (!root.isLeader) return undefined;
    const parts = await queryShards(
      this.#groups,
      NODES_PRESENT,
      {},
      { timeoutMs: STEP_TIMEOUT_MS },
    );
    return parts.ok ? new Set(parts.value.flat()) : undefined;
  }

  async #look(nowMs: number): Promise<void> {
    const present = await this.#present();
    const { root, rootState } = this.#groups;
    // Time without a quorum does not count: no node can open a session then.
    const isCurrent = nowMs - (root.replica.currentAtMs ?? -Infinity) < 3 * LOOK_EVERY_MS;
    const absent = rootState.nodes
      .toValues()
      .filter(({ nodeId }) => isCurrent && present?.has(nodeId) === false);
    const since = (id: Incarnation): number => this.#absentSinceMs.get(id) ?? nowMs;
    this.#absentSinceMs = new Map(absent.map(({ incarnation: id }) => [id, since(id)]));
    if (!root.isLeader || rootState.version < PLACEMENT_VERSION) return;
    const due = absent.filter(({ incarnation }) => nowMs - since(incarnation) >= this.#afterMs);
    await this.#remove(due);
  }

  async #remove(due: readonly { nodeId: string; incarnation: Incarnation }[]): Promise<void> {
    for (const { incarnation, nodeId } of due) {
      if (!this.#groups.root.isLeader) return;
      const context = { timeoutMs: STEP_TIMEOUT_MS };
      const removed = await removeNode(this.#groups, { nodeId, incarnation }, context);
      if (removed.ok) this.#logger.info("nodeExpired", { node: nodeId });
      else this.#absentSinceMs.delete(incarnation);
    }
  }
}
