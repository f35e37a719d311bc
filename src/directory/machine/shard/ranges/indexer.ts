/**
 * Rebuilds what is derived from a keyspace's ranges: who holds them, whom they name, the reminders
 * of their leases, and the count of unowned ones. The sessions must be in place.
 */

import { defined } from "../../../../common/base/assert.ts";
import { isOverCap, outlasts } from "../leases/grace.ts";
import { deadlineMs, latestOf, resumeLease } from "../leases/leases.ts";
import type { Keyspace, ShardState } from "../state.ts";
import type { RangeSlot, RangeStatus } from "../types.ts";
import { addRange } from "./by-node.ts";
import { liveSession } from "./ranges.ts";
import type { RangeSet } from "./store/range-set.ts";

const CHECKED_MAX = 20_000;

export class RangeIndexer {
  readonly #state: ShardState;
  readonly #keyspace: Keyspace;
  /**
   * Owned statuses that were checked and need no reminder, each with the detached orders for which
   * the same renewals count. Other ranges like that only need to be listed as held.
   */
  readonly #checked = new Map<
    RangeStatus,
    { readonly held: RangeSet; readonly orderEnd: number; readonly orderMin: number }
  >();

  constructor(state: ShardState, keyspace: Keyspace) {
    this.#state = state;
    this.#keyspace = keyspace;
  }

  /** Returns the invariant that the range breaks, if any. */
  add(slot: RangeSlot): string | undefined {
    const { intended, succeeding } = this.#state;
    const { status } = slot;
    if (status.intendedNodeId !== undefined) addRange(intended, status.intendedNodeId, slot);
    if (status.successor !== undefined) addRange(succeeding, status.successor.nodeId, slot);
    if (status.replicas.length > 0) this.#state.moves.index(undefined, slot.record);
    return this.#resume(slot);
  }

  /** Puts the range under its owner's session, or counts it as unowned. */
  #resume(slot: RangeSlot): string | undefined {
    const { keyspaceId } = slot;
    const { owner } = slot.status;
    if (owner === undefined) {
      this.#keyspace.unownedCount++;
      return undefined;
    }
    const { detachedOrder, status } = slot;
    const checked = this.#checked.get(status);
    if (checked && detachedOrder >= checked.orderMin && detachedOrder < checked.orderEnd) {
      checked.held.add(slot);
      return undefined;
    }
    const session = liveSession(this.#state, owner);
    const standing = session?.standings.get(keyspaceId);
    if (session === undefined || standing === undefined) return "MS4: an owner's session is open";
    const lease = latestOf(session, slot);
    if (isOverCap(lease)) return "MS6: no deadline is beyond its cap";
    if (deadlineMs(this.#state, slot) <= this.#state.timeMs) return "MS5: no lease is overdue";
    if (!outlasts(standing, lease)) return "MS6: a standing outlasts leases";
    const reminderCount = this.#state.due.size;
    resumeLease(this.#state, session, slot);
    if (this.#state.due.size > reminderCount) return undefined;
    const orders = standing.extensions.map(({ order }) => order);
    if (this.#checked.size === CHECKED_MAX) this.#checked.clear();
    this.#checked.set(status, {
      held: defined(session.held.get(keyspaceId), "it holds the range"),
      orderMin: Math.max(0, ...orders.filter((order) => order <= detachedOrder)),
      orderEnd: Math.min(...orders.filter((order) => order > detachedOrder)),
    });
    return undefined;
  }
}
