/**
 * Rebinding a node id to a new data directory, as when a container restarts with an empty file
 * system (law 13, decision 0054). The call may end after any step without harm to the old node:
 *
 *   1. Every shard is read. If one has an obstacle, the call is rejected and nothing is written.
 *   2. The root records the rebinding. The old process cancels it by asking for a session.
 *   3. Every shard checks again in its log, and fences requests for a session from before step 2.
 *   4. The root registers the new directory, unless the rebinding has ended meanwhile.
 */

import { commandLine } from "../../../../common/base/text/command-line.ts";
import type { Revision } from "../../../../common/base/brands.ts";
import { bool, oneOf, optional, struct, uint } from "../../../../common/base/codec.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import type { NodeRecord } from "../../../machine/root/types.ts";
import { gateOf } from "../../../machine/shard/restore/gate.ts";
import {
  REBINDING_OBSTACLES,
  rebindingObstacle,
  type RebindingObstacle,
} from "../../../machine/shard/sessions/rebinding.ts";
import { type Holder, holderCodec } from "../../../machine/shard/types.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { NO_DATA_UUID } from "../../../../common/wire/streams/heartbeat.ts";
import { waitingQuery } from "../../calls/shard-queries.ts";
import { queryShards, tellEveryShard } from "../../calls/every-shard.ts";
import { askRoot, unexpected } from "../../calls/group-calls.ts";
import type { Serving } from "../serving.ts";

const RETRY_MS = 1_000;
/** A process that has not opened its first session yet gets this long to cancel a rebinding. */
const STARTING_MS = 5_000;

interface BindingPart {
  readonly obstacle: RebindingObstacle | undefined;
  /** The node's newest incarnation that this shard knows; 0: none. */
  readonly incarnation: number;
  /** The node has not reported since a restore, whether or not a keyspace waits for that. */
  readonly isAwaited: boolean;
}

const NODE_BINDING = waitingQuery(
  "NodeBinding",
  holderCodec,
  struct<BindingPart>({
    obstacle: optional(oneOf(REBINDING_OBSTACLES)),
    incarnation: uint,
    isAwaited: bool,
  }),
  ({ logTimeMs, shard }, node) => ({
    obstacle: rebindingObstacle(shard, node, logTimeMs),
    incarnation: shard.incarnations.get(node.nodeId)?.incarnation ?? 0,
    isAwaited: gateOf(shard).awaited.has(node.nodeId),
  }),
);

/** Runs steps 1 to 3, and returns the rebinding that the registration must name. */
export async function prepareRebinding(
  groups: Serving,
  { dataUuid, incarnation, nodeId }: NodeRecord,
  keyspaces: readonly string[],
  context: CallContext,
): Promise<Result<Revision, Refusal>> {
  const parts = await queryShards(groups, NODE_BINDING, { nodeId, dataUuid }, context);
  if (!parts.ok) return parts;
  const obstacle = REBINDING_OBSTACLES.find((one) =>
    parts.value.some((part) => part.obstacle === one),
  );
  if (obstacle !== undefined) return failed(refuseTaken(groups, nodeId, obstacle));
  // The old directory may hold a keyspace that is newer than the backup. If an empty one reported
  // in its place, that keyspace would start empty when it is created again.
  const mayServeNewer =
    keyspaces.length === 0 || keyspaces.some((name) => !groups.rootState.keyspaceIds.has(name));
  if (mayServeNewer && parts.value.some(({ isAwaited }) => isAwaited))
    return failed(refuseTaken(groups, nodeId, "report"));

  const begin = { kind: "beginRebinding", nodeId, incarnation } as const;
  const begun = await askRoot(groups, { command: begin }, context);
  if (!begun.ok) return failed(explainRace(groups, nodeId, begun.error));
  const { result } = begun.value;
  if (result.kind !== "rebindingBegun") return failed(unexpected(result.kind));
  const hadSession = parts.value.some((part) => part.incarnation >= incarnation);
  if (!hadSession && result.ageMs < STARTING_MS)
    return failed(refuseTaken(groups, nodeId, "starting"));

  const rootRevision = result.revision;
  const confirm = { kind: "confirmRebinding", nodeId, dataUuid, rootRevision } as const;
  const untold = await tellEveryShard(groups, confirm, context);
  return untold === undefined
    ? ok(rootRevision)
    : failed(explainRace(groups, nodeId, untold.error));
}

/**
 * Refuses a new id on a directory whose local data is listed under another id. The node would serve
 * none of that data, and the other id would count as lost.
 */
export async function refuseRenaming(
  groups: Serving,
  { dataUuid, nodeId }: Holder,
  context: CallContext,
): Promise<Refusal | undefined> {
  const root = groups.rootState;
  if (dataUuid === NO_DATA_UUID || root.nodes.get(nodeId)?.dataUuid === dataUuid) return undefined;
  const local = root.keyspaces.toValues().filter(({ settings }) => settings.dataKind === "local");
  if (local.length === 0) return undefined;
  for (const { nodeId: oldId } of root.nodes
    .toValues()
    .filter((one) => one.dataUuid === dataUuid)) {
    const { keyspaces } = nodeProfile(root, oldId);
    const hasLocal = local.some(({ settings }) => keyspaces.includes(settings.name));
    if (keyspaces.length > 0 && !hasLocal) continue;
    const parts = await queryShards(groups, NODE_BINDING, { nodeId: oldId, dataUuid }, context);
    if (!parts.ok) return parts.error;
    if (!parts.value.some(({ obstacle }) => obstacle === "data" || obstacle === "report")) continue;
    const message =
      `the data directory of storage node ${nodeId} has the local data of node ${oldId}; start ` +
      `it as ${oldId}, at any address, or give ${nodeId} an empty directory; to change the id, ` +
      `first move the data away with \`${commandLine("node drain", [oldId])}\``;
    return refusal("NODE_ID_TAKEN", message, {
      metadata: { subject: oldId, revision: String(root.revision), cause: "renamed" },
      field: "node_id",
    });
  }
  return undefined;
}

/** A group that rejects what step 1 allowed has just heard from another process with this id. */
export function explainRace(groups: Serving, nodeId: string, error: Refusal): Refusal {
  const isRace = error.reason === "NODE_ID_TAKEN" || error.reason === "LEASE_HELD";
  return isRace ? refuseTaken(groups, nodeId, "starting") : error;
}

const CAUSES = {
  data: "which may hold local data",
  report: "whose report the restored cluster awaits",
  session: "whose process still has a session",
  restore: "whose process may return when the restored cluster opens sessions",
  starting: "whose process may be about to open a session",
} as const;

function refuseTaken(groups: Serving, nodeId: string, cause: keyof typeof CAUSES): Refusal {
  const mayPass = cause !== "data" && cause !== "report";
  const removal = commandLine("node remove", [nodeId], { "accept-data-loss": cause === "report" });
  const remedy = mayPass
    ? "the id becomes free by itself if that process has stopped, so try again, or use another id"
    : `use that one or another id, or if it is gone, free the id with \`${removal}\``;
  const bound = `storage node id ${nodeId} is bound to another data directory`;
  // A removal ends the wait, so a stale copy could be granted before this directory has reported.
  const caution =
    cause === "report"
      ? "; if this one is newer than the backup, first read docs/reference/recovery.md#local-data"
      : "";
  const message = `${bound}, ${CAUSES[cause]}; ${remedy}${caution}`;
  return refusal("NODE_ID_TAKEN", message, {
    metadata: { subject: nodeId, revision: String(groups.rootState.revision), cause },
    field: "node_id",
    retryAfterMs: mayPass ? RETRY_MS : undefined,
  });
}
