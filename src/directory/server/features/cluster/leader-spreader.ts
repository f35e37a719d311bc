/**
 * Carries out what replica/leader-spread.ts plans for this server: watches with each tick who leads
 * which group and who is reached, and moves one leadership at a time. It begins nothing while the
 * server drains, and leaves alone for a while what was handed to this server.
 */

import {
  type GroupId,
  type MonotonicMs,
  type ReplicaId,
  ROOT_GROUP,
  type ServerId,
  type Term,
} from "../../../../common/base/brands.ts";
import { isJoint } from "../../../raft/configuration.ts";
import type { RaftCore } from "../../../raft/core.ts";
import type { RaftStatus } from "../../../raft/inspect/status.ts";
import { memberOn, type ReplicaHost, serverOf } from "../../../replica/host.ts";
import { HANDED_OVER_HOLD_MS, planTransfer } from "../../../replica/leader-spread.ts";
import type { Clock, Logger } from "../../../replica/ports.ts";
import { type Duty, everyServer, type Schedule } from "../../groups/duty-runner.ts";

/** How far a replica may be behind and yet take over within some round trips. */
const LAG_ENTRIES_MAX = 256;
/** Nothing is urgent here, and the picture of many groups is not made with each tick. */
const PLAN_EVERY_MS = 1_000;
/** After a transfer that came to nothing; each may cost an election timeout without proposals. */
const RETRY_MS = 60_000;
/** With more sessions, a change of a shard's leader costs more than one of the root's. */
const FEW_SESSIONS = 100;

/** What is needed of a group's GroupAccess, whatever its machine. */
export interface SpreadGroup {
  readonly group: GroupId;
  readonly leaderServerId: ServerId | undefined;
  readonly replica: {
    readonly core: Pick<RaftCore, "term" | "status">;
    transferLeadership(target: ReplicaId): Promise<unknown>;
  };
}

export interface LeaderSpreaderOptions {
  readonly self: ServerId;
  readonly groups: () => readonly SpreadGroup[];
  readonly sessionCount: (group: GroupId) => number;
  readonly host: Pick<ReplicaHost, "takeHandedOver">;
  /** All other servers of the cluster now. */
  readonly others: () => readonly ServerId[];
  readonly isReachable: (server: ServerId) => boolean;
  /** Whether that server is slow or was lately. It gets no group then. */
  readonly wantsNoGroups: (server: ServerId) => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Nothing moves before leaders and connections were the same for so long. */
  readonly settleMs: number;
  /** Aborted when the server drains. */
  readonly drain: AbortSignal;
  readonly mayMove: () => boolean;
}

interface SeenLeader {
  readonly leader: ServerId | undefined;
  readonly term: Term;
}

export class LeaderSpreader {
  readonly #options: LeaderSpreaderOptions;
  readonly #seen = new Map<GroupId, SeenLeader>();
  readonly #reachedSinceMs = new Map<ServerId, MonotonicMs>();
  /** When this server was last told to take a group over. */
  readonly #handedOverMs = new Map<GroupId, MonotonicMs>();
  #changedMs: MonotonicMs;
  readonly duties: readonly Duty[] = [
    { where: everyServer, next: () => this.#look(this.#options.clock.nowMs()) },
    { where: everyServer, everyMs: PLAN_EVERY_MS, next: (_, schedule) => this.#spread(schedule) },
  ];

  constructor(options: LeaderSpreaderOptions) {
    this.#options = options;
    this.#changedMs = options.clock.nowMs();
  }

  async #spread(schedule: Schedule): Promise<void> {
    const { self, groups, others, clock, logger, settleMs, drain, mayMove } = this.#options;
    const nowMs = clock.nowMs();
    const quietMs = nowMs - this.#changedMs;
    if (!mayMove() || drain.aborted || quietMs < settleMs) return;
    // A shard that has had no leader for so long is dead, and must not hold up others (law 41).
    const live = [...this.#seen].filter(([group, { leader }]) => leader || group === ROOT_GROUP);
    const planned = planTransfer({
      self,
      leaders: new Map(live.map(([group, { leader }]) => [group, leader])),
      steady: others().filter((server) => this.#isSteady(server, nowMs)),
      quietMs,
      settleMs,
      movable: this.#movable(nowMs),
    });
    if (planned === undefined) return;
    const { group, to } = planned;
    const moved = groups().find((one) => one.group === group)?.replica;
    logger.info("spreadsLeaders", { group, to });
    const outcome = await moved?.transferLeadership(
      memberOn(moved.core.status().configuration, to),
    );
    if (outcome !== "moved") schedule.dueIn(RETRY_MS);
  }

  #look(nowMs: MonotonicMs): void {
    const { host, others, isReachable } = this.#options;
    const groups = this.#options.groups();
    for (const group of host.takeHandedOver()) this.#handedOverMs.set(group, nowMs);
    for (const group of this.#seen.keys()) {
      if (!groups.some((one) => one.group === group)) this.#seen.delete(group);
    }
    for (const { group, leaderServerId: leader, replica } of groups) {
      const { term } = replica.core;
      const seen = this.#seen.get(group);
      if (seen?.leader === leader && seen?.term === term) continue;
      this.#seen.set(group, { leader, term });
      this.#changedMs = nowMs;
    }
    for (const server of others()) {
      if (!isReachable(server)) this.#reachedSinceMs.delete(server);
      else if (!this.#reachedSinceMs.has(server)) this.#reachedSinceMs.set(server, nowMs);
    }
  }

  #isSteady(server: ServerId, nowMs: MonotonicMs): boolean {
    if (this.#options.wantsNoGroups(server)) return false;
    const sinceMs = this.#reachedSinceMs.get(server);
    return sinceMs !== undefined && nowMs - sinceMs >= this.#options.settleMs;
  }

  #movable(nowMs: MonotonicMs): Map<GroupId, readonly ServerId[]> {
    const movable = new Map<GroupId, readonly ServerId[]>();
    for (const { group, leaderServerId, replica } of this.#options.groups()) {
      const handedOverMs = this.#handedOverMs.get(group) ?? Number.NEGATIVE_INFINITY;
      if (leaderServerId !== this.#options.self) continue;
      if (nowMs - handedOverMs < HANDED_OVER_HOLD_MS) continue;
      const status = replica.core.status();
      if (!status.isLeaderReady || status.transferTarget !== undefined) continue;
      // Whoever changes the members wants the leader that it asked to finish that.
      if (isJoint(status.configuration)) continue;
      movable.set(group, successors(status));
    }
    // Otherwise every node would follow a second new leader within seconds of an election.
    // That holds while the root has to stay here, too.
    const { groups, self, sessionCount } = this.#options;
    const led = groups().flatMap((one) => (one.leaderServerId === self ? [one.group] : []));
    if (led.length === 2 && led.includes(ROOT_GROUP)) {
      for (const group of led) if (sessionCount(group) > FEW_SESSIONS) movable.delete(group);
    }
    return movable;
  }
}

/** Voters that could take over at once. */
export function successors({ configuration, lastIndex, progress }: RaftStatus): ServerId[] {
  return progress
    .filter(({ peer }) => configuration.voters.includes(peer))
    .filter(
      ({ mode, matchIndex }) => mode === "replicate" && lastIndex - matchIndex <= LAG_ENTRIES_MAX,
    )
    .map(({ peer }) => serverOf(peer));
}
