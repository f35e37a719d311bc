/**
 * Finds a node's ranges by id and by key. The entries lie in the seat's table, one in each hold.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import { type Span, spansOverlap } from "../../../common/base/span.ts";
import type { RangeEntries } from "../../fence/group/range-users.ts";
import type { Hold } from "../../fence/leases/hold.ts";
import type { OwnedRange, RangeLookup } from "../../fence/participant.ts";
import { isInUse } from "./lifecycle.ts";
import type { RangeEntry } from "./range-entry.ts";

export class RangeIndex implements RangeLookup<RangeEntry> {
  shards: RangeEntries["shards"] = [];

  get(rangeId: string): RangeEntry | undefined {
    for (const { keeper } of this.shards) {
      const hold = keeper.hold(rangeId);
      if (hold !== undefined) return entryOf(hold);
    }
    return undefined;
  }

  /** As `get`, but only if the application has the range or is being given it. */
  inUse(rangeId: string): RangeEntry | undefined {
    const entry = this.get(rangeId);
    return entry !== undefined && isInUse(entry.state) ? entry : undefined;
  }

  at(keyspace: string, position: Bytes): RangeEntry | undefined {
    for (const { keeper } of this.shards) {
      const hold = keeper.find(keyspace, position);
      if (hold !== undefined) return entryOf(hold);
    }
    return undefined;
  }

  within(keyspace: string, span: Span): RangeEntry[] {
    const families = new Set(this.shards.map(({ keeper }) => keeper.family));
    return [...families].flatMap((family) => family.within(keyspace, span).map(entryOf));
  }

  all(): RangeEntry[] {
    const entries: RangeEntry[] = [];
    for (const { keeper } of this.shards)
      for (const hold of keeper.holds()) entries.push(entryOf(hold));
    return entries;
  }

  /** The ranges for which `acquired` has succeeded. */
  list(): OwnedRange[] {
    return this.all()
      .filter(({ state }) => state.isPrepared)
      .map(({ range }) => range);
  }
}

export function entryOf({ entry }: Hold): RangeEntry {
  return entry as RangeEntry;
}

export function rangeOf({ range }: RangeEntry): RangeEntry["range"] {
  return range;
}

export function overlapping(entries: readonly RangeEntry[], { range }: RangeEntry): RangeEntry[] {
  return entries.filter(
    (one) => one.range.keyspace === range.keyspace && spansOverlap(one.range.span, range.span),
  );
}
