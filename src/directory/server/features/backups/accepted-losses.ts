/**
 * A restore whose operator accepts a loss (law 57). It still hears the nodes that run before it
 * chooses among the copies, and it says what it has chosen.
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import { bool, brandedUint, list, struct, text, uint } from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { LAST_CALL_MS } from "../../../../common/wire/rpcs/cluster/backups.ts";
import { claimsOf } from "../../../machine/shard/restore/claims.ts";
import { gateOf } from "../../../machine/shard/restore/gate.ts";
import { acceptedLosses, type Loss } from "../../../machine/shard/restore/losses.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import type { ShardGroup } from "../../groups/cluster-groups.ts";
import { type Duty, shardLeader, submitStep } from "../../groups/duty-runner.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";

const LINES_MAX = 100;
const LOOK_MS = 500;

const ACCEPTED_LOSSES = shardQuery(
  "AcceptedLosses",
  struct({}),
  list(
    struct<Loss>({
      keyspace: text,
      nodeId: text,
      spanCount: uint,
      epoch: brandedUint<Epoch>(),
      newestEpoch: brandedUint<Epoch>(),
      predatesBackup: bool,
    }),
  ),
  ({ shard }) => acceptedLosses(shard).slice(0, LINES_MAX + 1),
);

/**
 * Gives up on the nodes that have not reported. The time counts from the last report, and not
 * before the first session, because the operator may start the nodes long after the servers.
 */
export function lastCall(groups: Serving): Duty<ShardGroup> {
  const led = shardLeader(groups);
  const quiet = new WeakMap<ShardGroup, { readonly count: number; readonly sinceMs: number }>();
  const isCalling = ({ state }: ShardGroup): boolean =>
    state.generation > 0 &&
    gateOf(state).awaited.size > 0 &&
    claimsOf(state).rules?.acceptsLoss === true &&
    state.sessions.size > 0;
  return {
    where: () => led().filter(isCalling),
    everyMs: LOOK_MS,
    async next(shard) {
      const [count, nowMs] = [gateOf(shard.state).awaited.size, groups.clock.nowMs()];
      const last = quiet.get(shard);
      if (last?.count !== count) quiet.set(shard, { count, sinceMs: nowMs });
      else if (nowMs - last.sinceMs >= LAST_CALL_MS) {
        const giveUp = { ownersStopped: false, acceptDataLoss: true };
        await submitStep(shard.access, { kind: "resumeGrants", ...giveUp });
      }
    },
  };
}

export async function lossLines(groups: Serving, context: CallContext): Answered<string[]> {
  if (groups.rootState.generation === 0) return ok([]);
  const parts = await queryShards(groups, ACCEPTED_LOSSES, {}, context);
  if (!parts.ok) return parts;
  const lines = parts.value.flat().map(lossText);
  return ok(lines.length > LINES_MAX ? [...lines.slice(0, LINES_MAX), "and more"] : lines);
}

function lossText(loss: Loss): string {
  const { epoch, keyspace, newestEpoch, nodeId, predatesBackup, spanCount } = loss;
  const spans = `${keyspace}: ${spanCount === 1 ? "1 span" : `${spanCount} spans`}`;
  if (nodeId === "") return `${spans} started empty, because no node has reported a copy`;
  const older = predatesBackup ? " and predates the backup" : "";
  const age =
    epoch < newestEpoch
      ? `lacks the writes of epoch ${newestEpoch}${older}`
      : "may lack the last writes of a holder that has not reported";
  return `${spans} went to the copy of ${nodeId}, which is from epoch ${epoch}; it ${age}`;
}
