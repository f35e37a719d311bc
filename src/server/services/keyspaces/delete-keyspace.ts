/**
 * DeleteKeyspace. The root records the deletion, and its leader carries it out (root-duties.ts)
 * whether or not the caller waits.
 */

import type { MonotonicMs } from "../../../base/brands.ts";
import { failed, ok, type Result } from "../../../base/result.ts";
import { keyspaceProfile } from "../../../machine/root/state.ts";
import { leasesRemainingMs } from "../../../machine/shard/keyspaces/deletion.ts";
import type * as api from "../../../wire/api.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import { refusal } from "../../../wire/refusal.ts";
import { findKeyspace, headerOf, waitUntil } from "../common/cluster-groups.ts";
import { askRoot } from "../common/group-calls.ts";
import type { Serving } from "../common/serving.ts";
import { type KeyspacePart, partsOf, readAllParts } from "../spans/keyspace-parts.ts";

/** How long one call waits for the end. */
const WAIT_MS = 500;
const OWNERS_NAMED_MAX = 5;

export async function deleteKeyspace(
  groups: Serving,
  request: api.DeleteKeyspaceRequest,
  context: CallContext,
): Promise<Result<api.DeleteKeyspaceAnswer, api.Refusal>> {
  const unfit = await readAllParts(groups, context);
  if (unfit !== undefined) return failed(unfit);
  const answer = (
    keyspaceId: number,
    deleted: boolean,
    waitMs = 0,
  ): Result<api.DeleteKeyspaceAnswer, never> =>
    ok({ header: headerOf(groups, groups.root.group), keyspaceId, deleted, waitMs });
  const meantId = request.keyspaceId;
  const namedId = groups.rootState.keyspaceIds.get(request.keyspace);
  if (meantId !== undefined && !groups.rootState.keyspaces.has(meantId))
    return answer(meantId, true);
  const place = await findKeyspace(groups, request.keyspace, context.timeoutMs);
  if (!place.ok) return place;
  const { keyspaceId } = place.value;
  if (keyspaceId !== (meantId ?? namedId)) {
    const message = `keyspace "${request.keyspace}" has id ${keyspaceId}; list the keyspaces again`;
    return failed(refusal("INVALID", message, { field: "keyspace_id" }));
  }
  if (!keyspaceProfile(groups.rootState, keyspaceId).isDeleting) {
    const inUse =
      request.force === true
        ? undefined
        : refuseInUse(request.keyspace, partsOf(groups, keyspaceId));
    if (inUse !== undefined) return failed(inUse);
    const command = { kind: "deleteKeyspace", keyspaceId, step: "deleting" } as const;
    const recorded = await askRoot(groups, { command }, context);
    if (!recorded.ok) return recorded;
  }
  const endMs = (groups.clock.nowMs() + Math.min(WAIT_MS, context.timeoutMs / 2)) as MonotonicMs;
  const isGone = (): true | undefined => !groups.rootState.keyspaces.has(keyspaceId) || undefined;
  if (await waitUntil(groups, endMs, isGone)) return answer(keyspaceId, true);
  const waitsMs = partsOf(groups, keyspaceId).map((one) =>
    leasesRemainingMs(one.state, one.keyspace),
  );
  return answer(keyspaceId, false, Math.max(0, ...waitsMs));
}

function refuseInUse(name: string, parts: readonly KeyspacePart[]): api.Refusal | undefined {
  let owned = 0;
  const owners = new Set<string>();
  for (const { keyspace, state } of parts) {
    owned += keyspace.ranges.size - keyspace.unownedCount;
    for (const { held, nodeId } of state.sessions.values()) {
      if (held.get(keyspace.terms.keyspaceId)?.size) owners.add(nodeId);
    }
  }
  if (owned === 0) return undefined;
  const named = [...owners].slice(0, OWNERS_NAMED_MAX);
  const more = owners.size > named.length ? " and others" : "";
  const message =
    `keyspace ${name} is in use: ${owned} of its ranges are owned by ${named.join(", ")}${more}; ` +
    "stop those nodes first, or end their leases with --force";
  return refusal("LEASE_HELD", message, { metadata: { keyspace: name, owned: String(owned) } });
}
