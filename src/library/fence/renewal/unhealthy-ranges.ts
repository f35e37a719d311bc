/**
 * Runs the application's health probe before a renewal, which leaves out the ranges that fail it.
 */

import type { RangeRecord } from "../../../common/wire/api.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import type { EventRange } from "../seat-events.ts";

export function unhealthyRanges(
  { isHealthy }: { readonly isHealthy: ((range: EventRange) => boolean) | undefined },
  keeper: LeaseKeeper,
): readonly RangeRecord[] {
  if (isHealthy === undefined) return [];
  const { group } = keeper;
  const records = keeper.holds().map(({ record }) => record);
  return records.filter(({ descriptor: { epoch, keyspace, rangeId, span } }) => {
    try {
      return !isHealthy({ group, keyspace, rangeId, span, epoch });
    } catch {
      // One range's trouble must not cost the others their leases.
      return true;
    }
  });
}
