/**
 * Whether a keyspace can have a minimum of in-sync copies. A storage node without a mover, or
 * with another protocol, would acknowledge writes with fewer (law 38).
 */

import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { list, oneOf, struct, text } from "../../../../common/base/codec.ts";
import {
  defaultMinInSync,
  unstatedMinimumText,
} from "../../../../common/base/keyspace-settings.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import { hasCopiesProtocol, liveMover, usesOwnTool } from "../../../machine/shard/moves/in-sync.ts";
import type {
  CreateKeyspaceRequest,
  Refusal,
  UpdateKeyspaceRequest,
} from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import type { Serving } from "../serving.ts";

/** unknown: its last check-in was before cluster version 4, so its protocol is not on record. */
const CAUSES = ["oldNode", "noMover", "unknown", "ownTool"] as const;
const RETRY_MS = 250;

interface OldNode {
  readonly nodeId: string;
  readonly cause: (typeof CAUSES)[number];
}

/** The running nodes that stand in the way, for the keyspace with this name. */
const OLD_NODES = shardQuery(
  "OldNodes",
  text,
  list(struct<OldNode>({ nodeId: text, cause: oneOf(CAUSES) })),
  oldNodes,
);

function oldNodes({ root, shard }: ViewSource, name: string): readonly OldNode[] {
  return shard.sessions.toValues().flatMap(({ held, nodeId }): OldNode[] => {
    if (hasCopiesProtocol(shard, nodeId)) return [];
    const owned = held.get(root.keyspaceIds.get(name) ?? 0);
    const isServing = Boolean(
      owned?.filter(({ status }) => status.acceptedEpoch === status.epoch).size,
    );
    const mover = liveMover(shard, nodeId);
    // A new node checks in before it accepts a range. Until then it looks like one without a mover.
    if (mover === undefined) return isServing ? [{ nodeId, cause: "noMover" }] : [];
    if (usesOwnTool(shard, nodeId)) return isServing ? [{ nodeId, cause: "ownTool" }] : [];
    const { keyspaces } = nodeProfile(root, nodeId);
    if (!isServing && keyspaces.length > 0 && !keyspaces.includes(name)) return [];
    return [{ nodeId, cause: mover.protocol === undefined ? "unknown" : "oldNode" }];
  });
}

/** undefined: the keyspace may be created with its minimum, or exists, which the root will say. */
export async function refuseNewMinimum(
  groups: Serving,
  { minInSync, name, replicas }: CreateKeyspaceRequest,
  context: CallContext,
): Promise<Refusal | undefined> {
  if (groups.rootState.keyspaceIds.has(name)) return undefined;
  if (replicas !== 2 || minInSync !== undefined)
    return (minInSync ?? 1) > 1 ? refuseUnfitNodes(groups, name, context) : undefined;
  const unread = await readBarrier(groups.root, context);
  return unread ?? (groups.rootState.keyspaceIds.has(name) ? undefined : unstated(name));
}

/** undefined: the keyspace may have the minimum that the update gives it, now or later. */
export async function refuseChangedMinimum(
  groups: Serving,
  request: UpdateKeyspaceRequest,
  context: CallContext,
): Promise<Refusal | undefined> {
  const { keyspace } = request;
  const { keyspaceIds, keyspaces } = groups.rootState;
  const known = keyspaces.get(keyspaceIds.get(keyspace) ?? 0);
  const present = known?.replicas ?? 1;
  const byDefault = present === 1 ? defaultMinInSync(request.replicas) : 1;
  const minInSync = request.minInSync ?? byDefault;
  if (minInSync === undefined) return unstated(keyspace);
  if (minInSync <= (known?.minInSync ?? 1)) return undefined;
  const replicas = request.replicas || present;
  if (minInSync <= replicas) return refuseUnfitNodes(groups, keyspace, context);
  const message = `min_in_sync is above the replicas of ${keyspace} (${replicas}); lower it`;
  return refusal("INVALID", message, {
    field: "min_in_sync",
    metadata: { keyspace, replicas: String(replicas) },
  });
}

function unstated(keyspace: string): Refusal {
  const more = { field: "min_in_sync", metadata: { keyspace, cause: "unstatedMinimum" } };
  return refusal("INVALID", unstatedMinimumText("min_in_sync"), more);
}

/** undefined: no running node keeps the keyspace, which need not exist yet, at a minimum of 1. */
export async function refuseUnfitNodes(
  groups: Serving,
  keyspace: string,
  context: CallContext,
): Promise<Refusal | undefined> {
  const keyspaceId = groups.rootState.keyspaceIds.get(keyspace);
  // A new keyspace has no shard yet, and a running node has a session in each that answers.
  const scope = { keyspaceId, allowPartial: keyspaceId === undefined };
  const survey = await surveyShards(
    groups,
    { query: OLD_NODES, question: keyspace, ...scope },
    context,
  );
  if (!survey.ok) return survey.error;
  const nodes = survey.value.parts.flat();
  const node = nodes.find(({ cause }) => cause !== "unknown") ?? nodes[0];
  if (node === undefined) return undefined;
  const { cause, nodeId } = node;
  const metadata = { keyspace, node_id: nodeId };
  if (cause === "unknown") {
    const message = `storage node ${nodeId} has not checked in since the upgrade; try again`;
    return refusal("TRANSIENT", message, { metadata, retryAfterMs: RETRY_MS });
  }
  const how = {
    oldNode: "with an unsupported replication protocol; upgrade or stop it first",
    noMover: "without a mover; restart it with one",
    ownTool: "on Heartbeat, where nodes keep no replicas; use library nodes for this keyspace",
  }[cause];
  const message = `--min-in-sync cannot be above 1 while node ${nodeId} serves ${keyspace} ${how}`;
  return refusal("DENIED", message, { metadata: { ...metadata, cause } });
}
