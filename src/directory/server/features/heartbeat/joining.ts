/**
 * The beats of a process that has not registered yet. It waits for its turn, for its data to be
 * admitted, and for an earlier process with its id to fall silent.
 */

import { ok } from "../../../../common/base/result.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import {
  type Beat,
  NO_DATA_UUID,
  type NodeIdentity,
} from "../../../../common/wire/streams/heartbeat.ts";
import type { Answered } from "../../peers/methods.ts";
import { type Agent, register } from "./membership.ts";
import { RETRY_MS, WAITING_RETRY_MS } from "./shard-schedule.ts";
import { isAdmitted, STORED_WANTED, type StoredList } from "./stored.ts";
import { decodeToken, type Token } from "./token.ts";
import { bool, text } from "../../../../common/base/codec.ts";
import { nodeView } from "../../../balancer/view/read-node.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { waitingQuery } from "../../calls/shard-queries.ts";
import { hasMissedRenewals } from "../../../health/findings/node-findings.ts";

const IS_RENEWING = waitingQuery("IsRenewing", text, bool, (source, nodeId) => {
  const record = source.root.nodes.get(nodeId);
  const session = source.shard.sessions.get(nodeId);
  if (record === undefined || session === undefined) return false;
  return nodeView(source, record).health === "up" && !hasMissedRenewals(source, session);
});

export const FOREIGN: string =
  "the local data of this node belongs to another cluster; check the node's list of servers, " +
  "and see `cadastre status`";

export interface JoinStep {
  readonly token: Token;
  readonly nextMs: number;
  readonly notice: string;
}

interface JoiningBeat {
  readonly beat: Beat;
  readonly token: Token;
  readonly stored: StoredList | undefined;
}

export async function join(
  agent: Agent,
  { beat, stored, token }: JoiningBeat,
  context: CallContext,
): Answered<JoinStep> {
  const { host, joins } = agent;
  const { node } = beat;
  if (beat.state !== "running") return ok({ token, nextMs: RETRY_MS, notice: "" });
  const turnMs = (): number => joins.takeTurn(node.nodeId, host.clock.nowMs());
  // The node must have kept the token's request id before that id is used.
  const isNew = decodeToken(beat.token)?.clientId !== token.clientId;
  if (isNew) return ok({ token, nextMs: turnMs(), notice: "" });
  const obstacle = await obstacleOf(agent, { node, stored }, context);
  if (!obstacle.ok) return obstacle;
  const notice = obstacle.value;
  // Each try surveys all shards, so nodes that must try again share the pace of new ones.
  if (notice !== "") return ok({ token, nextMs: Math.max(turnMs(), WAITING_RETRY_MS), notice });
  const registered = await register(agent, { node, token }, context);
  return registered.ok ? ok({ token: registered.value, nextMs: 0, notice }) : registered;
}

/** Why the node may not register yet. It is empty if the node may. */
async function obstacleOf(
  agent: Agent,
  { node, stored }: Pick<Beat, "node"> & Pick<JoiningBeat, "stored">,
  context: CallContext,
): Answered<string> {
  const { services } = agent;
  if (node.reportsStored === true) {
    if (stored === undefined) return ok(STORED_WANTED);
    const admitted = await isAdmitted({ services, node, stored }, context);
    if (!admitted.ok) return admitted;
    if (!admitted.value) return ok(FOREIGN);
  }
  return ok((await isRunningElsewhere(agent, node, context)) ? takenText(node.nodeId) : "");
}

// A second process with the id of a running Heartbeat node. If it registered, the registry would
// describe it even after it had gone, and the first could neither be granted ranges nor drain. So
// it registers only once the first has missed two renewals, which is before its leases end.

/** A process with another data directory is not held back, so that it gets its error at once. */
async function isRunningElsewhere(
  { host }: Agent,
  { dataUuid = NO_DATA_UUID, nodeId }: NodeIdentity,
  context: CallContext,
): Promise<boolean> {
  if (host.rootState.nodes.get(nodeId)?.dataUuid !== dataUuid) return false;
  const asked = { query: IS_RENEWING, question: nodeId, allowPartial: true };
  const survey = await surveyShards(host, asked, context);
  return survey.ok && survey.value.parts.includes(true);
}

function takenText(nodeId: string): string {
  return `an earlier process of storage node ${nodeId} still holds leases; wait for them to expire`;
}
