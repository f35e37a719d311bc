/**
 * The high-water marks that storage nodes report after a restore (law 31), before their sessions
 * open. A mark says where local data is, or shows that the generation was used before.
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { type Claim, claimsOf } from "../../../machine/shard/restore/claims.ts";
import type { SpanClaim } from "../../../machine/shard/restore/holders.ts";
import { gateOf } from "../../../machine/shard/restore/gate.ts";
import type { ReportEpochs } from "../../../machine/shard/restore/reports.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { EpochMark } from "../../../../common/wire/rpcs/cluster/backups.ts";
import type { OpenSessionRequest } from "../../../../common/wire/rpcs/leases.ts";
import { readBarrier, readGroups } from "../../calls/read-barrier.ts";
import { type ClusterGroups, headerOf } from "../../groups/cluster-groups.ts";
import { shardOf } from "../../groups/cluster-groups.ts";
import { ask } from "../../calls/group-calls.ts";
import { hearPurges, stopForLaterKeyspaces } from "../lineage/deleted-keyspaces.ts";
import { readRegistration } from "../nodes/registration.ts";
import type { Handler } from "../serving.ts";
import { highestForeignEpoch } from "./foreign-epochs.ts";
import { hearImportMarks } from "./import-marks.ts";
import { hearPartners } from "./partners.ts";

/** Whether a node that asks for a session has to report first. To be asked after a root read. */
export async function needsReport(
  groups: ClusterGroups,
  { canReportEpochs, group, hasReportedEpochs, owner }: OpenSessionRequest,
  context: CallContext,
): Promise<Result<boolean, Refusal>> {
  const shard = groups.shards.get(group);
  if (groups.rootState.generation === 0 || canReportEpochs !== true || !shard) return ok(false);
  const unread = await readBarrier(shard.access, context);
  if (unread !== undefined) return failed(unread);
  // A removal leaves a record that was never renewed. Whoever takes the id next has not reported.
  const known = shard.state.incarnations.get(owner.nodeId);
  const isUnknown =
    known === undefined ||
    (known.lastRenewal === undefined && known.incarnation <= groups.rootState.nodeRemovedRevision);
  const { awaited } = gateOf(shard.state);
  // Holders are still being chosen, and the next process may have started on an older disk.
  const isRestarted = awaited.size > 0 && (known?.incarnation ?? 0) < owner.incarnation;
  const isNew = hasReportedEpochs !== true && (isUnknown || isRestarted);
  return ok(isNew || awaited.has(owner.nodeId));
}

export const reportEpochs: Handler<"reportEpochs"> = async (groups, request, context) => {
  const { group, isLast } = request;
  const shard = shardOf(groups, group);
  if (!shard.ok) return shard;
  const node = await readRegistration(groups, request.owner, context);
  if (!node.ok) return node;
  const unavailable = await readGroups(groups, [group], context);
  if (unavailable !== undefined) return failed(unavailable);
  if (groups.rootState.generation === 0) return ok({ header: headerOf(groups, group) });
  if (isLast) {
    const unheard =
      (await hearPartners(groups, shard.value, request, context)) ??
      (await hearImportMarks(groups, request, context));
    if (unheard !== undefined) return failed(unheard);
  }
  const foreign = await highestForeignEpoch(groups, request.marks, context);
  if (!foreign.ok) return foreign;
  const foreignEpoch = foreign.value;
  const keyspaces = new Map(
    shard.value.state.keyspaces.toValues().map((one) => [one.terms.name, one]),
  );
  const { dataUuid, nodeId } = node.value;
  const reporter = { nodeId, dataUuid, incarnation: request.owner.incarnation };
  const marks: ReportEpochs["marks"][number][] = [];
  const claims: SpanClaim[] = [];
  const all: SpanClaim[] = [];
  for (const mark of request.marks) {
    const { epoch, isCopy = false, span } = mark;
    const keyspace = keyspaces.get(mark.keyspace);
    // A recovered shard may have to create it again. Without this mark it would look empty.
    if (keyspace === undefined && isBeingCreated(groups, mark.keyspace)) {
      return failed(refusal("TRANSIENT", `keyspace ${mark.keyspace} is being created; try again`));
    }
    const isLocal = keyspace?.terms.dataKind === "local";
    const claim = { name: mark.keyspace, ...span, claim: { ...reporter, ...markToClaim(mark) } };
    all.push(claim);
    if (isLocal || !groups.rootState.keyspaceIds.has(mark.keyspace)) claims.push(claim);
    if (!isLocal) continue;
    const { keyspaceId } = keyspace.terms;
    marks.push({ keyspaceId, ...span, epoch, isCopy });
  }
  const part = { nodeId, foreignEpoch, isLast };
  const command =
    claimsOf(shard.value.state).rules === undefined
      ? ({ kind: "reportEpochs", ...part, dataUuid, marks } as const)
      : ({ kind: "reportClaims", ...part, claims } as const);
  const unnoted = await hearPurges(groups, shard.value, request, context);
  if (unnoted !== undefined) return failed(unnoted);
  // The last report releases the grants, so the stop has to come first. A keyspace that is granted
  // meanwhile can no longer follow the report, so that is judged again afterwards.
  const before = await stopForLaterKeyspaces(groups, shard.value, all, context);
  if (before !== undefined) return failed(before);
  const answered = await ask(groups, group, "done", { command }, context);
  if (!answered.ok) return answered;
  const after = await stopForLaterKeyspaces(groups, answered.value.shard, all, context);
  return after === undefined ? ok({ header: answered.value.header }) : failed(after);
};

export function markToClaim(
  mark: EpochMark,
): Pick<Claim, "kind" | "epoch" | "epochFloor" | "position"> {
  const { epoch, epochFloor = 0 as Epoch, holds, isCopy = false, position } = mark;
  if (holds === "complete")
    return { kind: isCopy ? "replica" : "owner", epoch, epochFloor, position };
  if (holds === "partial" || holds === "nothing")
    return { kind: holds === "partial" ? holds : "trace", epoch, epochFloor, position: undefined };
  const own = holds === "unrecorded" ? "granted" : "owner";
  return { kind: isCopy ? "trace" : own, epoch, epochFloor: undefined, position: undefined };
}

function isBeingCreated({ rootState }: ClusterGroups, name: string): boolean {
  const keyspaceId = rootState.keyspaceIds.get(name);
  return keyspaceId !== undefined && rootState.keyspaces.get(keyspaceId)?.state === "creating";
}
