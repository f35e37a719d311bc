/**
 * Registering a storage node, and changing what the registry says about it.
 */

import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import { commandLine } from "../../../../common/base/text/command-line.ts";
import { REVISION_INDEX_LIMIT, type Revision } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { RegisterNode } from "../../../machine/root/registry/register-node.ts";
import { storePositionsOf } from "../../../machine/root/registry/store-positions.ts";
import { rebindingsOf } from "../../../machine/root/rebinding.ts";
import type { NodeRecord } from "../../../machine/root/types.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { reasonRow } from "../../../../common/wire/errors.ts";
import { LABELS_MAX } from "../../../../common/wire/limits.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { fromLabels, toLabels } from "../../calls/records.ts";
import type * as api from "../../../../common/wire/api.ts";
import { askRoot, unexpected } from "../../calls/group-calls.ts";
import { type Phrases, refuseSubmit, refuseSuperseded } from "../../calls/refusals.ts";
import type { Handler, Serving } from "../serving.ts";
import { tellEveryShard } from "../../calls/every-shard.ts";
import { refuseOlderRegistration } from "../cluster/fleet.ts";
import { refuseNodeWithoutState } from "../keyspaces/key-state.ts";
import { refuseAddress, refuseLiveHolder } from "./exclusive-address.ts";
import { checkRivals, refuseKeyRules, registeredKeyRules } from "./key-rules.ts";
import { explainRace, prepareRebinding, refuseRenaming } from "./rebinding.ts";

export const register: Handler<"register"> = async (groups, request, context) => {
  const { nodeId, dataUuid, addresses, zone, capacity } = request;
  const keyspaces = request.keyspaces?.length === 0 ? undefined : request.keyspaces;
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
  if (rootState.usesAllShards && request.severalShards !== true) {
    const message =
      `storage node ${nodeId} cannot register: the cluster uses several metadata shards, and the ` +
      "node follows only one; follow them all, and set several_shards";
    return failed(refusal("INVALID", message, { field: "several_shards" }));
  }
  const answered = await submitRegistration(groups, request, command, context);
  if (!answered.ok) return answered;
  const { header, replayed, result } = answered.value;
  if (result.kind === "addressTaken") return failed(refuseAddress(result, 0));
  if (result.kind === "keyRulesTaken") {
    const own = { keyspace: keyspaces?.[0] ?? "", rules: request.keyRules ?? [] };
    return failed(refuseKeyRules(own, result));
  }
  if (result.kind !== "nodeRegistered") return failed(unexpected(result.kind));
  const { incarnation, predecessor, provenSince } = result.node;
  return ok({
    header,
    incarnation,
    predecessor: predecessor === 0 ? undefined : predecessor,
    proven: provenSince < incarnation,
    shardGroups: groups.rootState.cluster?.shardGroups ?? [...groups.shards.keys()],
    replayed,
  });
};

/** Adds to the command what depends on the id's present binding. */
async function submitRegistration(
  groups: Serving,
  request: api.RegisterRequest,
  stated: RegisterNode,
  context: CallContext,
): ReturnType<typeof askRoot> {
  const { exclusiveAddress, keyspaces = [], member, reportsReadiness, requestId } = request;
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return failed(unread);
  const older = refuseOlderRegistration(groups, request, stated);
  if (older !== undefined) return failed(older);
  const keepsState = request.keepsState === true;
  const unfit = keepsState ? undefined : refuseNodeWithoutState(groups.rootState, stated);
  if (unfit !== undefined) return failed(unfit);
  const renamed = await refuseRenaming(groups, stated, context);
  if (renamed !== undefined) return failed(renamed);
  const isExclusive = exclusiveAddress === true;
  const taken = isExclusive ? await refuseLiveHolder(groups, stated, context) : undefined;
  if (taken !== undefined) return failed(taken);
  const keyRules = await registeredKeyRules(groups, request, context);
  if (!keyRules.ok) return keyRules;
  const known = groups.rootState.nodes.get(stated.nodeId);
  const isOther = known !== undefined && known.dataUuid !== stated.dataUuid;
  const rebinding = isOther
    ? await prepareRebinding(groups, known, keyspaces, context)
    : ok(undefined);
  if (!rebinding.ok) return rebinding;
  const isFleetAware = groups.rootState.version >= FLEET_AWARE_VERSION;
  const command = {
    ...stated,
    reportsReadiness,
    rebinding: rebinding.value,
    member: member || undefined,
    exclusiveAddress: isExclusive || undefined,
    keyRules: keyRules.value,
    fleetVersion: isFleetAware ? request.fleetVersion : undefined,
    machine: isFleetAware ? request.machine : undefined,
    keepsState: keepsState || undefined,
  };
  const answered = await askRoot(groups, { requestId, command }, context);
  return answered.ok ? answered : failed(explainRace(groups, stated.nodeId, answered.error));
}

/**
 * A process can lose an `fcntl` lock and live on, so holding one proves nothing about the previous
 * holder. Such a start is dropped here and not in the machine, so that old logs replay unchanged.
 */
function provableStart(start: api.ProcessStart | undefined): NodeRecord["start"] {
  if (start?.lockSurvivesClose !== true) return undefined;
  return { bootId: start.bootId, lockFile: start.lockFile, startCount: start.startCount };
}

export const claimKeyRules: Handler<"claimKeyRules"> = async (groups, request, context) => {
  const { owner } = request;
  const registered = await readRegistration(groups, owner, context);
  if (!registered.ok) return registered;
  const claim = await checkRivals(groups, owner.nodeId, request, context);
  if (!claim.ok) return claim;
  const command = { kind: "claimKeyRules", ...owner, ...claim.value } as const;
  const answered = await askRoot(groups, { command }, context);
  if (!answered.ok) return answered;
  const { header, result } = answered.value;
  return result.kind === "keyRulesTaken" ? failed(refuseKeyRules(request, result)) : ok({ header });
};

/**
 * The shards come first. So a session that is opened meanwhile never brings from the root what its
 * shard has yet to hear of, and a late, older change would overwrite there.
 */
export const setAddresses: Handler<"setAddresses"> = async (
  groups,
  { addresses, owner, sequence },
  context,
) => {
  const registered = await readRegistration(groups, owner, context);
  if (!registered.ok) return registered;
  const command = { kind: "setAddresses", ...owner, sequence, addresses } as const;
  const untold = await tellEveryShard(groups, command, context);
  if (untold !== undefined) return failed(untold.isPartial ? halfDone(untold.error) : untold.error);
  const outcome = await groups.root.submit({ requestId: undefined, command }, context.timeoutMs);
  if (outcome.kind === "failed") return failed(halfDone(refuseSubmit(groups.root, outcome)));
  return ok({ header: headerOf(groups, groups.root.group, outcome.answer.revision) });
};

/** What may pass must not say that nothing was changed. */
function halfDone(cause: api.Refusal): api.Refusal {
  if (reasonRow(cause.reason).retry === "never") return cause;
  const { group = "0" } = cause.metadata;
  const message = `group ${group} may not have the new addresses yet; repeat the same request`;
  return { ...cause, reason: "UNCERTAIN", message };
}

export const updateNode: Handler<"updateNode"> = async (
  groups,
  { requestId, nodeId, capacity, ...request },
  context,
) => {
  const { setLabels = {}, removeLabels = [], reset = false } = request;
  const changes = { setLabels: toLabels(setLabels), removeLabels, capacity, reset };
  const command = { kind: "updateNode", nodeId, ...changes } as const;
  const answered = await askRoot(groups, { requestId, command }, context);
  if (!answered.ok) return answered;
  const { header, result } = answered.value;
  if (result.kind === "tooManyLabels") {
    const message = `storage node ${nodeId} would have over ${LABELS_MAX} labels; remove some`;
    return failed(refusal("INVALID", message, { field: "set_labels" }));
  }
  if (result.kind !== "nodeUpdated") return failed(unexpected(result.kind));
  return ok({ header, labels: fromLabels(result.node.labels), capacity: result.node.capacity });
};

/** The caller is alive, so this also cancels a rebinding of its id, which the shards rely on. */
export async function readRegistration(
  groups: Serving,
  owner: api.Owner,
  context: CallContext,
): Promise<Result<NodeRecord & { readonly readRevision: Revision }, api.Refusal>> {
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return failed(unread);
  const node = groups.rootState.nodes.get(owner.nodeId);
  const metadata = { node_id: owner.nodeId, incarnation: String(owner.incarnation) };
  if (node === undefined && owner.incarnation < groups.rootState.nodeRemovedRevision) {
    const message = `storage node ${owner.nodeId} was removed; restart it to register again`;
    return failed(refusal("STALE_INCARNATION", message, { metadata, field: "owner.incarnation" }));
  }
  if (node === undefined || node.incarnation < owner.incarnation) {
    if (Math.floor(owner.incarnation / REVISION_INDEX_LIMIT) !== groups.rootState.generation) {
      if (groups.rootState.generation === 0) return failed(refuseSuperseded());
      const message =
        "the cluster was restored to a state that does not know this process of storage node " +
        `${owner.nodeId}; restart it`;
      return failed(
        refusal("STALE_INCARNATION", message, { metadata, field: "owner.incarnation" }),
      );
    }
    const message = `storage node ${owner.nodeId} is not registered as this incarnation; register`;
    return failed(refusal("NOT_FOUND", message, { metadata, field: "owner.incarnation" }));
  }
  if (storePositionsOf(groups.rootState).get(node.nodeId)?.outrun === owner.incarnation) {
    const message =
      `an earlier process of storage node ${owner.nodeId} has stored writes since this one ` +
      "started, so this one runs on an older copy of its disk; keep the other one";
    return failed(refusal("STALE_INCARNATION", message, { metadata, field: "owner.incarnation" }));
  }
  if (node.incarnation === owner.incarnation) {
    if (!rebindingsOf(groups.rootState).has(node.nodeId))
      return ok({ ...node, readRevision: groups.rootState.revision });
    const command = { kind: "cancelRebinding", nodeId: node.nodeId } as const;
    const cancelled = await askRoot(groups, { command }, context);
    // The new directory may have registered first.
    return cancelled.ok ? await readRegistration(groups, owner, context) : cancelled;
  }
  const message = `a newer process of storage node ${owner.nodeId} has registered; stop this one`;
  return failed(refusal("STALE_INCARNATION", message, { metadata, field: "owner.incarnation" }));
}

export const ROOT_ERRORS: Phrases<"clusterNotInitialised" | "nodeIdTaken" | "registryFull"> = {
  clusterNotInitialised: {
    reason: "TRANSIENT",
    text: () => "the cluster is being initialised; try again",
    retryAfterMs: 250,
  },
  nodeIdTaken: {
    reason: "NODE_ID_TAKEN",
    text: (id) =>
      `storage node id ${id} is bound to another data directory; use that one or another id, ` +
      `or free the id with \`${commandLine("node remove", [id])}\``,
    field: "node_id",
  },
  registryFull: {
    reason: "INVALID",
    field: "node_id",
    text: (id) =>
      `the registry has no room for storage node ${id}; remove dead nodes, or shorten its labels`,
  },
};
