/**
 * The failures that show in the log: a node has refused a grant, or has left a range out of its
 * renewals, as a failed health check makes it do. The range has left the node by then.
 */

import { keyspaceProfile } from "../../../machine/root/state.ts";
import type { ShardEvent } from "../../../machine/shard/events.ts";
import type { Session } from "../../../machine/shard/state.ts";
import { type RangeRecord, sameOwner } from "../../../machine/shard/types.ts";
import type { Source } from "./source.ts";

const LAPSED = "it let leases expire while it renewed its session";
const REFUSED = "it refuses the ranges that it is granted; its log says why";

export interface Loss {
  readonly session: Session;
  readonly range: RangeRecord;
  readonly isRefusal: boolean;
  readonly why: string;
  /** How long the range may have gone unserved. */
  readonly costMs: number;
}

export function* lossesIn({ root, shard }: Source, event: ShardEvent): Generator<Loss> {
  const { cause, changes, keyspaceId } = event;
  // Leases that end together because their node has stopped renewing come with `nodeIds`.
  const isLapse = cause === "expired" && changes.nodeIds === undefined;
  if (!isLapse && (cause !== "released" || shard.untrusted.size === 0)) return;
  const terms = shard.keyspaces.get(keyspaceId)?.terms;
  if (!terms || keyspaceProfile(root, keyspaceId).policy.placement !== "auto") return;
  for (const { before: range } of changes) {
    const session = range?.owner && shard.sessions.get(range.owner.nodeId);
    if (!session || !sameOwner(range.owner, session)) continue;
    if (isLapse) {
      const costMs = terms.leaseDurationMs;
      if (wasLeftOut(session, range))
        yield { session, range, isRefusal: false, why: LAPSED, costMs };
      continue;
    }
    if (shard.untrusted.get(range.rangeId)?.epoch !== range.epoch) continue;
    // A node that lacks a range's local data is right to refuse it, and can serve other ranges.
    if (terms.dataKind !== "local" || range.acceptedEpoch === 0)
      yield { session, range, isRefusal: true, why: REFUSED, costMs: 0 };
  }
}

/** Whether a renewal that is still in force would have covered the range. */
function wasLeftOut(session: Session, range: RangeRecord): boolean {
  const { acceptedEpoch, epoch, keyspaceId, successor } = range;
  if (successor !== undefined || acceptedEpoch !== epoch) return false;
  return session.standings.get(keyspaceId)?.extensions.some(({ asOf }) => asOf >= epoch) === true;
}
