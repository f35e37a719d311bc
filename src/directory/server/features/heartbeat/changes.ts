/**
 * Finds the spans in which a node's ranges have changed, from a shard's history. A change to a
 * range that may be under one of the node's leases is urgent: the node must hear of it in any
 * answer that extends the lease (law 48). Other changes may wait.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { type Span, WHOLE_SPAN } from "../../../../common/base/span.ts";
import { candidates } from "../../../fanout/filter.ts";
import type { EventHistory } from "../../../fanout/history.ts";
import { OwnerIndex } from "../../../fanout/owner-index.ts";
import { type Owner, type RangeRecord, sameOwner } from "../../../machine/shard/types.ts";

/** More changes of one kind would not fit into a report. */
const CHANGES_MAX = 4_000;

export type ChangedSpan = Span & { readonly keyspaceId: number };

export interface Changes {
  readonly urgent: ChangedSpan[];
  /** These settle the node's tickets, so they go before new grants. */
  readonly settled: ChangedSpan[];
  readonly granted: ChangedSpan[];
  isComplete: boolean;
}

/** Returns undefined if the urgent changes are no longer known, or are too many. */
export function changesAfter(
  history: EventHistory,
  owner: Owner,
  revision: Revision,
): Changes | undefined {
  if (revision < history.floor) return undefined;
  const { incarnation: ownerIncarnation, nodeId } = owner;
  const filter = { keyspaceId: undefined, span: WHOLE_SPAN, nodeId, ownerIncarnation };
  const found: Changes = { urgent: [], settled: [], granted: [], isComplete: true };
  for (const { events } of OwnerIndex.of(history).after(nodeId, revision)) {
    for (const event of events) {
      for (const { after, before } of candidates(filter, event)) {
        const wasOwn = before !== undefined && sameOwner(before.owner, owner);
        const span = wasOwn ? before : sameOwner(after?.owner, owner) && after;
        if (!span) continue;
        const ofOwn = wasOwn && mayBeLeased(before) ? found.urgent : found.settled;
        const spans = wasOwn ? ofOwn : found.granted;
        if (spans.length < CHANGES_MAX) spans.push(span);
        else if (spans === found.urgent) return undefined;
        else {
          found.isComplete = false;
          // An event of grants has nothing urgent, and may be very large.
          if (event.cause === "granted") break;
        }
      }
    }
  }
  return found;
}

function mayBeLeased({ acceptedEpoch, epoch, successor }: RangeRecord): boolean {
  return acceptedEpoch === epoch && successor === undefined;
}
