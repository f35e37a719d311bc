/**
 * Rebuilds what is derived from a keyspace's ranges: who holds them, whom they name, the reminders
 * of their leases, and the count of unowned ones. The sessions must be in place, and the ranges
 * must come in key order.
 */

import { defined } from "../../../../common/base/assert.ts";
import { isOverCap, outlasts } from "../leases/grace.ts";
import { deadlineMs, latestOf, resumeLease } from "../leases/leases.ts";
import type { Keyspace, ShardState } from "../state.ts";
import type { RangeSlot, RangeStatus } from "../types.ts";
import { addRange } from "./by-node.ts";
import { liveSession } from "./ranges.ts";
import { Slot } from "./store/range-rows.ts";
import type { RangeSet } from "./store/range-set.ts";

const CHECKED_MAX = 20_000;

/** What an earlier range has shown about all ranges with its status. */
interface Checked {
  /** The one set that lists such ranges: held by their owner, or intended for a node. */
  readonly set: RangeSet | undefined;
  /** The detached orders for which the same renewals count. */
  readonly orderMin: number;
  readonly orderEnd: number;
}

export class RangeIndexer {
  readonly #state: ShardState;
  readonly #keyspace: Keyspace;
  /** Statuses that were checked and need no reminder. Other ranges like that are only listed. */
  readonly #checked = new Map<RangeStatus, Checked>();

  constructor(state: ShardState, keyspace: Keyspace) {
    this.#state = state;
    this.#keyspace = keyspace;
  }

  /** Returns the invariant that the range in this row breaks, if any. */
  add(row: number): string | undefined {
    const { rows } = this.#keyspace.ranges;
    const status = rows.status(row);
    if (status.successor !== undefined)
      addRange(this.#state.succeeding, status.successor.nodeId, new Slot(rows, row));
    if (status.replicas.length > 0) this.#state.moves.index(undefined, rows.record(row));
    if (status.owner === undefined) this.#keyspace.unownedCount++;
    const order = rows.orders[row] as number;
    const checked = this.#checked.get(status);
    if (checked === undefined || order < checked.orderMin || order >= checked.orderEnd)
      return this.#check(new Slot(rows, row));
    checked.set?.append(row);
    return undefined;
  }

  /** Puts the range under its owner's session, or under the node that it is intended for. */
  #check(slot: RangeSlot): string | undefined {
    const { detachedOrder, keyspaceId, status } = slot;
    const { intendedNodeId, owner } = status;
    if (owner === undefined) {
      const { intended } = this.#state;
      if (intendedNodeId !== undefined) addRange(intended, intendedNodeId, slot);
      const named = intendedNodeId === undefined ? undefined : intended.get(intendedNodeId);
      this.#keep(status, { set: named?.sets.get(keyspaceId), orderMin: 0, orderEnd: Infinity });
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
    this.#keep(status, {
      set: defined(session.held.get(keyspaceId), "it holds the range"),
      orderMin: Math.max(0, ...orders.filter((order) => order <= detachedOrder)),
      orderEnd: Math.min(...orders.filter((order) => order > detachedOrder)),
    });
    return undefined;
  }

  #keep(status: RangeStatus, checked: Checked): void {
    if (this.#checked.size === CHECKED_MAX) this.#checked.clear();
    this.#checked.set(status, checked);
  }
}
