/**
 * Changes of ranges' bounds, as a part of the Ownership service.
 */

import type { GroupId } from "../../../base/brands.ts";
import { ok, type Result } from "../../../base/result.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import type * as api from "../../../wire/api.ts";
import type { CallContext, OwnershipService } from "../../../wire/api-services.ts";
import { type ClusterGroups, countdown } from "../common/cluster-groups.ts";
import { toRangeRecord } from "../common/records.ts";
import { ask } from "../common/group-calls.ts";

type BoundsMethods = Pick<OwnershipService, "splitRange" | "mergeRanges" | "refuseBounds">;

export function boundsMethods(groups: ClusterGroups): BoundsMethods {
  return {
    splitRange: ({ requestId, group, range, splitKey, atOnce }, context) => {
      const command = { kind: "splitRange", ...range, splitKey, atOnce } as const;
      return changeBounds(groups, group, { requestId, command }, countdown(groups, context));
    },
    mergeRanges: ({ requestId, group, left, right, atOnce }, context) => {
      const command = { kind: "mergeRanges", left, right, atOnce } as const;
      return changeBounds(groups, group, { requestId, command }, countdown(groups, context));
    },
    refuseBounds: async ({ owner, group, rangeId, epoch, wishRevision, why }, context) => {
      const { nodeId, incarnation } = owner;
      const wish = { nodeId, incarnation, rangeId, epoch, wishRevision };
      const command = { kind: "refuseWish", ...wish, why } as const;
      const answered = await ask(groups, group, "done", { command }, countdown(groups, context));
      return answered.ok ? ok({ header: answered.value.header }) : answered;
    },
  };
}

async function changeBounds(
  groups: ClusterGroups,
  group: GroupId,
  call: { readonly requestId: api.RequestId; readonly command: ShardCommand },
  context: CallContext,
): Promise<Result<api.BoundsAnswer, api.Refusal>> {
  const answered = await ask(groups, group, "boundsAnswered", call, context);
  if (!answered.ok) return answered;
  const { shard, header, replayed, result } = answered.value;
  const ranges = result.ranges.map((range) => toRangeRecord(shard.state, range));
  return ok({ header, isWished: result.isWished, ranges, replayed });
}
