/**
 * The planner (laws 34 and 35, decision 0056). A round has four steps. Each is a folder, and
 * imports only from the steps before it, from step.ts and from tuning.ts.
 *
 * 1. observe/ remembers what the log and the nodes have told this server: crashes, readiness, load.
 * 2. view/ reads that and the replicated state into a picture, and holds the rules about which
 *    node may take which range.
 * 3. choose/ runs the policies below. Each proposes steps within the budget that is left.
 * 4. explain/ tells operators why a range is where it is, from the same picture and rules.
 */

import { type Bytes, EMPTY_BYTES } from "../../common/base/bytes.ts";
import type { ShardEvent } from "../machine/shard/events.ts";
import type { LoadAdvisor } from "./choose/by-load/advisor.ts";
import { Draft, type Round } from "./choose/draft.ts";
import { balanceCopies } from "./choose/policies/balance-copies.ts";
import { balanceCounts } from "./choose/policies/balance-counts.ts";
import { balanceLoad } from "./choose/policies/balance-load.ts";
import { balanceOwners } from "./choose/policies/balance-owners.ts";
import { drain } from "./choose/policies/drain.ts";
import { expectReturns, goHome } from "./choose/policies/go-home.ts";
import { isolate } from "./choose/policies/isolate.ts";
import { repairCopies } from "./choose/policies/repair.ts";
import { rescue } from "./choose/policies/rescue.ts";
import { spreadCopies } from "./choose/policies/spread-copies.ts";
import { failOverManual, placeUnowned } from "./choose/policies/place-unowned.ts";
import { queueForTurns } from "./choose/turn-demands.ts";
import type { Readiness } from "./observe/readiness/readiness.ts";
import { Observations } from "./observe/observations.ts";
import type { Grant, Step } from "./step.ts";
import { Agenda, type Picture } from "./view/agenda/agenda.ts";
import type { GrantQueue, ViewSource } from "./view/read-cluster.ts";
import { isAway } from "./view/read-node.ts";
import type { ClusterView } from "./view/cluster.ts";

/** A policy with a costly search returns the milliseconds for which it need not run again. */
export type Policy = (draft: Draft) => number | void;

/** In the order of their priority (decision 0056). */
const POLICIES: readonly Policy[] = [
  expectReturns,
  placeUnowned,
  failOverManual,
  repairCopies,
  drain,
  rescue,
  isolate,
  spreadCopies,
  goHome,
  balanceCounts,
  balanceCopies,
  balanceOwners,
  balanceLoad,
];

/** The least time between two looks at the movers. */
const MOVERS_EVERY_MS = 200;
/** A plan's time grows with the nodes, so the pause of a plan that waits for them does too. */
export const NODES_PER_MS = 10;

/** What one round is planned from. It is valid until the next entry is applied. */
export interface RoundView extends Picture {
  readonly source: ViewSource;
}

export interface Choice {
  readonly steps: readonly Step[];
  /** The grants that leave through the window. undefined: the plan has not looked for any. */
  readonly queued: readonly Grant[] | undefined;
  /** The plan is unfinished, and the next round should begin after this time. */
  readonly dueInMs: number | undefined;
}

/** One shard's planner on one server. Every server observes, and the leader also plans. */
export class Planner {
  readonly observations: Observations = new Observations();
  readonly #readiness: Readiness;
  readonly #advisor: LoadAdvisor;
  readonly #agenda = new Agenda();
  readonly #dueAtMs = new Map<Policy, number>();
  #cursors = new Map<number, Bytes>();
  #moversSeenAtMs = -Infinity;
  #round = 0;

  constructor(readiness: Readiness, advisor: LoadAdvisor) {
    this.#readiness = readiness;
    this.#advisor = advisor;
  }

  /** Step 1. `events` are those since the last call. */
  observe(source: ViewSource, events: readonly ShardEvent[], isLeader: boolean): void {
    for (const event of events) {
      this.#agenda.noteEvent(event);
      this.#readiness.noteEvent(source, event);
      if (isLeader) this.#advisor.noteEvent(source, event);
    }
    this.observations.observe(source, events);
    // Every server does this, so that a change of leader does not restart the repair delay.
    if (source.nowMs - this.#moversSeenAtMs >= MOVERS_EVERY_MS) {
      this.#moversSeenAtMs = source.nowMs;
      this.observations.noteAway(source, (nodeId) => isAway(source, nodeId));
      this.observations.attempts.prune(source.shard);
    }
    this.observations.failedMoves.observe(source.shard);
    this.#readiness.observe(source);
  }

  /** Step 2. `wideStamp` changes with everything that may concern more than one keyspace. */
  view(state: ViewSource, wideStamp: number, queue: GrantQueue): RoundView {
    const source = { ...state, queue, cursors: new Map(this.#cursors), skipsAbsent: true };
    const { cluster, copies } = this.#agenda.open(source, wideStamp, this.#round);
    return { source, cluster, copies };
  }

  /** Step 3. The caller carries the steps out. */
  choose({ cluster, copies, source }: RoundView): Choice {
    const { cursors } = source;
    const kept = { advisor: this.#advisor, sweep: this.#agenda.sweep };
    const round = { number: this.#round++, source, copies, ...kept };
    const draft = plan(cluster, round, this.#dueAtMs);
    const { isPaced, steps, waiting } = draft;
    queueForTurns(source, draft);
    for (const name of waiting) {
      const id = source.root.keyspaceIds.get(name);
      if (id !== undefined) cursors.set(id, this.#cursors.get(id) ?? EMPTY_BYTES);
    }
    // A large keyspace is searched for unowned ranges over several ticks.
    const isSearching = [...cursors].some(([id, key]) => this.#cursors.get(id) !== key);
    // After a paced plan the next looks at the same ranges, by when their nodes may have caught up.
    if (!isPaced) this.#cursors = cursors;
    const waitMs = waiting.size > 0 ? Math.floor(cluster.nodes.size / NODES_PER_MS) : undefined;
    const queued = draft.queuing.size > 0 ? draft.queued : undefined;
    return { steps, queued, dueInMs: isPaced || isSearching ? 0 : waitMs };
  }

  /** This server may not plan now. When it may again, it starts with every keyspace. */
  rest(): void {
    this.#readiness.turns.withdrawOffers();
    this.#agenda.forget();
  }
}

/** The caller keeps `dueAtMs` from round to round. Without it, every policy runs. */
export function plan(
  cluster: ClusterView,
  round: Round = {},
  dueAtMs?: Map<Policy, number>,
): Draft {
  const draft = new Draft(cluster, round);
  const nowMs = round.source?.nowMs ?? 0;
  for (const policy of POLICIES) {
    if (nowMs < (dueAtMs?.get(policy) ?? 0)) continue;
    draft.budget.startSearch();
    const restMs = policy(draft) ?? 0;
    dueAtMs?.set(policy, nowMs + restMs);
  }
  return draft;
}
