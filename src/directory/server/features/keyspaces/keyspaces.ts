/**
 * Creating, changing and listing keyspaces. A creation or change is recorded at the root and
 * finished by the root's leader (duties.ts).
 */

import {
  FLEET_AWARE_VERSION,
  STATED_REPLICAS_VERSION,
} from "../../../../common/base/cluster-version.ts";
import { stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import {
  chosenSettings,
  givenSettings,
  mapSettings,
  type OptionalSettings,
  withDefaultMinimum,
} from "../../../../common/base/keyspace-settings.ts";
import { policyOf } from "../../../machine/root/state.ts";
import type {
  KeyspaceFields,
  KeyspaceRecord as RootKeyspace,
  StoredSettings,
} from "../../../machine/root/types.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { hasTenants } from "../../../../common/keys/composite/tenants.ts";
import { tenantsFlaw } from "../../../../common/wire/rpcs/keyspaces.ts";
import { invalidField, refusal } from "../../../../common/wire/refusal.ts";
import { queryShards, surveyShards } from "../../calls/every-shard.ts";
import { findKeyspace } from "../../calls/find-keyspace.ts";
import { fleetVersionOf } from "../../../machine/root/registry/fleet.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf, lacksQuorum, pause, POLL_MS, waitUntil } from "../../groups/cluster-groups.ts";
import { nameToken, parseNameToken } from "../directory/lists.ts";
import { costOfRecords } from "../../groups/read-slices.ts";
import { shardsInUse } from "../../groups/shard-map.ts";
import { awaitTurn } from "../../calls/reading.ts";
import { fromLabels, toLabels } from "../../calls/records.ts";
import { askRoot, unexpected } from "../../calls/group-calls.ts";
import type { Phrases } from "../../calls/refusals.ts";
import type { Handler, Serving } from "../serving.ts";
import { badPageToken, pageLimit } from "../directory/range-pages.ts";
import { KEYSPACE_PARTS, type KeyspacePart, partsOf } from "./keyspace-parts.ts";
import { mayPartKey, refuseLongBoundary } from "./key-state.ts";
import { refuseChangedMinimum, refuseNewMinimum } from "./min-in-sync.ts";
import { bool, list, struct, text } from "../../../../common/base/codec.ts";
import type { KeyspaceRecord, ListKeyspacesAnswer } from "../../../../common/wire/api.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import type { Answered } from "../../peers/methods.ts";
import { defined } from "../../../../common/base/assert.ts";
import { splitSpans } from "../directory/top-level.ts";

const NO_SETTINGS: OptionalSettings = mapSettings(() => undefined);

/** The keyspaces that have had one of the names in the shard, a present one included. */
const NAME_USES = shardQuery(
  "NameUses",
  list(text),
  list(struct({ name: text, mayHaveData: bool })),
  ({ shard }, names) => {
    const asked = new Set(names);
    const deleted = shard.deletedKeyspaces.map(({ dataKind, name }) => {
      return { name, mayHaveData: dataKind === "local" };
    });
    const present = shard.keyspaces.toValues().map(({ terms: { name } }) => {
      return { name, mayHaveData: true };
    });
    return [...deleted, ...present].filter(({ name }) => asked.has(name));
  },
);

/**
 * Records the keyspace at the root, then waits until it is ready: the root's leader has the shard
 * make its first range (duties.ts), whoever leads by then.
 */
export const createKeyspace: Handler<"createKeyspace"> = async (groups, request, context) => {
  const { requestId, name, kind, hashFunction, leaseMode, dataKind } = request;
  const { leaseDurationMs, renewIntervalMs } = request;
  const settings = {
    name,
    kind,
    hashFunction,
    leaseMode,
    dataKind,
    leaseDurationMs,
    renewIntervalMs,
  };
  const splitKeys = request.splitKeys?.length ? request.splitKeys : undefined;
  if (request.hasState === true && splitKeys?.some(mayPartKey))
    return failed(refuseLongBoundary("split_keys"));
  // A refusal would be remembered for the request id, so what will pass is waited for here.
  await waitUntil(groups, context, () => groups.rootState.cluster);
  const group = groups.rootState.cluster?.shardGroups[0];
  if (group === undefined) {
    const message = "the cluster is being initialised; try again";
    return failed(refusal("TRANSIENT", message, { retryAfterMs: 100 }));
  }
  const hasState = request.hasState || undefined;
  const completed = withMinimum(groups, request);
  const unfit = await refuseNewMinimum(groups, completed, context);
  if (unfit !== undefined) return failed(unfit);
  const fields = { ...newFields(groups, completed), splitKeys, hasState };
  const dead = shardsInUse(groups.rootState).filter((shard) => lacksQuorum(groups, shard));
  const options = {
    avoided: dead.length > 0 ? dead : undefined,
    shard: request.shard,
    fields,
  };
  const command = { kind: "createKeyspace", settings, group, ...options } as const;
  const answered = await askRoot(groups, { requestId, command }, context);
  if (!answered.ok) return answered;
  const { header, replayed, result } = answered.value;
  if (result.kind !== "keyspaceRecorded") return failed(unexpected(result.kind));
  const { keyspaceId } = result.keyspace;
  const ready = await waitUntil(groups, context, () => {
    const keyspace = groups.rootState.keyspaces.get(keyspaceId);
    const isDeleted = keyspace === undefined && keyspaceId <= groups.rootState.lastKeyspaceId;
    if (isDeleted) return { ...result.keyspace, state: "ready" } as const;
    return keyspace?.state === "ready" ? keyspace : undefined;
  });
  const parts = ready && (await partsOf(groups, keyspaceId, context));
  if (ready === undefined || parts?.ok !== true) {
    const message = `keyspace "${request.name}" is recorded but not ready yet; repeat the request`;
    const more = { metadata: { keyspace: request.name }, retryAfterMs: 100 };
    return failed(refusal("UNCERTAIN", message, more));
  }
  return ok({ header, keyspace: toKeyspaceRecord(ready, parts.value), replayed });
};

/** On a cluster for development, a first program with state must run on one node (law 57). */
function withMinimum(
  { facts }: Serving,
  request: api.CreateKeyspaceRequest,
): api.CreateKeyspaceRequest {
  const isRelaxed = facts.isDevelopment === true && request.replicasUnstated === true;
  return isRelaxed ? request : withDefaultMinimum(request);
}

function newFields({ rootState }: Serving, request: api.CreateKeyspaceRequest): KeyspaceFields {
  const { dataKind, minInSync, replicas } = request;
  const fields = toStored(chosenSettings(request));
  // With two replicas, a minimum of 1 that was stated must differ from one that 0.6.0 assumed.
  if (replicas === 2) return { ...fields, minInSync };
  // Nodes of 0.7.0 would store writes in the keyspace, and refuse them once they were upgraded.
  const isHonoured = fleetVersionOf(rootState) >= STATED_REPLICAS_VERSION;
  if (!isHonoured || dataKind !== "local" || (replicas ?? 1) > 1) return fields;
  return { ...fields, isOneCopyStated: replicas === 1 && request.replicasUnstated !== true };
}

/** As a creation: recorded at the root, and waited for until it is in force in every span. */
export const updateKeyspace: Handler<"updateKeyspace"> = async (groups, request, context) => {
  const { requestId, keyspace: name, leaseDurationMs, renewIntervalMs, replicas } = request;
  const place = await findKeyspace(groups, name, context.timeoutMs);
  if (!place.ok) return place;
  const { keyspaceId } = place.value;
  const { dataKind, kind, leaseMode } = groups.rootState.keyspaces.get(keyspaceId)?.settings ?? {};
  if ((replicas ?? 1) > 1 && (dataKind !== "local" || leaseMode !== "exclusive")) {
    const message = `replicas need local data and exclusive leases; keep ${name} at one copy`;
    return failed(refusal("INVALID", message, { field: "replicas" }));
  }
  const { isImporting } = request;
  if (isImporting !== undefined && dataKind !== "local") {
    const message = `keyspace ${name} has no local data, so it takes no import; leave that out`;
    return failed(refusal("INVALID", message, { field: "is_importing" }));
  }
  const flaw = tenantsFlaw(request, kind);
  if (flaw !== undefined) return failed(invalidField(flaw));
  const defersMinimum = replicas ? true : undefined;
  const unfit = await refuseChangedMinimum(groups, request, context);
  if (unfit !== undefined) return failed(unfit);
  const given = toStored(givenSettings(request));
  const policy = given.placement && policyOf(given);
  // Either way to find a key's tenant replaces the other.
  const tenants = hasTenants(given) ? { tenantSeparator: "", tenantFields: 0 } : undefined;
  const mayMark = dataKind === "local" && groups.rootState.version >= FLEET_AWARE_VERSION;
  const isOneCopyStated = (mayMark && replicas === 1) || undefined;
  const fields = { ...tenants, ...given, ...policy, isImporting, isOneCopyStated };
  const terms = { leaseDurationMs, renewIntervalMs };
  const command = { kind: "updateKeyspace", keyspaceId, ...terms, fields, defersMinimum } as const;
  const answered = await askRoot(groups, { requestId, command }, context);
  if (!answered.ok) return answered;
  const { header, replayed } = answered.value;
  const updated = await whenInForce(groups, keyspaceId, header.revision, context);
  if (updated === undefined) {
    const message = `the terms of "${name}" are recorded but not in force yet; repeat the request`;
    const more = { metadata: { keyspace: name }, retryAfterMs: 100 };
    return failed(refusal("UNCERTAIN", message, more));
  }
  return ok({ header, keyspace: updated, replayed });
};

async function whenInForce(
  groups: Serving,
  keyspaceId: number,
  revision: number,
  context: CallContext,
): Promise<api.KeyspaceRecord | undefined> {
  for (; context.timeoutMs > 0; await pause(groups, POLL_MS)) {
    if (groups.rootState.revision < revision) continue;
    const parts = await partsOf(groups, keyspaceId, context);
    const keyspace = groups.rootState.keyspaces.get(keyspaceId);
    const wanted = keyspace?.updatedRevision ?? 0;
    const current = parts.ok ? parts.value.filter((part) => part.updatedRevision >= wanted) : [];
    if (current.length === keyspace?.spans.length) return toKeyspaceRecord(keyspace, current);
  }
  return undefined;
}

function toStored({ requiredLabels, ...others }: OptionalSettings): StoredSettings {
  return { ...others, requiredLabels: requiredLabels && toLabels(requiredLabels) };
}

export const listKeyspaces: Handler<"listKeyspaces"> = async (groups, request, context) => {
  const { allowPartial, names = [], skipCounts } = request;
  const unread = skipCounts ? await readBarrier(groups.root, context) : undefined;
  if (unread !== undefined) return failed(unread);
  const asked = { query: KEYSPACE_PARTS, question: 0, allowPartial };
  const survey = skipCounts ? undefined : await surveyShards(groups, asked, context);
  if (survey?.ok === false) return survey;
  const missing = request.checkNames && (await missingAmong(groups, request.checkNames, context));
  if (missing?.ok === false) return missing;
  const parts = survey && byKeyspace(survey.value.parts.flat());
  const unavailableGroups = survey?.value.unavailableGroups;
  const after = parseNameToken(request.pageToken);
  if (!after.ok) return failed(badPageToken(after.error));
  const limit = pageLimit(request);
  const late = await awaitTurn(
    groups,
    costOfRecords(Math.min(limit, names.length || limit)),
    context,
  );
  if (late !== undefined) return failed(late);
  const keyspaces: api.KeyspaceRecord[] = [];
  let nextPageToken = "";
  const { keyspaceIds, keyspaces: records } = groups.rootState;
  const wantedIds = names.length === 0 ? keyspaceIds : stringMap<number>();
  for (const name of names) wantedIds.set(name, keyspaceIds.get(name) ?? 0);
  for (const [, keyspaceId] of wantedIds.entriesFrom(after.value, "exclusive")) {
    const record = records.get(keyspaceId);
    if (record === undefined) continue;
    const previous = keyspaces.at(-1);
    if (keyspaces.length === limit && previous !== undefined) {
      nextPageToken = nameToken(previous.name);
      break;
    }
    const lacksPart = record.spans.some(({ group }) => unavailableGroups?.includes(group));
    const own = parts && !lacksPart ? (parts.get(keyspaceId) ?? []) : undefined;
    keyspaces.push(toKeyspaceRecord(record, own));
  }
  const shardGroups = shardsInUse(groups.rootState);
  const header = headerOf(groups, groups.root.group);
  const fleetVersion = fleetVersionOf(groups.rootState);
  const page = {
    header,
    keyspaces,
    nextPageToken,
    unavailableGroups,
    fleetVersion,
    ...missing?.value,
  };
  return ok(shardGroups.length > 1 ? { ...page, shardGroups } : page);
};

function byKeyspace(parts: readonly KeyspacePart[]): ReadonlyMap<number, KeyspacePart[]> {
  const byId = new Map<number, KeyspacePart[]>();
  for (const part of parts) byId.set(part.keyspaceId, [...(byId.get(part.keyspaceId) ?? []), part]);
  return byId;
}

export const SHARD_ERRORS: Phrases<"keyspaceNotFound" | "keyspaceClosed"> = {
  keyspaceNotFound: { reason: "NOT_FOUND", text: (id) => `the shard has no keyspace ${id}` },
  keyspaceClosed: {
    reason: "NOT_FOUND",
    text: (name) => `keyspace ${name} is being deleted; create it again when it is gone`,
  },
};

export const ROOT_ERRORS: Phrases<
  "keyspaceExists" | "keyspaceNotFound" | "tooManyKeyspaces" | "tooFewReplicas" | "groupNotFound"
> = {
  keyspaceExists: {
    reason: "ALREADY_EXISTS",
    text: (name) => `keyspace "${name}" exists; choose another name`,
    field: "name",
  },
  keyspaceNotFound: { reason: "NOT_FOUND", text: (id) => `there is no keyspace ${id}` },
  tooManyKeyspaces: {
    reason: "INVALID",
    text: () => "the cluster has reached its limit of keyspaces; use an existing one",
    field: "name",
  },
  tooFewReplicas: {
    reason: "INVALID",
    text: (name) => `${name} would have fewer replicas than min_in_sync; lower min_in_sync too`,
    field: "replicas",
  },
  groupNotFound: { reason: "WRONG_GROUP", text: (group) => `there is no metadata shard ${group}` },
};

// Which of a storage node's keyspaces are gone, so that it can forget them (law 45). A shard knows
// the terms of its latest deletions. Of an earlier one it is unknown whether it left data behind.

/** The root must have been read. The shards are asked only if a name is missing. */
async function missingAmong(
  groups: Serving,
  names: readonly string[],
  context: CallContext,
): Answered<Pick<ListKeyspacesAnswer, "deletedWithoutData" | "missingNames">> {
  const missingNames = names.filter((name) => !groups.rootState.keyspaceIds.has(name));
  if (missingNames.length === 0) return ok({});
  const parts = await queryShards(groups, NAME_USES, missingNames, context);
  if (!parts.ok) return parts;
  const uses = parts.value.flat();
  const withoutData = new Set(uses.map(({ name }) => name));
  for (const { mayHaveData, name } of uses) if (mayHaveData) withoutData.delete(name);
  return ok({ missingNames, deletedWithoutData: [...withoutData] });
}

// A keyspace's record in the API, made of its settings in the root and its parts in the shards.

function toKeyspaceRecord(
  keyspace: RootKeyspace,
  allParts: readonly KeyspacePart[] | undefined,
): KeyspaceRecord {
  const { keyspaceId, settings, state, spans, createdRevision } = keyspace;
  const { group } = defined(spans[0], "a keyspace's spans tile it");
  const parts = allParts?.filter((part) => part.keyspaceId === keyspaceId) ?? [];
  const sum = (of: (part: KeyspacePart) => number): number =>
    parts.reduce((total, part) => total + of(part), 0);
  const { placement, requiredLabels } = policyOf(keyspace);
  const chosen = chosenSettings({ ...keyspace, requiredLabels: fromLabels(requiredLabels) });
  const isUnstated = keyspace.isOneCopyStated === false && keyspace.replicas === undefined;
  // A listing makes one for every keyspace, and a spread before so many fields takes 30 us.
  return Object.assign({ ...NO_SETTINGS }, chosen, settings, {
    placement,
    deleting: keyspace.isDeleting,
    replicasUpdated: keyspace.replicasRevision !== undefined || undefined,
    replicasUnstated: isUnstated || undefined,
    pendingMinInSync: keyspace.pendingMinInSync,
    hasState: keyspace.hasState,
    isImporting: keyspace.isImporting,
    missingCopies: sum((part) => part.missingCount) || undefined,
    keyspaceId,
    state,
    group,
    spans: splitSpans(keyspace),
    createdRevision,
    uncounted: allParts === undefined || undefined,
    rangeCount: sum((part) => part.rangeCount),
    unownedCount: sum((part) => part.unownedCount),
    partitions: parts.length === spans.length ? countPartitions(parts) : undefined,
  });
}

/** The number of ranges, if their ids have one prefix and no ordinal is missing. */
function countPartitions(parts: readonly KeyspacePart[]): number | undefined {
  const ids = parts.map((part) => part.lastPartition);
  const count = parts.reduce((total, part) => total + part.rangeCount, 0);
  const isOneRun = ids.every((id) => id && id.prefix === ids[0]?.prefix && id.ordinal < count);
  return isOneRun ? count : undefined;
}
