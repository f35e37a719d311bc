/**
 * The beats of a process that has not registered yet. It waits for its turn, for its data to be
 * admitted, and for an earlier process with its id to fall silent.
 */

import { ok } from "../../../../common/base/result.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import type { Beat } from "../../../../common/wire/streams/heartbeat.ts";
import type { Answered } from "../../peers/methods.ts";
import { type Agent, register } from "./membership.ts";
import { isRunningElsewhere, takenText } from "./predecessor.ts";
import { RETRY_MS, WAITING_RETRY_MS } from "./shard-schedule.ts";
import { isAdmitted, STORED_WANTED, type StoredList } from "./stored.ts";
import { decodeToken, type Token } from "./token.ts";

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
