/**
 * Nodes on another store than their own (law 46): what their check-ins tell the shard, and the
 * operator's acceptance.
 */

import { failed, ok } from "../../../../common/base/result.ts";
import { faultIn } from "../../../../common/base/text/faults.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { automaticKeyspaces, type ViewSource } from "../../../balancer/view/read-cluster.ts";
import { liveMover } from "../../../machine/shard/moves/in-sync.ts";
import type { NoteStore } from "../../../machine/shard/moves/new-stores.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { ask } from "../../calls/group-calls.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import type { Handler } from "../serving.ts";
import { readShard } from "./reading.ts";

export const OWN_STORE_REMEDY = "stop the node, and give it its own store or an empty one";

export const acceptStore: Handler<"acceptStore"> = async (groups, request, context) => {
  const { dryRun, group, nodeId } = request;
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  const { shard } = read.value;
  const foreign = refuseForeignStore(shard, [request]);
  if (foreign !== undefined) return failed(foreign);
  // A node that is down may be having its volume mounted, so its last report does not count.
  const storeId = liveMover(shard, nodeId) && shard.moves.newStores.get(nodeId)?.storeId;
  if (storeId === undefined || dryRun === true)
    return ok({ header: headerOf(groups, group), storeId });
  const command = { kind: "acceptStore", nodeId, storeId } as const;
  const answered = await ask(groups, group, "done", { command }, context);
  return answered.ok ? ok({ header: answered.value.header, storeId }) : answered;
};

/** Such a node could not serve a re-onboarded range, and its data is probably not lost. */
export function refuseForeignStore(
  shard: ShardState,
  items: readonly { readonly nodeId: string }[],
): api.Refusal | undefined {
  for (const { nodeId } of items) {
    const error = liveMover(shard, nodeId)?.storeError;
    if (error === undefined || faultIn(error) !== "foreignStore") continue;
    const message = `${nodeId} cannot start over on its store: ${error}; ${OWN_STORE_REMEDY}`;
    return refusal("UNTRUSTED", message, { metadata: { node_id: nodeId } });
  }
  return undefined;
}

/** undefined: the shard knows the node's store already. */
export function storeNoteOf(
  source: ViewSource,
  { owner, unacceptedStoreId: storeId }: api.CheckInRequest,
): NoteStore | undefined {
  const { root, shard } = source;
  const known = shard.moves.newStores.get(owner.nodeId);
  if (known?.storeId === storeId) return undefined;
  const isBack =
    storeId === undefined && liveMover(shard, owner.nodeId)?.incarnation !== owner.incarnation;
  // No planner would grant the ranges of a manual keyspace, so they stay for `node re-onboard`.
  const retried = isBack ? automaticKeyspaces(root, shard) : [];
  const retryKeyspaceIds = retried.map(({ terms }) => terms.keyspaceId);
  return { kind: "noteStore", ...owner, storeId, retryKeyspaceIds };
}

export function storeNewsOf(
  source: ViewSource,
  { owner, unacceptedStoreId }: api.CheckInRequest,
): Pick<api.CheckInAnswer, "isStoreAccepted" | "knowsStores"> {
  if (unacceptedStoreId === undefined) return {};
  const known = source.shard.moves.newStores.get(owner.nodeId);
  const isAccepted = known?.storeId === unacceptedStoreId && known.isAccepted;
  return { knowsStores: true, isStoreAccepted: isAccepted || undefined };
}
