/**
 * The handler of `ListEvents`: the latest changes of one shard, from the end of its ledger. Changes
 * of one kind that happened together make one event, so a node's death is one line.
 */

import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { ok } from "../../../../common/base/result.ts";
import { type Heading, readRows, recordsIn } from "../../../machine/shard/ledger/records.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type * as api from "../../../../common/wire/api.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { SLICE_COST } from "../../groups/read-slices.ts";
import { openShard } from "../../calls/open-shard.ts";
import type { Handler } from "../serving.ts";

const EVENTS_MAX = 20;
const NAMED_MAX = 8;
const TOGETHER_MS = 2_000;
/** These two bound the time of a call. */
const BLOCKS_MAX = 2;
const ROWS_MAX = 5_000;

interface Change {
  /** A hand-over gets its reason from the request, which is an earlier record. */
  at: Heading;
  readonly rangeId: string;
  /** The node that got the range, or else the one that lost it. */
  readonly nodeId?: string | undefined;
}

interface Gathered extends Change {
  readonly nodeIds: Set<string>;
  count: number;
}

export const listEvents: Handler<"listEvents"> = async (groups, { group }, context) => {
  await groups.readSlices.turn(SLICE_COST);
  const shard = await openShard(groups, group, context);
  if (!shard.ok) return shard;
  return ok({ header: headerOf(groups, group), events: recentEvents(shard.value.state) });
};

function recentEvents(state: ShardState): api.RecentEvent[] {
  const { changes, isCut } = recentChanges(state);
  const gathered: Gathered[] = [];
  for (const change of changes) {
    let event = gathered.findLast(({ at }) => belongTogether(at, change.at));
    if (event === undefined && gathered.length === EVENTS_MAX) continue;
    if (event === undefined) gathered.push((event = { ...change, nodeIds: new Set(), count: 0 }));
    event.count++;
    if (change.nodeId !== undefined) event.nodeIds.add(change.nodeId);
  }
  const oldestMs = changes.at(-1)?.at.wallMs ?? 0;
  return gathered.flatMap(({ at, count, nodeIds, rangeId }) => {
    const keyspace = state.keyspaces.get(at.keyspaceId)?.terms.name;
    if (keyspace === undefined) return [];
    return {
      timeMs: at.wallMs,
      keyspace,
      cause: at.cause,
      reason: at.reason ?? "",
      rangeId,
      count,
      isPartial: isCut && at.wallMs - oldestMs <= TOGETHER_MS,
      nodeIds: [...nodeIds].toSorted(compareStrings).slice(0, NAMED_MAX),
      nodeCount: nodeIds.size,
    };
  });
}

function belongTogether(newer: Heading, older: Heading): boolean {
  const isAlike = newer.cause === older.cause && newer.reason === older.reason;
  return (
    isAlike && newer.keyspaceId === older.keyspaceId && newer.wallMs - older.wallMs <= TOGETHER_MS
  );
}

/** Newest first. The ledger is an undo log, so a grantee is found by undoing the later changes. */
function recentChanges({ ledger, rangesById }: ShardState): { changes: Change[]; isCut: boolean } {
  const page = ledger?.page(BLOCKS_MAX);
  const changes: Change[] = [];
  const unexplained = new Map<string, Change>();
  const owners = new Map<string, string | undefined>();
  for (const record of page?.blocks.flatMap((block) => recordsIn(block).toReversed()) ?? []) {
    if (record.kind === "gap" || record.kind === "clock") continue;
    const { at } = record;
    if (record.kind === "rows" && at.cause === "ownerRequested") {
      readRows(record.rows, ({ ordinal, prefix }) => {
        const change = unexplained.get(`${prefix}${ordinal}`);
        if (change?.at.wasRequested === true)
          change.at = { ...change.at, reason: at.reason, wasRequested: false };
      });
    }
    if (at.cause === "ownerRequested" || at.cause === "boundsRequested") continue;
    if (record.kind === "map") changes.push({ at, rangeId: "" });
    else if (record.kind === "bounds") {
      for (const { owner, rangeId } of record.before) owners.set(rangeId, owner?.nodeId);
      changes.push({ at, rangeId: record.after[0]?.rangeId ?? "" });
    } else {
      readRows(record.rows, ({ ordinal, prefix }, before) => {
        if (changes.length >= ROWS_MAX) return;
        const rangeId = `${prefix}${ordinal}`;
        const after = owners.has(rangeId)
          ? owners.get(rangeId)
          : rangesById.get(rangeId)?.status.owner?.nodeId;
        owners.set(rangeId, before?.nodeId);
        // The grantee is unknown if a shard split has taken the range away since.
        const change = {
          at,
          rangeId,
          nodeId: at.cause.startsWith("granted") ? after : (before?.nodeId ?? after),
        };
        changes.push(change);
        if (at.wasRequested) unexplained.set(rangeId, change);
      });
    }
  }
  return { changes, isCut: page?.next !== undefined || changes.length >= ROWS_MAX };
}
