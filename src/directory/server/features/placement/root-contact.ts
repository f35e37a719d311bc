/**
 * A shard's leader plans from its own replica of the root. A partial network fault can cut it off
 * from the root's leader while both keep their majorities. It then stops planning, and passes the
 * shard's leadership on, so that failover does not wait for the network to heal.
 */

import { automaticKeyspaces } from "../../../balancer/view/read-cluster.ts";
import { memberOn } from "../../../replica/host.ts";
import type { Logger } from "../../../replica/ports.ts";
import { successors } from "../cluster/leader-spreader.ts";
import type { ClusterGroups, ShardGroup } from "../../groups/cluster-groups.ts";

/** Policies and drains that are older are not acted on. */
const ROOT_AGE_MS_MAX = 5_000;
/**
 * A leader without a current root waits so long before it passes its leadership on. Each transfer
 * holds log time back a little, so the wait doubles: if no server has a current root, leases must
 * still expire.
 */
const PASS_AFTER_MS = 2_000;

export class RootContact {
  readonly #groups: ClusterGroups;
  readonly #shard: ShardGroup;
  readonly #logger: Logger;
  #passAtMs = Infinity;
  #waitMs = PASS_AFTER_MS;
  #attempts = 0;
  readonly #startedAtMs: number;

  constructor(groups: ClusterGroups, shard: ShardGroup, logger: Logger) {
    this.#groups = groups;
    this.#shard = shard;
    this.#logger = logger;
    this.#startedAtMs = groups.clock.nowMs();
  }

  /** Returns whether this server may plan now. */
  check(nowMs: number): boolean {
    const { currentAtMs } = this.#groups.root.replica;
    const { isLeaderReady } = this.#shard.access.replica.core;
    const isRecent = nowMs - (currentAtMs ?? this.#startedAtMs) < ROOT_AGE_MS_MAX;
    if (isRecent) this.#waitMs = PASS_AFTER_MS;
    if (!isLeaderReady || isRecent) {
      this.#passAtMs = Infinity;
      return isLeaderReady && currentAtMs !== undefined;
    }
    const isDue = nowMs >= this.#passAtMs;
    if (isDue && this.#mayHaveWork()) this.#passOn();
    if (isDue || this.#passAtMs === Infinity) this.#passAtMs = nowMs + this.#waitMs;
    return false;
  }

  /** A keyspace that this replica of the root has not heard of may be automatic too. */
  #mayHaveWork(): boolean {
    const [root, shard] = [this.#groups.rootState, this.#shard.state];
    const isUnknown = (keyspaceId: number): boolean => !root.keyspaces.has(keyspaceId);
    return (
      automaticKeyspaces(root, shard).length > 0 ||
      shard.keyspaces.toValues().some(({ terms }) => isUnknown(terms.keyspaceId))
    );
  }

  /** Nobody knows which followers reach the root's leader, so they take turns. */
  #passOn(): void {
    const { group, replica } = this.#shard.access;
    const candidates = successors(replica.core.status());
    const to = candidates[(this.#groups.self + this.#attempts++) % candidates.length];
    if (to === undefined) return;
    this.#waitMs *= 2;
    this.#logger.warn("placementLacksRoot", { group, to });
    void replica.transferLeadership(memberOn(replica.core.configuration.configuration, to));
  }
}
