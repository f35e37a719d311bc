/**
 * The queue of nodes whose services restart when they are given ranges (decision 0103). A node that
 * the planner has ranges for is offered a ticket, and reports the first that it gets to every
 * shard. So all leaders, and the next ones, put the nodes in the same order.
 */

import { TUNING } from "../../tuning.ts";
import type { RestartState } from "./fitness.ts";

export const TURN_TUNING = {
  /** One instance in so many may restart at a time. */
  instancesPerTurn: 4,
  /** A ticket that another shard has offered at the same moment is heard of within this time. */
  crossingMs: 500,
  /** Balancing by load plans once a second, so an unused offer outlasts the plans in between. */
  offerMs: 2_000,
} as const;

const TICKET_MAX = 2 ** 32 - 1;

/** How many of a keyspace's instances may restart at a time. */
export function turnCountOf(instanceCount: number): number {
  return Math.max(1, Math.floor(instanceCount / TURN_TUNING.instancesPerTurn));
}

/** A plan has hand-overs for a node. */
export interface Demand {
  /** They wait for the node's turn. Otherwise they begin now. */
  readonly isWaiting: boolean;
  /** More ranges are to follow in a moment, which would take a second restart. */
  readonly isPartial: boolean;
}

interface Offer {
  /** 0: the rest of the node's ranges is waited for. */
  ticket: number;
  readonly sinceMs: number;
  plannedAtMs: number;
  isUsed: boolean;
}

export class Turns {
  /** By node id: its last report, and when that first named its present ticket. */
  readonly #states = new Map<string, RestartState & { readonly sinceMs: number }>();
  readonly #offers = new Map<string, Offer>();

  /** Returns whether the queue may have moved. */
  noteReport(nodeId: string, state: RestartState | undefined, nowMs: number): boolean {
    const [before, offer] = [this.#states.get(nodeId), this.#offers.get(nodeId)];
    if (state === undefined) {
      this.forget(nodeId);
      return false;
    }
    const isSame = before?.ticket === state.ticket && before.isRestarting === state.isRestarting;
    this.#states.set(nodeId, { ...state, sinceMs: isSame ? before.sinceMs : nowMs });
    // The node has had its turn, so further ranges wait at the back of the queue.
    if (!isSame && state.isRestarting && offer?.ticket) offer.ticket = this.#nextTicket();
    return !isSame;
  }

  forget(nodeId: string): void {
    this.#states.delete(nodeId);
    this.#offers.delete(nodeId);
  }

  /** A leader that cannot plan must not keep the nodes in the other shards' queues. */
  withdrawOffers(): void {
    this.#offers.clear();
  }

  stateOf(nodeId: string): RestartState | undefined {
    return this.#states.get(nodeId);
  }

  offerTo(nodeId: string): Pick<Offer, "ticket" | "isUsed"> | undefined {
    const offer = this.#offers.get(nodeId);
    return offer?.ticket === 0 ? undefined : offer;
  }

  /**
   * Makes and ends offers after a plan, and returns the nodes that have a new one. An offer stands
   * while ranges are on their way, so that the node gathers them for one restart.
   */
  notePlan(
    demands: ReadonlyMap<string, Demand>,
    isReceiving: (nodeId: string) => boolean,
    nowMs: number,
  ): string[] {
    for (const [nodeId, { isUsed, plannedAtMs }] of this.#offers) {
      const stands = isUsed ? isReceiving(nodeId) : nowMs - plannedAtMs < TURN_TUNING.offerMs;
      if (!stands && !demands.has(nodeId)) this.#offers.delete(nodeId);
    }
    const offeredIds: string[] = [];
    let ticket: number | undefined;
    for (const [nodeId, { isPartial, isWaiting }] of demands) {
      const known = this.#offers.get(nodeId) ?? { ticket: 0, sinceMs: nowMs };
      const offer = { ...known, plannedAtMs: nowMs, isUsed: !isWaiting };
      this.#offers.set(nodeId, offer);
      const isEarly = isWaiting && isPartial && nowMs - offer.sinceMs < TUNING.residenceMs;
      if (offer.ticket > 0 || isEarly) continue;
      offer.ticket = ticket ??= this.#nextTicket();
      offeredIds.push(nodeId);
    }
    return offeredIds;
  }

  /**
   * Those of a keyspace's nodes whose turn it is. Every restart takes up a turn, whatever has
   * caused it. `isShared`: other shards have parts of the keyspace.
   */
  holders(
    nodeIds: readonly string[],
    { instanceCount, isShared }: { readonly instanceCount: number; readonly isShared: boolean },
    nowMs: number,
  ): ReadonlySet<string> {
    const queue = nodeIds.flatMap((nodeId) => {
      const state = this.#states.get(nodeId);
      if (state === undefined) return [];
      if (state.isRestarting) return { nodeId, place: 0, isDue: false };
      const place = state.ticket || this.offerTo(nodeId)?.ticket;
      const isAgreed = !isShared || nowMs - state.sinceMs >= TURN_TUNING.crossingMs;
      return place === undefined ? [] : { nodeId, place, isDue: state.ticket > 0 && isAgreed };
    });
    const front = queue
      .sort((a, b) => a.place - b.place || (a.nodeId < b.nodeId ? -1 : 1))
      .slice(0, turnCountOf(instanceCount));
    return new Set(front.filter(({ isDue }) => isDue).map(({ nodeId }) => nodeId));
  }

  #nextTicket(): number {
    const all = [...this.#states.values(), ...this.#offers.values()];
    return Math.min(TICKET_MAX, all.reduce((last, { ticket }) => Math.max(last, ticket), 0) + 1);
  }
}
