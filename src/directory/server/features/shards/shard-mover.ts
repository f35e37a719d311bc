/**
 * A shard leader's duty of bringing its group to the servers that the root names: add learners,
 * promote them, pass leadership on if need be, remove the others, and report. Each step follows
 * from the present configuration alone, so any leader resumes the move.
 */

import type { MonotonicMs, ReplicaId, ServerId } from "../../../../common/base/brands.ts";
import type { ShardPlacement } from "../../../machine/root/types.ts";
import { isJoint, type MembershipChange, membersOf } from "../../../raft/configuration.ts";
import { memberOn, nextReplicaOn, serverOf, serversOf } from "../../../replica/host.ts";
import {
  type Duty,
  shardLeader,
  STEP_TIMEOUT_MS,
  submitStep,
  type Work,
} from "../../groups/duty-runner.ts";
import { successors } from "../cluster/leader-spreader.ts";
import { accessesOf } from "../cluster/operated-group.ts";
import type { ShardAccess, ShardGroup } from "../../groups/cluster-groups.ts";
import type { Serving } from "../serving.ts";
import { eligibleServers } from "./shard-placer.ts";

const WARN_EVERY_MS = 10_000;

export function shardMover(groups: Serving): Duty<ShardGroup> {
  const movers = groups.perShard((shard) => new ShardMover(groups, shard));
  return { where: shardLeader(groups), next: ({ access }) => movers.get(access.group)?.next() };
}

class ShardMover {
  readonly #groups: Serving;
  readonly #access: ShardAccess;
  #warnAtMs: number | undefined;

  constructor(groups: Serving, { access }: ShardGroup) {
    this.#groups = groups;
    this.#access = access;
  }

  next(): Work {
    const { root, rootState } = this.#groups;
    const { core } = this.#access.replica;
    const placement = rootState.shardPlacements.get(this.#access.group);
    if (placement === undefined) return undefined;
    const isThere =
      serversOf(membersOf(core.configuration.configuration)).join() === placement.serverIds.join();
    // A server that has left the root would never hear where the shard is to go.
    const isBlind = root.replica.core.isPast;
    if (isBlind) return this.#passOn(eligibleServers(this.#groups));
    return isThere && !placement.isMoving ? undefined : this.#step();
  }

  async #step(): Promise<unknown> {
    const groups = this.#groups;
    const permission = await groups.root.read({ kind: "linearizable" }, STEP_TIMEOUT_MS);
    const { core } = this.#access.replica;
    const { configuration, index } = core.configuration;
    const placement = groups.rootState.shardPlacements.get(this.#access.group);
    const isChanging = index > core.commitIndex || isJoint(configuration);
    if (permission.kind !== "ready" || !placement || !core.isLeaderReady || isChanging)
      return undefined;
    const { serverIds } = placement;
    if (!serverIds.every((id) => eligibleServers(groups).includes(id))) return undefined;
    const { learners, voters } = configuration;
    const isUnwanted = (id: ReplicaId): boolean => !serverIds.includes(serverOf(id));
    const present = serversOf(membersOf(configuration));
    const add = serverIds
      .filter((id) => !present.includes(id))
      .map((id) => nextReplicaOn(configuration, id));
    if (learners.some(isUnwanted)) return this.#change({ remove: learners.filter(isUnwanted) });
    if (add.length > 0) {
      // A former holder comes back with the term after its removal, and would depose this leader.
      // A transfer raises the term in a few round trips, where an election takes a timeout.
      const isOldTerm =
        core.term === placement.members?.term && successors(core.status()).length > 0;
      return isOldTerm ? this.#passOn(present) : this.#change({ add });
    }
    if (learners.length > 0) return this.#change({ promote: learners });
    if (!serverIds.includes(groups.self)) return this.#passOn(serverIds);
    const remove = voters.filter(isUnwanted);
    return remove.length > 0 ? this.#change({ remove }) : this.#report(placement);
  }

  /** Raft refuses to promote a learner that lags, and any change that would lose the quorum. */
  async #change(change: Partial<MembershipChange>): Promise<void> {
    const { clock, logger } = this.#groups;
    const { group, replica } = this.#access;
    const outcome = await replica.changeMembership({
      change: { add: [], promote: [], remove: [], ...change },
      asOf: replica.core.configuration.configuration.changeCount,
      deadlineMs: (clock.nowMs() + STEP_TIMEOUT_MS) as MonotonicMs,
      isTrial: false,
    });
    if (outcome.kind === "refused") {
      if (clock.nowMs() < (this.#warnAtMs ??= clock.nowMs() + WARN_EVERY_MS)) return;
      logger.warn("shardMoveWaits", { group, reason: outcome.reason });
    }
    this.#warnAtMs = undefined;
  }

  /** To the server that leads the fewest groups, or the next if that one is not heard. */
  async #passOn(among: readonly ServerId[]): Promise<void> {
    const { replica } = this.#access;
    const status = replica.core.status();
    const leaders = accessesOf(this.#groups).map(({ leaderServerId }) => leaderServerId);
    const ledBy = (server: ServerId): number => leaders.filter((id) => id === server).length;
    const fit = successors(status).filter((id) => among.includes(id));
    for (const to of fit.toSorted((a, b) => ledBy(a) - ledBy(b))) {
      if ((await replica.transferLeadership(memberOn(status.configuration, to))) !== "refused")
        return;
    }
  }

  async #report({ revision: placedRevision, serverIds }: ShardPlacement): Promise<void> {
    const { logger, root } = this.#groups;
    const { group, replica } = this.#access;
    const { lastReplicaId, voters } = replica.core.configuration.configuration;
    const members = { replicaIds: voters, lastReplicaId, term: replica.core.term };
    const told = await submitStep(root, { kind: "settleShard", group, placedRevision, members });
    if (told.kind === "applied") logger.info("shardMoved", { group, servers: serverIds.join() });
  }
}
