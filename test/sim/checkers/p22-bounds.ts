/**
 * Property 22: whatever a server keeps for others has an end: reads that wait, appends under way,
 * and the recent changes that watches resume from. (Uncommitted entries:
 * test/sim/invariants/raft.ts, R19.)
 */

import type { EventHistory, HistoryBounds } from "../../../src/directory/fanout/history.ts";
import type { RaftBounds } from "../../../src/directory/server/groups/groups.ts";
import type { Step } from "../properties/group-history.ts";
import { must } from "../properties/must.ts";

export function checkWaiting(bounds: RaftBounds, { server, after }: Step): void {
  const { pendingReads, progress } = after;
  const { inflightMessagesMax, pendingReadsMax } = bounds;
  must(pendingReads <= pendingReadsMax, 22, `${pendingReads} reads wait at server ${server}`);
  for (const { peer, inflightMessages: count } of progress) {
    const isBounded = count <= inflightMessagesMax;
    must(isBounded, 22, `server ${server} has ${count} appends under way to replica ${peer}`);
  }
}

/** One revision is kept whole, however much it has changed. */
export function checkHistory(bounds: HistoryBounds, history: EventHistory, who: string): void {
  let revisions = 0;
  let changes = 0;
  for (const { changeCount } of history.after(history.floor)) {
    revisions++;
    changes += changeCount;
  }
  const isBounded =
    revisions <= 1 || (revisions <= bounds.revisionsMax && changes <= bounds.changesMax);
  must(isBounded, 22, `${who} keeps ${changes} changes in ${revisions} revisions for watches`);
}
