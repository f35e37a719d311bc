/**
 * DeleteKeyspace. The root records the deletion, and its leader carries it out (duties.ts)
 * whether or not the caller waits.
 */

import { bool, uint } from "../../../../common/base/codec.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { commandLine } from "../../../../common/base/text/command-line.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { isRebuilding } from "../../../machine/shard/restore/gate.ts";
import type { CallHost } from "../../calls/call-host.ts";
import { type ShardQuery, shardQuery } from "../../calls/shard-queries.ts";
import { keyspaceProfile } from "../../../machine/root/state.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { findKeyspace } from "../../calls/find-keyspace.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf, waitUntil } from "../../groups/cluster-groups.ts";
import { askRoot } from "../../calls/group-calls.ts";
import type { Handler } from "../serving.ts";
import { KEYSPACE_USE, type KeyspaceUse, OWNERS_NAMED_MAX } from "./keyspace-parts.ts";

/** How long one call waits for the end. */
const WAIT_MS = 500;

const IS_REBUILDING: ShardQuery<number, boolean> = shardQuery("IsRebuilding", uint, bool, (view) =>
  isRebuilding(view.shard),
);

export const deleteKeyspace: Handler<"deleteKeyspace"> = async (groups, request, context) => {
  const unfit = await readBarrier(groups.root, context);
  if (unfit !== undefined) return failed(unfit);
  const answer = (
    keyspaceId: number,
    deleted: boolean,
    waitMs = 0,
  ): Result<api.DeleteKeyspaceAnswer, never> =>
    ok({ header: headerOf(groups, groups.root.group), keyspaceId, deleted, waitMs });
  const meantId = request.keyspaceId;
  const namedId = groups.rootState.keyspaceIds.get(request.keyspace);
  const place = await findKeyspace(groups, request.keyspace, context.timeoutMs);
  // This comes after the search, because the deletion may end while that reads the root.
  if (meantId !== undefined && !groups.rootState.keyspaces.has(meantId))
    return answer(meantId, true);
  if (!place.ok) return place;
  const { keyspaceId } = place.value;
  if (keyspaceId !== (meantId ?? namedId)) {
    const message = `keyspace "${request.keyspace}" has id ${keyspaceId}; list the keyspaces again`;
    return failed(refusal("INVALID", message, { field: "keyspace_id" }));
  }
  const use = { query: KEYSPACE_USE, question: keyspaceId, keyspaceId };
  const purgesData = request.purgeData === true || undefined;
  if (!keyspaceProfile(groups.rootState, keyspaceId).isDeleting) {
    const target = { keyspaceId, name: request.keyspace };
    const hiding = purgesData ? undefined : await refuseInRebuild(groups, target, context);
    if (hiding !== undefined) return failed(hiding);
    const uses = await surveyShards(groups, use, context);
    if (!uses.ok) return uses;
    const inUse =
      request.force === true ? undefined : refuseInUse(request.keyspace, uses.value.parts);
    if (inUse !== undefined) return failed(inUse);
    const command = { kind: "deleteKeyspace", keyspaceId, step: "deleting", purgesData } as const;
    const recorded = await askRoot(groups, { command }, context);
    if (!recorded.ok) return recorded;
  } else if (purgesData && groups.rootState.keyspaces.get(keyspaceId)?.purgesData !== true) {
    // A shard may have dropped the keyspace already, and could no longer order the purge.
    const message =
      `keyspace ${request.keyspace} is already being deleted without --purge-data; ` +
      "delete its data on the storage nodes yourself";
    return failed(refusal("INVALID", message, { field: "purge_data" }));
  }
  const timeoutMs = Math.min(WAIT_MS, context.timeoutMs / 2);
  const isGone = (): true | undefined => !groups.rootState.keyspaces.has(keyspaceId) || undefined;
  if (await waitUntil(groups, { timeoutMs }, isGone)) return answer(keyspaceId, true);
  const left = await surveyShards(groups, use, context);
  const waitsMs = left.ok ? left.value.parts.map(({ leasesMs }) => leasesMs) : [];
  return answer(keyspaceId, false, Math.max(0, ...waitsMs));
};

/**
 * An operator who has created a keyspace with the wrong settings would delete it and try again. But
 * the name then starts above the nodes' data, and no later rebuild would look at that data.
 */
async function refuseInRebuild(
  groups: CallHost,
  { keyspaceId, name }: { readonly keyspaceId: number; readonly name: string },
  context: CallContext,
): Promise<api.Refusal | undefined> {
  const { generation } = groups.rootState;
  if (generation === 0) return undefined;
  const asked = { query: IS_REBUILDING, question: keyspaceId, keyspaceId };
  const survey = await surveyShards(groups, asked, context);
  if (!survey.ok) return survey.error;
  if (!survey.value.parts.includes(true)) return undefined;
  const rebuild = commandLine("cluster rebuild", [], { generation: generation + 1 });
  const message =
    `the rebuild has not ended, and deleting keyspace ${name} would hide the data that the nodes ` +
    `have of it; keep it, and correct its settings by beginning again with \`${rebuild}\`, or ` +
    "add --purge-data if that data may be erased";
  return refusal("INVALID", message, { field: "purge_data" });
}

function refuseInUse(name: string, uses: readonly KeyspaceUse[]): api.Refusal | undefined {
  const owned = uses.reduce((sum, { ownedCount }) => sum + ownedCount, 0);
  const owners = new Set(uses.flatMap(({ ownerIds }) => ownerIds));
  if (owned === 0) return undefined;
  const named = [...owners].slice(0, OWNERS_NAMED_MAX);
  const more = owners.size > named.length ? " and others" : "";
  const message =
    `keyspace ${name} is in use: ${owned} of its ranges are owned by ${named.join(", ")}${more}; ` +
    "stop those nodes first, or end their leases with --force";
  return refusal("LEASE_HELD", message, { metadata: { keyspace: name, owned: String(owned) } });
}
