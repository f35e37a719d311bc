/**
 * Request ids: one counter per client, and per group the ids whose answers are still outstanding,
 * of which the lowest is what the group must keep answers from (law 5).
 *
 * An id counts as outstanding from its making until its answer is held or it is abandoned. Ids of
 * calls that ended with an unknown outcome stay outstanding, so that the caller can still ask. They
 * are given up when they are too many or too far behind: the group keeps the answers of all later
 * ids meanwhile, and one lost answer must not fill its memory.
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import type { Prng } from "../../../common/base/prng.ts";
import type { RequestId } from "../../../common/wire/api.ts";
import { movedTo } from "../../../common/wire/spans.ts";
import type { CoordinationError } from "../errors.ts";

const UNRESOLVED_MAX = 256;
/** Ids that may be made after one that is not under way. A hundred such clients fill a group. */
const LATER_IDS_MAX = 1_000;

interface GroupIds {
  /** No outstanding id is below it. It only catches up when the next id is made. */
  lowest: number;
  readonly inFlight: Set<number>;
  readonly unresolved: Set<number>;
}

export class RequestIds {
  readonly clientId: string;
  #lastSequence = 0;
  readonly #groups = new Map<GroupId, GroupIds>();

  constructor(clientId: string) {
    this.clientId = clientId;
  }

  /** A fresh id, outstanding from now on. */
  make(group: GroupId, seenRevision: Revision): RequestId {
    const sequence = ++this.#lastSequence;
    const ids = this.#ids(group);
    ids.unresolved.add(sequence);
    if (ids.unresolved.size > UNRESOLVED_MAX || sequence - ids.lowest > LATER_IDS_MAX) {
      for (const old of [...ids.unresolved].toSorted((a, b) => a - b)) {
        const isTooFar = sequence - old > LATER_IDS_MAX;
        if (!isTooFar && ids.unresolved.size <= UNRESOLVED_MAX) break;
        ids.unresolved.delete(old);
      }
    }
    while (!ids.inFlight.has(ids.lowest) && !ids.unresolved.has(ids.lowest)) ids.lowest++;
    return { clientId: this.clientId, sequence, seenRevision, acknowledgedBelow: ids.lowest };
  }

  /** A call with this id starts: it can't be given up while it runs. */
  begin(group: GroupId, id: RequestId): void {
    if (id.clientId !== this.clientId) return;
    const ids = this.#ids(group);
    ids.unresolved.delete(id.sequence);
    ids.inFlight.add(id.sequence);
    ids.lowest = Math.min(ids.lowest, id.sequence);
  }

  /** The call has ended; `resolved`: its answer, or a decision against it, is held. */
  end(group: GroupId, id: RequestId, resolved: boolean): void {
    if (id.clientId !== this.clientId) return;
    const ids = this.#ids(group);
    ids.inFlight.delete(id.sequence);
    if (resolved) return;
    ids.unresolved.add(id.sequence);
    ids.lowest = Math.min(ids.lowest, id.sequence);
  }

  /** The caller will never ask for this id's answer. */
  abandon(group: GroupId, id: RequestId): void {
    if (id.clientId === this.clientId) this.#ids(group).unresolved.delete(id.sequence);
  }

  #ids(group: GroupId): GroupIds {
    let ids = this.#groups.get(group);
    if (ids === undefined) {
      ids = { lowest: this.#lastSequence, inFlight: new Set(), unresolved: new Set() };
      this.#groups.set(group, ids);
    }
    return ids;
  }
}

/**
 * Whether nobody needs to ask for the id again: a server decided against it, or has forgotten it,
 * or it was never applied and the caller does not know it.
 */
export function isDecided(error: CoordinationError, wasMadeHere: boolean): boolean {
  if (error.reason === "EXPIRED_ID" || movedTo(error.refusal) !== undefined) return true;
  if (error.outcome === "unknown") return false;
  return wasMadeHere || error.retry === "never" || error.retry === "refresh";
}

export function randomClientId(prng: Prng): string {
  const word = (): string => prng.nextUint32().toString(16).padStart(8, "0");
  return `client-${word()}${word()}`;
}
