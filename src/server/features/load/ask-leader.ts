/**
 * Fetches a shard's load from its leader, for callers that can reach only this server, as the web
 * console can. Only the leader receives load reports.
 */

import { ROOT_GROUP } from "../../../base/brands.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import type { GetLoadAnswer, GetLoadRequest } from "../../../wire/api.ts";
import { METHODS } from "../../../wire/methods.ts";
import { bytesToOutcome } from "../../../wire/proxied-read.ts";
import type { MethodRow } from "../../../wire/rpc.ts";
import type { ClusterGroups, ShardGroup } from "../../groups/cluster-groups.ts";

/** undefined: this server leads, or the leader gave no answer. */
export async function loadAtLeader(
  { forwarder, self }: ClusterGroups,
  { access }: ShardGroup,
  request: GetLoadRequest,
  context: CallContext,
): Promise<GetLoadAnswer | undefined> {
  const leader = access.leaderServerId;
  if (leader === undefined || leader === self) return undefined;
  const row = METHODS.ownership.getLoad as MethodRow<unknown, unknown>;
  const command = row.encodeRequest({ ...request, askLeader: false });
  const call = { group: ROOT_GROUP, command, method: row.path, timeoutMs: context.timeoutMs / 2 };
  const answer = await forwarder.forward(leader, call);
  const outcome = answer.kind === "applied" ? bytesToOutcome(answer.result, row) : undefined;
  if (outcome?.ok !== true) return undefined;
  const load = outcome.value as GetLoadAnswer;
  // Clients learn from a header which server is at the address that they called.
  return { ...load, header: { ...load.header, serverId: self } };
}
