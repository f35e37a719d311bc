/**
 * The servers' part of the fleet version (law 63): the operator's command that raises it, and the
 * refusal of an older node with a mover, which could not read the other nodes' data.
 */

import { FIRST_FLEET_VERSION, OWN_TOOL_PROTOCOL } from "../../../../common/base/cluster-version.ts";
import { list, struct, text } from "../../../../common/base/codec.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { named } from "../../../../common/base/text/named.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { fleetVersionOf, reportedFleetVersion } from "../../../machine/root/registry/fleet.ts";
import type { RegisterNode } from "../../../machine/root/registry/register-node.ts";
import { keepsState } from "../../../machine/root/registry/state-keepers.ts";
import type { RootState } from "../../../machine/root/state.ts";
import type { Mover } from "../../../machine/shard/moves/records.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { askRoot } from "../../calls/group-calls.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import type { Handler, Serving } from "../serving.ts";

const NODES_WITH_MOVERS = shardQuery("NodesWithMovers", struct({}), list(text), ({ shard }) =>
  [...shard.moves.movers.entries()].flatMap(([id, mover]) => (isOfLibrary(mover) ? [id] : [])),
);

export const raiseFleetVersion: Handler<"raiseFleetVersion"> = async (groups, request, context) => {
  const parts = await queryShards(groups, NODES_WITH_MOVERS, {}, context);
  if (!parts.ok) return parts;
  const { rootState } = groups;
  const fleetVersion = rootState.version;
  const previous = fleetVersionOf(rootState);
  const answer = { header: headerOf(groups, groups.root.group), fleetVersion, previous };
  if (previous >= fleetVersion) return ok(answer);
  const movers = new Set(parts.value.flat());
  const blocking = [...rootState.nodes.keys()].filter(
    (id) =>
      (reportedFleetVersion(rootState, id) ?? FIRST_FLEET_VERSION) < fleetVersion &&
      (movers.has(id) || keepsState(rootState, id)),
  );
  if (blocking.length > 0) return failed(refuseRaise(blocking, fleetVersion));
  if (request.dryRun === true) return ok(answer);
  const command = { kind: "raiseFleetVersion", fleetVersion } as const;
  const raised = await askRoot(groups, { command }, context);
  return raised.ok ? ok({ ...answer, header: raised.value.header }) : raised;
};

/**
 * A registration shows only the ready store. Any other mover is known from the node's earlier
 * processes, or else it is refused at its first check-in, before it gets any data.
 */
export function refuseOlderRegistration(
  { rootState, shards }: Serving,
  request: api.RegisterRequest,
  { dataUuid, nodeId }: RegisterNode,
): api.Refusal | undefined {
  const hasMover =
    request.keepsState === true ||
    [...shards.values()].some(({ state }) => {
      const mover = state.moves.movers.get(nodeId);
      return mover?.dataUuid === dataUuid && isOfLibrary(mover);
    });
  return hasMover ? refuseOlderMover(rootState, nodeId, request.fleetVersion) : undefined;
}

/** undefined: a node with a mover that reports this version may take part. */
export function refuseOlderMover(
  root: RootState,
  nodeId: string,
  reported: number = FIRST_FLEET_VERSION,
): api.Refusal | undefined {
  const fleetVersion = fleetVersionOf(root);
  if (reported >= fleetVersion) return undefined;
  const message =
    `storage node ${nodeId} has a mover, and its release is older than fleet version ` +
    `${fleetVersion}, so it could not read the other nodes' data; upgrade its library`;
  const metadata = { cause: "fleetVersion", fleet_version: String(fleetVersion) };
  return refusal("INVALID", message, { metadata, field: "fleet_version" });
}

function isOfLibrary({ protocol }: Mover): boolean {
  return protocol !== OWN_TOOL_PROTOCOL;
}

function refuseRaise(nodeIds: readonly string[], fleetVersion: number): api.Refusal {
  const message =
    `nodes with a mover have not reported fleet version ${fleetVersion}: ` +
    `${named(nodeIds)}; restart each with this release, or ` +
    "remove it with `cadastre node remove ID`";
  return refusal("DENIED", message, { metadata: { cause: "fleetVersion" } });
}
