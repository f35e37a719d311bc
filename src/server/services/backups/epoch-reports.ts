/**
 * The high-water marks that storage nodes report after a restore (law 31), before their sessions
 * open. A mark says where local data is, or shows that the generation was used before.
 */

import { type Epoch, generationOf, type Revision } from "../../../base/brands.ts";
import { compareBytes } from "../../../base/bytes.ts";
import { failed, ok, type Result } from "../../../base/result.ts";
import { spansOverlap } from "../../../base/span.ts";
import { gateOf } from "../../../machine/shard/restore/gate.ts";
import type { Mark } from "../../../machine/shard/restore/reports.ts";
import type { Keyspace } from "../../../machine/shard/state.ts";
import type { Refusal } from "../../../wire/api.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import { refusal } from "../../../wire/refusal.ts";
import type { EpochMark, ReportEpochsRequest } from "../../../wire/rpcs/backups.ts";
import type { HeaderAnswer } from "../../../wire/rpcs/common.ts";
import type { OpenSessionRequest } from "../../../wire/rpcs/leases.ts";
import { type ClusterGroups, headerOf, readAllGroups } from "../common/cluster-groups.ts";
import { shardOf } from "../common/cluster-groups.ts";
import { refuseUnavailable } from "../common/refusals.ts";
import { ask } from "../common/group-calls.ts";
import type { Serving } from "../common/serving.ts";
import { readRegistration } from "../nodes/registration.ts";

/** Whether a node that asks for a session has to report first. To be asked after a root read. */
export async function needsReport(
  groups: ClusterGroups,
  { canReportEpochs, group, hasReportedEpochs, owner }: OpenSessionRequest,
  context: CallContext,
): Promise<Result<boolean, Refusal>> {
  const shard = groups.shards.get(group);
  if (groups.rootState.generation === 0 || canReportEpochs !== true || !shard) return ok(false);
  const permission = await shard.access.read({ kind: "linearizable" }, context.timeoutMs);
  if (permission.kind !== "ready") return failed(refuseUnavailable(shard.access, permission));
  const isNew = hasReportedEpochs !== true && !shard.state.incarnations.has(owner.nodeId);
  return ok(isNew || gateOf(shard.state).awaited.has(owner.nodeId));
}

export async function reportEpochs(
  groups: Serving,
  request: ReportEpochsRequest,
  context: CallContext,
): Promise<Result<HeaderAnswer, Refusal>> {
  const { group, isLast } = request;
  const shard = shardOf(groups, group);
  if (!shard.ok) return shard;
  const node = await readRegistration(groups, request.owner, context);
  if (!node.ok) return node;
  const unavailable = await readAllGroups(groups, context);
  if (unavailable !== undefined) return failed(unavailable);
  // The cluster may have servers that cannot read the command.
  if (groups.rootState.generation === 0) return ok({ header: headerOf(groups, group) });
  const keyspaces = keyspacesByName(groups);
  const marks: Mark[] = [];
  let foreignEpoch = 0 as Epoch;
  for (const mark of request.marks) {
    const { epoch, isCopy = false, span } = mark;
    const parts = keyspaces.get(mark.keyspace) ?? [];
    const [keyspace] = parts;
    // A recovered shard may have to create it again. Without this mark it would look empty.
    if (keyspace === undefined && isBeingCreated(groups, mark.keyspace)) {
      return failed(refusal("TRANSIENT", `keyspace ${mark.keyspace} is being created; try again`));
    }
    if (epoch > foreignEpoch && isForeign(groups, parts, mark)) foreignEpoch = epoch;
    if (keyspace?.terms.dataKind !== "local") continue;
    const { keyspaceId } = keyspace.terms;
    if (shard.value.state.keyspaces.has(keyspaceId))
      marks.push({ keyspaceId, ...span, epoch, isCopy });
  }
  const { dataUuid, nodeId } = node.value;
  const command = { kind: "reportEpochs", nodeId, dataUuid, marks, foreignEpoch, isLast } as const;
  const answered = await ask(groups, group, "done", { command }, context);
  return answered.ok ? ok({ header: answered.value.header }) : answered;
}

/**
 * Whether the mark is of this generation or a later one, and this cluster did not issue it. The
 * epochs of a key only rise (law 3), so a mark that it issued is never above the key's epoch.
 */
function isForeign(groups: ClusterGroups, parts: readonly Keyspace[], mark: EpochMark): boolean {
  const { epoch } = mark;
  if (generationOf(epoch as number as Revision) < groups.rootState.generation) return false;
  if (parts.length === 0) {
    return ![...groups.shards.values()].some(
      ({ state }) =>
        epoch <= state.revision &&
        state.deletedKeyspaces.some(({ name }) => name === mark.keyspace),
    );
  }
  return parts.some((part) => isAboveRanges(part, mark));
}

/** A shard judges only the keys that it holds: other shards have other revisions. */
function isAboveRanges(keyspace: Keyspace, { epoch, span }: EpochMark): boolean {
  if (epoch <= keyspace.epochFloor || !spansOverlap(span, keyspace.ranges.span)) return false;
  const [firstKey = span.startKey] = keyspace.ranges.floor(span.startKey) ?? [];
  for (const [startKey, { record }] of keyspace.ranges.entriesFrom(firstKey)) {
    if (span.endKey !== undefined && compareBytes(startKey, span.endKey) >= 0) break;
    if (epoch > record.epoch) return true;
  }
  return false;
}

function isBeingCreated({ rootState }: ClusterGroups, name: string): boolean {
  const keyspaceId = rootState.keyspaceIds.get(name);
  return keyspaceId !== undefined && rootState.keyspaces.get(keyspaceId)?.state === "creating";
}

function keyspacesByName({ shards }: ClusterGroups): ReadonlyMap<string, Keyspace[]> {
  const all = [...shards.values()].flatMap(({ state }) => state.keyspaces.toValues());
  const byName = new Map(all.map(({ terms }) => [terms.name, [] as Keyspace[]]));
  for (const part of all) byName.get(part.terms.name)?.push(part);
  return byName;
}
