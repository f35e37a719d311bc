/**
 * Feeds ledger records to a query, newest first and a block at a time, so that a long scan holds
 * up no renewal (law 36). A shard split copies no history: the scan continues in the parent.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { Query } from "../../../machine/shard/ledger/queries.ts";
import { type Position, recordsIn } from "../../../machine/shard/ledger/records.ts";
import type { Origin } from "../../../machine/shard/split/records.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import { SLICE_COST } from "../../groups/read-slices.ts";
import { awaitTurn } from "../../calls/reading.ts";
import { pageReader, type PageRequest } from "./ledger-pages.ts";

const BLOCK_COST = SLICE_COST / 8;

interface ScanEnd {
  /** The records ended here. Revision 0: the query missed none. */
  readonly floor: Position;
  /** Where earlier records are. */
  readonly origin?: Origin | undefined;
}

/** Scans a shard from a revision backwards, and then its ancestors. Returns the last floor. */
export async function scanLineage(
  groups: ClusterGroups,
  from: Origin,
  query: Query,
  context: CallContext,
): Promise<Result<Position, Refusal>> {
  const end = await scanShard(groups, from, query, context);
  if (!end.ok) return end;
  const { floor, origin } = end.value;
  return origin === undefined ? ok(floor) : await scanLineage(groups, origin, query, context);
}

export async function scanShard(
  groups: ClusterGroups,
  { group, revision }: PageRequest,
  query: Query,
  context: CallContext,
): Promise<Result<ScanEnd, Refusal>> {
  const readPage = pageReader(groups, context);
  const newest = revision ?? Infinity;
  for (let from: number | undefined; ;) {
    const read = await readPage({ group, revision, from });
    if (!read.ok) return read;
    const page = read.value;
    const floor = { ...page.floor, revision: Math.min(page.floor.revision, newest) as Revision };
    for (const block of page.blocks) {
      const late = await awaitTurn(groups, BLOCK_COST, context);
      if (late !== undefined) return failed(late);
      for (const record of recordsIn(block).toReversed()) {
        // A recovery kept a copy of this parent from before the split, so changes are missing.
        if (
          record.kind === "gap" &&
          record.lastKnown.revision < newest &&
          newest < record.at.revision
        ) {
          return ok({ floor: { revision: newest as Revision, wallMs: 0 } });
        }
        // The entry at the floor may have lost some of its records.
        if (record.at.revision > newest || record.at.revision <= floor.revision) continue;
        if (!query.take(record)) return ok({ floor: { revision: 0 as Revision, wallMs: 0 } });
      }
    }
    from = page.next;
    if (from === undefined) return ok({ floor, origin: floor.revision ? undefined : page.origin });
  }
}
