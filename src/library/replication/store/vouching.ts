/**
 * What a node's holdings prove to the seat and to a restored cluster (laws 17 and 31).
 */

import { type Epoch, generationOf, type Revision } from "../../../common/base/brands.ts";
import { smallest } from "../../../common/base/collections/extremes.ts";
import { gapsIn, type Span } from "../../../common/base/span.ts";
import type { EpochMemory } from "../../fence/epochs/epochs.ts";
import type { RangeRecord } from "../../../common/wire/api.ts";
import { epochMarks } from "../epoch-marks.ts";
import { isComplete } from "../holdings/holding.ts";
import { namespaceOf } from "../range-mover.ts";
import { damageIn, noteRefusal } from "./damage.ts";
import type { OpenStore } from "./open-store.ts";

type Memory = Pick<OpenStore, "epochs" | "holdings" | "tail" | "emptiedEpoch">;

/** As {@link provenEpoch}. A copy that falls short of its grant no longer counts as complete. */
export function judgeGrant(memory: Memory, record: RangeRecord): Epoch {
  const { keyspace, span } = record.descriptor;
  const namespace = namespaceOf({ keyspace, epochFloor: record.epochFloor });
  const epoch = provenEpoch(memory, record);
  if (epoch < record.mustHoldEpoch) noteRefusal(memory.holdings, { namespace, span });
  return epoch;
}

/**
 * The epoch that the node's data of a granted range has reached. A complete copy proves the epoch
 * that it followed, and a partial or dropped one proves nothing, whatever the node owned before.
 */
export function provenEpoch(memory: Memory, record: RangeRecord): Epoch {
  const { emptiedEpoch, epochs, holdings, tail } = memory;
  const { keyspace, replicas, span } = record.descriptor;
  const namespace = namespaceOf({ keyspace, epochFloor: record.epochFloor });
  const known = holdings.within({ namespace, span });
  // Data from before the node had a mover has no holding. A range that has been copied must have.
  const memberCount = replicas.filter(({ inSync }) => inSync).length;
  if (memberCount > 1 && damageIn(memory, { namespace, span }) !== undefined) return 0 as Epoch;
  const needsHolding = tail !== undefined && memberCount > (tail.wasBlank ? 0 : 1);
  const remembered = (part: Span): number =>
    record.mustHoldEpoch <= emptiedEpoch ? 0 : epochs.lowWater(keyspace, part);
  const gaps = gapsIn(
    span,
    known.map((one) => one.span),
  );
  return smallest([
    ...gaps.map((gap) => (needsHolding || isTakenOver(memory, record, gap) ? 0 : remembered(gap))),
    ...known.map((one) => (isComplete(one) ? Math.max(one.epoch, remembered(one.span)) : 0)),
  ]) as Epoch;
}

/**
 * Whether the span's marks may be those of a later keyspace of the name. After a restore they must
 * not vouch for the earlier one, which a purge may have erased. A later keyspace without local data
 * leaves nothing but its marks, so a store that has ever been purged needs a holding then.
 */
function isTakenOver({ epochs, holdings }: Memory, record: RangeRecord, span: Span): boolean {
  const { descriptor, epochFloor = 0, mustHoldEpoch } = record;
  const { keyspace } = descriptor;
  if (!mustHoldEpoch) return false;
  const [now, then] = [descriptor.epoch, mustHoldEpoch].map((one) =>
    generationOf(one as number as Revision),
  );
  if (holdings.hasErased && now !== then) return true;
  const mark = epochs.highWater(keyspace, span);
  return holdings.floorsOf(keyspace).some((floor) => floor > epochFloor && floor < mark);
}

/** The node's epoch memory, whose marks also tell of the copies and their data positions. */
export function withCopies({ emptiedEpoch, epochs, holdings, tail }: Memory): EpochMemory {
  const copies = (): Parameters<typeof epochMarks>[1] =>
    holdings.all().flatMap((holding) => {
      const isDamaged = isComplete(holding) && damageIn({ tail }, holding) !== undefined;
      const role = isDamaged ? "partial" : holding.role;
      const version = isComplete(holding) ? tail?.sealed(holding).version : undefined;
      const position = version && { epoch: version.epoch as Epoch, offset: version.to };
      return role === "kept" ? [] : [{ ...holding, role, position }];
    });
  return {
    remember: (used) => epochs.remember(used),
    highWater: (keyspace, span) => epochs.highWater(keyspace, span),
    lowWater: (keyspace, span) => epochs.lowWater(keyspace, span),
    origins: epochs.origins,
    markedKeyspaces: () => epochs.markedKeyspaces?.() ?? [],
    dropMarks: async (keyspaces, isGone) => epochs.dropMarks?.(keyspaces, isGone),
    ...(epochs.marks && {
      marks: () => epochMarks(epochs.marks?.() ?? [], copies(), emptiedEpoch),
    }),
  };
}
