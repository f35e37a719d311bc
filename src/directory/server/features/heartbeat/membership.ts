/**
 * A Heartbeat node's dealings with the root: its token is checked against this cluster, and the
 * node is registered and, at the end, drained.
 */

import type { Incarnation } from "../../../../common/base/brands.ts";
import type { Prng } from "../../../../common/base/prng.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { isTrialCluster } from "../../../../common/base/trial-cluster.ts";
import type { Owner, Refusal, RequestId } from "../../../../common/wire/api.ts";
import type { ApiServices, CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { isSameCluster } from "../../../../common/wire/rpcs/common.ts";
import {
  type Beat,
  NO_DATA_UUID,
  type NodeIdentity,
} from "../../../../common/wire/streams/heartbeat.ts";
import { nodeProfile, type RootState } from "../../../machine/root/state.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { refuseSuperseded } from "../../calls/refusals.ts";
import { requireServed } from "../../calls/versions.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import { decodeToken, type Token } from "./token.ts";
import type { UnheardLog } from "./unheard.ts";

const JOIN_GAP_MS = 15;
const JOIN_BURST = 100;
const JOIN_WAIT_MS_MAX = 120_000;

export interface Agent {
  readonly host: Serving;
  readonly services: ApiServices;
  readonly prng: Prng;
  readonly joins: JoinQueue;
  readonly unheardLog: UnheardLog;
}

/** Gives new nodes their turns to register, so that a crowd of them delays no renewal (law 36). */
export class JoinQueue {
  #lastTurnMs = -Infinity;
  /** The turns that have not come yet, earliest first. A node that asks again keeps its own. */
  readonly #turnsMs = new Map<string, number>();

  /** Returns how long the node should wait. */
  takeTurn(nodeId: string, nowMs: number): number {
    for (const [id, turnMs] of this.#turnsMs) {
      if (turnMs > nowMs) break;
      this.#turnsMs.delete(id);
    }
    let turnMs = this.#turnsMs.get(nodeId);
    if (turnMs === undefined) {
      turnMs = Math.max(this.#lastTurnMs + JOIN_GAP_MS, nowMs - JOIN_BURST * JOIN_GAP_MS);
      if (turnMs > nowMs + JOIN_WAIT_MS_MAX) return JOIN_WAIT_MS_MAX;
      this.#lastTurnMs = turnMs;
      this.#turnsMs.set(nodeId, turnMs);
    }
    return Math.max(0, Math.ceil(turnMs - nowMs));
  }
}

/** Returns the beat's token, or a new one for a process that has just started. */
export async function readToken(agent: Agent, beat: Beat, context: CallContext): Answered<Token> {
  const tooOld = await requireServed(agent.host, context);
  if (tooOld !== undefined) return failed(tooOld);
  if (beat.token.length === 0) return await newToken(agent, beat.node, context);
  const token = decodeToken(beat.token);
  if (token?.nodeId === beat.node.nodeId) {
    const own = inThisCluster(agent.host, token, beat);
    // A node that has waited at another lineage's servers has joined nothing, and begins again.
    const hasWaited = token.incarnation === 0 && beat.node.reportsStored === true;
    return own.ok || !hasWaited ? own : await newToken(agent, beat.node, context);
  }
  const cause = token === undefined ? "is damaged" : `belongs to storage node ${token.nodeId}`;
  const message = `token ${cause}; send that of the last answer unchanged, and none at the start`;
  return failed(refusal("INVALID", message, { field: "token" }));
}

function inThisCluster(host: Serving, token: Token, { clockMs }: Beat): Result<Token, Refusal> {
  const { generation } = host.rootState;
  const own = { clusterId: host.clusterId, founderMark: host.founderMark() };
  if (token.generation === generation && isSameCluster(token, own)) return ok(token);
  if (token.generation === generation || token.clusterId !== own.clusterId) {
    const message =
      `this server is in cluster ${own.clusterId}, and the node has joined another one; check ` +
      "the node's list of servers, and restart it";
    // One wrong entry in the list must not end a node that its own cluster still relies on.
    const isServing = token.cursors.some(({ untilMs }) => clockMs < untilMs);
    return failed(
      refusal(isServing ? "TRANSIENT" : "CLUSTER_MISMATCH", message, { field: "token" }),
    );
  }
  if (token.generation > generation) return failed(refuseSuperseded());
  // A restore has ended every lease. The node begins again in each shard, under new lease names.
  return ok({ ...token, ...own, generation, cursors: [] });
}

async function newToken(agent: Agent, node: NodeIdentity, context: CallContext): Answered<Token> {
  const { host } = agent;
  const { clusterId } = host;
  if (isTrialCluster(clusterId) && node.mayJoinTrial !== true) {
    const message =
      `cluster ${clusterId} is a trial restore, whose epochs would fence the real cluster out; ` +
      "check the list of servers, or give the node a copy of its data and set may_join_trial";
    return failed(refusal("CLUSTER_MISMATCH", message, { field: "node.may_join_trial" }));
  }
  const unread = await readBarrier(host.root, context);
  if (unread !== undefined) return failed(unread);
  if (!hasChosenKeyspaces(host.rootState, node)) {
    const message =
      `storage node ${node.nodeId} names no keyspaces; list those that it serves in keyspaces, ` +
      "or set all_keyspaces";
    return failed(refusal("INVALID", message, { field: "node.keyspaces" }));
  }
  const { generation, keyspaceIds, keyspaces } = host.rootState;
  for (const name of node.keyspaces ?? []) {
    const { minInSync = 1 } = keyspaces.get(keyspaceIds.get(name) ?? 0) ?? {};
    if (minInSync === 1) continue;
    const message =
      `storage node ${node.nodeId} is on Heartbeat, so it cannot replicate keyspace ${name}, ` +
      `whose writes need ${minInSync} copies; use library nodes, or a keyspace without replicas`;
    return failed(refusal("INVALID", message, { field: "node.keyspaces" }));
  }
  const { clientId, seenRevision } = newRequestId(agent);
  const cluster = { clusterId, founderMark: host.founderMark(), generation };
  const unregistered = { incarnation: 0 as Incarnation, cursors: [] };
  return ok({ ...cluster, nodeId: node.nodeId, clientId, seenRevision, ...unregistered });
}

/** A node that is registered for all keyspaces may restart as it is (law 55). */
function hasChosenKeyspaces(root: RootState, node: NodeIdentity): boolean {
  if (node.allKeyspaces === true || (node.keyspaces ?? []).length > 0) return true;
  return root.nodes.has(node.nodeId) && nodeProfile(root, node.nodeId).keyspaces.length === 0;
}

/** The node has kept the token's request id, so a late copy of this call cannot replace it. */
export async function register(
  agent: Agent,
  { node, token }: { readonly node: NodeIdentity; readonly token: Token },
  context: CallContext,
): Answered<Token> {
  const { clientId, seenRevision } = token;
  const requestId = { clientId, sequence: 1, seenRevision, acknowledgedBelow: 0 };
  const { dataUuid = NO_DATA_UUID, addresses, capacity, keyspaces, labels, nodeId, zone } = node;
  const stated = { nodeId, addresses, zone, labels, capacity, keyspaces };
  const request = { ...stated, requestId, dataUuid, start: undefined, severalShards: true };
  const registered = await agent.services.ownership.register(request, context);
  if (registered.ok) return ok({ ...token, incarnation: registered.value.incarnation });
  const { error } = registered;
  if (error.reason === "EXPIRED_ID") return await newToken(agent, node, context);
  const mayPass = error.reason === "NODE_ID_TAKEN" && error.retryAfterMs !== undefined;
  return failed(mayPass ? { ...error, reason: "TRANSIENT" } : error);
}

/** Marks the node as leaving. Returns whether the drain is known to be over. */
export async function drain(agent: Agent, owner: Owner, context: CallContext): Promise<boolean> {
  const { describeNode, drainNode } = agent.services.ownership;
  const { nodeId } = owner;
  const { rootState } = agent.host;
  const isNewest = rootState.nodes.get(nodeId)?.incarnation === owner.incarnation;
  if (!isNewest || !nodeProfile(rootState, nodeId).isLeaving) {
    const begun = await drainNode({ ...owner, requestId: newRequestId(agent) }, context);
    // The node's next process has registered, and is waiting for this one to stop.
    if (!begun.ok) return begun.error.reason === "STALE_INCARNATION";
  }
  const described = await describeNode({ nodeId }, context);
  return described.ok && described.value.rangesMovable === 0;
}

/** What the node has asked for, and the cluster lacks. It is usually empty. */
export function noticeFor(root: RootState, { keyspaces }: NodeIdentity): string {
  const unknown = keyspaces?.find((name) => !root.keyspaceIds.has(name));
  return unknown === undefined
    ? ""
    : `there is no keyspace ${unknown}; create it, or correct the name`;
}

function newRequestId({ host, prng }: Agent): RequestId {
  const seenRevision = host.rootState.revision;
  const parts = [host.self, seenRevision, prng.nextUint32(), prng.nextUint32()];
  const clientId = parts.map((part) => part.toString(36)).join(".");
  return { clientId, sequence: 1, seenRevision, acknowledgedBelow: 0 };
}

export function keyspacesOf({ node }: Beat): readonly string[] | undefined {
  return node.keyspaces?.length ? node.keyspaces : undefined;
}
