/**
 * The Ownership service: one request, one entry, one answer. What may be repeated, and how, stands
 * in the proto; here requests only become commands, and results answers.
 */

import { type GroupId, type Revision, ROOT_GROUP } from "../../../base/brands.ts";
import { PLACEMENT_VERSION } from "../../../base/cluster-version.ts";
import { failed, ok, type Result } from "../../../base/result.ts";
import { fitsRegistry } from "../../../machine/root/nodes.ts";
import type { NodeRecord } from "../../../machine/root/types.ts";
import type { RangeOutcome } from "../../../machine/shard/grants/owner-reports.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import type { CallContext, OwnershipService } from "../../../wire/api-services.ts";
import { reasonRow } from "../../../wire/errors.ts";
import { refusal } from "../../../wire/refusal.ts";
import { boundsMethods } from "./bounds.ts";
import {
  type ClusterGroups,
  countdown,
  headerOf,
  readAllGroups,
  type ShardGroup,
  shardOf,
} from "../common/cluster-groups.ts";
import { describeNode, drainNode, removeNode } from "../nodes/lifecycle.ts";
import { explainRange, refuseWithoutData, type ViewSources } from "./placement.ts";
import { recordBytes, toLabels, toRangeRecord } from "../common/records.ts";
import { refuseByRoot, refuseSubmit, refuseUnavailable } from "../common/refusals.ts";
import { renew, toLeaseDuration } from "../leases/renew.ts";
import type { RenewalBatcher } from "../leases/renewal-batcher.ts";
import { ask, unexpected } from "../common/group-calls.ts";
import { requireVersion } from "../common/versions.ts";
import type * as api from "../../../wire/api.ts";

/** Records in the answer to one grant, about: below what peers accept as a forwarded result. */
const GRANT_RECORDS_BYTES_MAX = 768 * 1024;

const UNSTATED = 0 as Revision;

export function ownershipService(
  groups: ClusterGroups,
  renewals: ReadonlyMap<GroupId, RenewalBatcher>,
  sources: ViewSources,
): OwnershipService {
  const timed = (context: CallContext): CallContext => countdown(groups, context);
  return {
    register: (request, context) => register(groups, request, timed(context)),
    openSession: (request, context) => openSession(groups, request, timed(context)),
    setAddresses: (request, context) => setAddresses(groups, request, timed(context)),
    accept: (request, context) => accept(groups, request, timed(context)),
    release: (request, context) => release(groups, request, timed(context)),
    renew: (request, context) => renew(groups, renewals, request, timed(context)),
    grant: (request, context) => grant(groups, request, timed(context)),
    withdrawSuccessor: (request, context) => withdrawSuccessor(groups, request, timed(context)),
    ...boundsMethods(groups),
    drainNode: (request, context) => drainNode(groups, sources, request, timed(context)),
    removeNode: (request, context) => removeNode(groups, request, timed(context)),
    describeNode: (request, context) => describeNode(groups, sources, request, timed(context)),
    explainRange: (request, context) => explainRange(groups, sources, request, timed(context)),
  };
}

async function register(
  groups: ClusterGroups,
  request: api.RegisterRequest,
  context: CallContext,
): Promise<Result<api.RegisterAnswer, api.Refusal>> {
  const { requestId, nodeId, dataUuid, addresses, zone, capacity } = request;
  const keyspaces = request.keyspaces?.length === 0 ? undefined : request.keyspaces;
  const tooOld = keyspaces && (await requireVersion(groups, "naming a node's keyspaces", context));
  if (tooOld !== undefined) return failed(tooOld);
  const command = {
    kind: "registerNode",
    nodeId,
    dataUuid: dataUuid.replaceAll("-", "").toLowerCase(),
    start: provableStart(request.start),
    addresses,
    zone,
    labels: toLabels(request.labels),
    capacity,
    keyspaces,
  } as const;
  const { rootState } = groups;
  if (rootState.version < PLACEMENT_VERSION && !fitsRegistry(rootState, command)) {
    const full = { kind: "refused", reason: "registryFull", subject: nodeId } as const;
    return failed(refuseByRoot(full, rootState.revision));
  }
  const outcome = await groups.root.submit({ requestId, command }, context.timeoutMs);
  if (outcome.kind === "failed") return failed(refuseSubmit(groups.root, outcome));
  const { replayed, revision, result } = outcome.answer;
  if (result.kind === "refused") return failed(refuseByRoot(result, revision));
  if (result.kind !== "nodeRegistered") return failed(unexpected(result.kind));
  const { incarnation, predecessor, provenSince } = result.node;
  return ok({
    header: headerOf(groups, groups.root.group, revision),
    incarnation,
    predecessor: predecessor === 0 ? undefined : predecessor,
    proven: provenSince < incarnation,
    shardGroups: groups.rootState.cluster?.shardGroups ?? [...groups.shards.keys()],
    replayed,
  });
}

/**
 * A process can lose an `fcntl` lock and live on, so holding one proves nothing about the previous
 * holder. Such a start is dropped here and not in the machine, so that old logs replay unchanged.
 */
function provableStart(start: api.ProcessStart | undefined): NodeRecord["start"] {
  if (start?.lockSurvivesClose !== true) return undefined;
  return { bootId: start.bootId, lockFile: start.lockFile, startCount: start.startCount };
}

/** The root's record of the registration, which the session goes by, is read first (law 13). */
async function openSession(
  groups: ClusterGroups,
  request: api.OpenSessionRequest,
  context: CallContext,
): Promise<Result<api.OpenSessionAnswer, api.Refusal>> {
  const { nodeId, incarnation } = request.owner;
  const registered = await readRegistration(groups, request.owner, context);
  if (!registered.ok) return registered;
  const { provenSince, addresses, dataUuid, readRevision } = registered.value;
  const isUpgraded = groups.rootState.version >= PLACEMENT_VERSION;
  const registration = isUpgraded ? { dataUuid, readRevision } : undefined;
  const facts = { nodeId, incarnation, provenSince, addresses, registration };
  const command = { kind: "openSession", ...facts } as const;
  const answered = await ask(groups, request.group, "sessionOpened", { command }, context);
  if (!answered.ok) return answered;
  const { header, result, shard } = answered.value;
  const durations = result.durations.map((term) => toLeaseDuration(shard.state, term));
  return ok({ header, alreadyOpen: result.alreadyOpen, durations });
}

/**
 * The shards come first. So a session that is opened meanwhile never brings from the root what its
 * shard has yet to hear of, and a late, older change would overwrite there.
 */
async function setAddresses(
  groups: ClusterGroups,
  { addresses, owner, sequence }: api.SetAddressesRequest,
  context: CallContext,
): ReturnType<OwnershipService["setAddresses"]> {
  const registered = await readRegistration(groups, owner, context);
  if (!registered.ok) return registered;
  const command = { kind: "setAddresses", ...owner, sequence, addresses } as const;
  for (const [at, group] of [...groups.shards.keys()].entries()) {
    const told = await ask(groups, group, "done", { command }, context);
    if (!told.ok) return at === 0 ? told : failed(halfDone(told.error));
  }
  const outcome = await groups.root.submit({ requestId: undefined, command }, context.timeoutMs);
  if (outcome.kind === "failed") return failed(halfDone(refuseSubmit(groups.root, outcome)));
  return ok({ header: headerOf(groups, groups.root.group, outcome.answer.revision) });
}

/** What may pass must not say that nothing was changed. */
function halfDone(cause: api.Refusal): api.Refusal {
  if (reasonRow(cause.reason).retry === "never") return cause;
  const message = "not all groups have the new addresses yet; repeat the same request";
  return { ...cause, reason: "UNCERTAIN", message };
}

async function readRegistration(
  groups: ClusterGroups,
  owner: api.Owner,
  context: CallContext,
): Promise<Result<NodeRecord & { readonly readRevision: Revision }, api.Refusal>> {
  const permission = await groups.root.read({ kind: "linearizable" }, context.timeoutMs);
  if (permission.kind !== "ready") return failed(refuseUnavailable(groups.root, permission));
  const node = groups.rootState.nodes.get(owner.nodeId);
  const metadata = { node_id: owner.nodeId, incarnation: String(owner.incarnation) };
  if (node === undefined && owner.incarnation < groups.rootState.nodeRemovedRevision) {
    const message = `storage node ${owner.nodeId} was removed; restart it to register again`;
    return failed(refusal("STALE_INCARNATION", message, { metadata, field: "owner.incarnation" }));
  }
  if (node === undefined || node.incarnation < owner.incarnation) {
    const message = `storage node ${owner.nodeId} is not registered as this incarnation; register`;
    return failed(refusal("NOT_FOUND", message, { metadata, field: "owner.incarnation" }));
  }
  if (node.incarnation === owner.incarnation)
    return ok({ ...node, readRevision: groups.rootState.revision });
  const message = `a newer process of storage node ${owner.nodeId} has registered; stop this one`;
  return failed(refusal("STALE_INCARNATION", message, { metadata, field: "owner.incarnation" }));
}

function accept(
  groups: ClusterGroups,
  { owner, group, ranges }: api.AcceptRequest,
  context: CallContext,
): Promise<Result<api.RangeEpochsAnswer, api.Refusal>> {
  const taken = ranges.map(({ rangeId, epoch, descriptorRevision = UNSTATED }) => {
    return { rangeId, epoch, descriptorRevision };
  });
  return judgeRanges(groups, group, { kind: "takeOver", ...owner, ranges: taken }, context);
}

function release(
  groups: ClusterGroups,
  { owner, group, ranges, untrusted }: api.ReleaseRequest,
  context: CallContext,
): Promise<Result<api.RangeEpochsAnswer, api.Refusal>> {
  if (untrusted) {
    const given = ranges.map(({ rangeId, epoch }) => ({ rangeId, epoch }));
    const report = { kind: "reportUntrusted", ...owner, ranges: given } as const;
    return judgeRanges(groups, group, report, context);
  }
  const givenUp = ranges.map(({ rangeId, epoch, handOverRevision, descriptorRevision }) => ({
    rangeId,
    epoch,
    handOverRevision: handOverRevision ?? UNSTATED,
    descriptorRevision: descriptorRevision ?? UNSTATED,
  }));
  return judgeRanges(groups, group, { kind: "giveUp", ...owner, ranges: givenUp }, context);
}

async function judgeRanges(
  groups: ClusterGroups,
  group: GroupId,
  command: ShardCommand,
  context: CallContext,
): Promise<Result<api.RangeEpochsAnswer, api.Refusal>> {
  const answered = await ask(groups, group, "rangesJudged", { command }, context);
  if (!answered.ok) return answered;
  const { header, result } = answered.value;
  return ok({ header, outcomes: result.outcomes.map(toItemOutcome) });
}

async function grant(
  groups: ClusterGroups,
  request: api.ReceivedGrant,
  context: CallContext,
): Promise<Result<api.GrantAnswer, api.Refusal>> {
  const { requestId, items } = request;
  const group = request.group === ROOT_GROUP ? groupOfRange(groups, items[0]) : request.group;
  const found = shardOf(groups, group);
  if (!found.ok) return found;
  const heavy = await judgeWeight(found.value, items, context);
  if (heavy !== undefined) return failed(heavy);
  if (request.requireData === true && !request.reOnboard) {
    const lacking =
      (await readAllGroups(groups, context)) ??
      refuseWithoutData(groups.rootState, found.value.state, items);
    if (lacking !== undefined) return failed(lacking);
  }
  const command = grantCommand(request);
  const answered = await ask(groups, group, "grantsDone", { requestId, command }, context);
  if (!answered.ok) return answered;
  const { shard, header, replayed, result } = answered.value;
  const outcomes = result.outcomes.map(({ kind, range, leaseDurationMs, waitMs }) => {
    const record = toRangeRecord(shard.state, range);
    const rest = { rangeId: range.rangeId, kind, leaseDurationMs, waitMs };
    // This server may not have applied the grant yet.
    return { ...rest, range: kind === "granted" ? { ...record, overlapMs: waitMs } : record };
  });
  return ok({ header, outcomes, replayed });
}

/** A range id begins with the group that made it. Any shard can say that there is no such range. */
function groupOfRange({ shards }: ClusterGroups, item: api.GrantItem | undefined): GroupId {
  const named = Number.parseInt(item?.rangeId ?? "", 10) as GroupId;
  return shards.has(named) ? named : (shards.keys().next().value ?? ROOT_GROUP);
}

function grantCommand(request: api.ReceivedGrant): ShardCommand {
  const { handOver, items, nowWhy, onlyUnowned, reOnboard } = request;
  if (reOnboard) return { kind: "reOnboard", items };
  if (nowWhy !== undefined) return { kind: "grantNow", items, why: nowWhy };
  return { kind: "grant", items, onlyUnowned, handOver };
}

/**
 * The answer carries every range; a leader on another server sends it as one bounded message. A
 * range that is not known here is looked for first: it must not come as a surprise in the answer.
 */
async function judgeWeight(
  { access, state }: ShardGroup,
  items: readonly api.GrantItem[],
  context: CallContext,
): Promise<api.Refusal | undefined> {
  if (items.some(({ rangeId }) => !state.rangesById.has(rangeId))) {
    const permission = await access.read({ kind: "linearizable" }, context.timeoutMs);
    if (permission.kind !== "ready") return refuseUnavailable(access, permission);
  }
  let bytes = 0;
  for (const { rangeId } of items) {
    const slot = state.rangesById.get(rangeId);
    if (slot !== undefined) bytes += recordBytes(slot.record);
  }
  if (bytes <= GRANT_RECORDS_BYTES_MAX) return undefined;
  const message = `the ranges have ${bytes} bytes of keys; grant fewer of them in one request`;
  return refusal("INVALID", message, { metadata: { bytes: String(bytes) }, field: "items" });
}

async function withdrawSuccessor(
  groups: ClusterGroups,
  request: api.WithdrawSuccessorRequest,
  context: CallContext,
): Promise<Result<api.WithdrawSuccessorAnswer, api.Refusal>> {
  const { requestId, group, rangeId, expectedEpoch, expectedDescriptorRevision } = request;
  const command: ShardCommand = {
    kind: "withdrawSuccessor",
    rangeId,
    expectedEpoch,
    expectedDescriptorRevision,
  };
  const call = { requestId, command };
  const answered = await ask(groups, group, "successorWithdrawn", call, context);
  if (!answered.ok) return answered;
  const { shard, header, replayed, result } = answered.value;
  return ok({ header, range: toRangeRecord(shard.state, result.range), replayed });
}

const OUTCOME_REASONS = {
  staleEpoch: "STALE_EPOCH",
  notOwner: "NOT_OWNER",
  notFound: "NOT_FOUND",
  sessionClosed: "SESSION_CLOSED",
  noSuccessor: "NO_SUCCESSOR",
} as const;

function toItemOutcome({ rangeId, refused, currentEpoch }: RangeOutcome): api.ItemOutcome {
  return {
    rangeId,
    refused: refused === undefined ? undefined : OUTCOME_REASONS[refused],
    currentEpoch,
  };
}
