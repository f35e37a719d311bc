/**
 * Removing the copies that a range has too many of, after its keyspace's number of replicas was
 * lowered. The shard's leader chooses them, and the shard keeps law 38's minimum.
 */

import { list, struct, text } from "../../../../common/base/codec.ts";
import type { ShardResult } from "../answers.ts";
import { judgeExpected } from "../grants/grants.ts";
import { judgeSealedMove } from "../split/seal.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import { EXPECTED_FIELDS, type ExpectedRange, type RangeRecord } from "../types.ts";
import { copyOf, retire } from "./copies.ts";
import { setCopies } from "./copy-changes.ts";
import { isNeeded } from "./in-sync.ts";
import { DEFAULT_MOVE_OPTIONS } from "./records.ts";
import { GROWTH_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    surplus: { command: DropCopies; result: never };
  }
}

/** Skips each copy whose range is no longer as expected. From cluster version 5. */
export interface DropCopies {
  readonly kind: "dropCopies";
  readonly copies: readonly (ExpectedRange & { readonly nodeId: string })[];
}

export const SURPLUS: ShardFeature<"surplus"> = {
  commands: {
    dropCopies: {
      tag: 191,
      version: GROWTH_VERSION,
      fields: struct({ copies: list(struct({ ...EXPECTED_FIELDS, nodeId: text })) }),
      apply: dropCopies,
    },
  },
};

/** Whether the range is served, and nothing is about to change its owner or its copies. */
export function isAtRest(state: ShardState, record: RangeRecord): boolean {
  const { acceptedEpoch, epoch, owner, rangeId, successor } = record;
  if (owner === undefined || acceptedEpoch !== epoch || successor !== undefined) return false;
  return !state.moves.active.has(rangeId) && judgeSealedMove(state, record) === undefined;
}

function dropCopies(state: ShardState, scope: EntryScope, { copies }: DropCopies): ShardResult {
  for (const { nodeId, ...expected } of copies) {
    const slot = state.rangesById.get(expected.rangeId);
    if (slot === undefined || judgeExpected(slot, expected) !== undefined) continue;
    const { record } = slot;
    const isReplica = copyOf(record, nodeId) !== undefined && nodeId !== record.owner?.nodeId;
    if (!isReplica || !isAtRest(state, record) || isNeeded(state, record, nodeId)) continue;
    const others = record.replicas.filter((copy) => copy.nodeId !== nodeId);
    setCopies(state, scope, slot, others);
    retire(state, record, nodeId, DEFAULT_MOVE_OPTIONS.settleMs);
  }
  return { kind: "done" };
}
