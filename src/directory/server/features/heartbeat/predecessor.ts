/**
 * A second process with the id of a running Heartbeat node. If it registered, the registry would
 * describe it even after it had gone, and the first could neither be granted ranges nor drain. So
 * it registers only once the first has missed two renewals, which is before its leases end.
 */

import { bool, text } from "../../../../common/base/codec.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { NO_DATA_UUID, type NodeIdentity } from "../../../../common/wire/streams/heartbeat.ts";
import { nodeView } from "../../../balancer/view/read-node.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import { hasMissedRenewals } from "../problems/node-findings.ts";
import type { Agent } from "./membership.ts";

const IS_RENEWING = shardQuery("IsRenewing", text, bool, (source, nodeId) => {
  const record = source.root.nodes.get(nodeId);
  const session = source.shard.sessions.get(nodeId);
  if (record === undefined || session === undefined) return false;
  return nodeView(source, record).health === "up" && !hasMissedRenewals(source, session);
});

/** A process with another data directory is not held back, so that it gets its error at once. */
export async function isRunningElsewhere(
  { host }: Agent,
  { dataUuid = NO_DATA_UUID, nodeId }: NodeIdentity,
  context: CallContext,
): Promise<boolean> {
  if (host.rootState.nodes.get(nodeId)?.dataUuid !== dataUuid) return false;
  const asked = { query: IS_RENEWING, question: nodeId, allowPartial: true };
  const survey = await surveyShards(host, asked, context);
  return survey.ok && survey.value.parts.includes(true);
}

export function takenText(nodeId: string): string {
  return `an earlier process of storage node ${nodeId} still holds leases; wait for them to expire`;
}
