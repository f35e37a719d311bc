/**
 * Tells when every node of a shard is silent (law 59). Nobody could take a range over then, so the
 * leader holds log time, and one renewal brings each node back with its epochs. Nothing here bears
 * on safety: slower log time only makes the service wait longer (law 7).
 */

import type { RootState } from "../../machine/root/state.ts";
import type { ShardCommand, ShardRequest } from "../../machine/shard/commands.ts";
import {
  BASE_DURATION_MS,
  BASE_KEYSPACE_ID,
  type Session,
  type ShardState,
  type Standing,
} from "../../machine/shard/state.ts";
import { isClosed } from "../../machine/shard/ranges/ranges.ts";

/** A renewal is missed after so many intervals. At least half of its lease is left then. */
const MISSED_INTERVALS = 1.5;
/** Longer than the default interval, because nodes that started together renew in bursts. */
export const AWAITED_MS = 5_000;
const LARGE_FLEET_SESSIONS = 1_000;
/** A renewal may wait for its batch. */
const BATCHING_MS = 300;

/** Whoever sends one of these may be waiting for a lease to end. */
const ACTS: ReadonlySet<string> = new Set<ShardCommand["kind"]>([
  "grant",
  "grantEach",
  "grantNow",
  "withdrawSuccessor",
  "splitRange",
  "mergeRanges",
  "defineRanges",
  "startMove",
  "abortMove",
  "reOnboard",
  "fenceNode",
  "updateKeyspace",
  "deleteKeyspace",
  "sealSpan",
]);

/** The shard as its leader sees it at a tick. */
export interface Led {
  readonly state: ShardState;
  readonly root: RootState;
  readonly term: number;
  readonly logTimeMs: number;
  readonly nowMs: number;
  /** It differs after any change of the shard but a renewal. */
  readonly stamp: number;
}

/** What this server knew when it led a renewal. */
interface Renewed {
  readonly term: number;
  readonly rootRevision: number;
}

interface Hold {
  /** The shard's order when the hold began, and when the nodes were last counted. */
  readonly order: number;
  seenOrder: number;
  /** No process has registered from the last renewal before the hold up to this revision. */
  rootRevision: number;
  readonly missingIds: Set<string>;
  firstBackAtMs: number | undefined;
}

export class Silence {
  /** The last renewal. Each hold needs a new one, in the same term. */
  #renewed: Renewed | undefined;
  /** Some node is not silent before this log time, so no tick need look at the sessions. */
  #calm: { readonly untilMs: number; readonly stamp: number } | undefined;
  #hold: Hold | undefined;

  /** During a hold, the nodes that are not back. Log time is too slow to show their silence. */
  get missingIds(): ReadonlySet<string> | undefined {
    return this.#hold?.missingIds;
  }

  /** Log time is held, and no node has come back yet. */
  get isTotal(): boolean {
    return this.#hold !== undefined && this.#hold.firstBackAtMs === undefined;
  }

  /** After every entry. `now` is undefined unless this server is the shard's ready leader. */
  noteEntry(request: ShardRequest | undefined, now: Renewed | undefined): void {
    if (request === undefined || now === undefined || isAct(request)) this.end();
    else if (request.command.kind === "renew") this.#renewed = now;
  }

  /** Ends the hold. No other begins before a node has renewed. */
  end(): void {
    this.#hold = undefined;
    this.#renewed = undefined;
  }

  /** Returns whether log time should stand still. `led` is undefined on any other server. */
  tick(led: Led | undefined): boolean {
    if (led === undefined || led.term !== this.#renewed?.term) this.end();
    else if (this.#hold === undefined) this.#look(led, this.#renewed);
    if (led === undefined || this.#hold === undefined) return false;
    if (hasNewProcess(this.#hold, led.root)) this.end();
    // The nodes that are back have renewed, so another hold may follow.
    else if (isOver(this.#hold, led)) this.#hold = undefined;
    return this.#hold !== undefined;
  }

  #look({ logTimeMs, root, stamp, state }: Led, { rootRevision }: Renewed): void {
    if (this.#calm?.stamp === stamp && logTimeMs < this.#calm.untilMs) return;
    for (const session of state.sessions.values()) {
      const untilMs = missedAtMs(state, session);
      if (logTimeMs < untilMs) return void (this.#calm = { untilMs, stamp });
    }
    // A closed session is never renewed again, and a newer process waits for its node's to end.
    const sessions = state.sessions.toValues().filter((one) => !isClosed(state, one));
    const isReplaced = ({ incarnation, nodeId }: Session): boolean =>
      (root.nodes.get(nodeId)?.incarnation ?? 0) > incarnation;
    const hasLeases = sessions.some(({ held }) => held.toValues().some(({ size }) => size > 0));
    if (!hasLeases || state.sessions.toValues().some(isReplaced)) return this.end();
    const { leaseOrder: order } = state;
    const missingIds = new Set(sessions.map(({ nodeId }) => nodeId));
    this.#hold = { order, seenOrder: order, rootRevision, missingIds, firstBackAtMs: undefined };
  }
}

function isAct({ actor, command }: ShardRequest): boolean {
  if (command.kind === "pack") return command.requests.some(isAct);
  return ACTS.has(command.kind) && actor !== "planner";
}

/** An incarnation is the revision at which its process registered. */
function hasNewProcess(hold: Hold, { nodes, revision }: RootState): boolean {
  const { rootRevision } = hold;
  hold.rootRevision = revision;
  return revision > rootRevision && nodes.toValues().some((one) => one.incarnation > rootRevision);
}

function isOver(hold: Hold, { nowMs, state }: Led): boolean {
  if (state.leaseOrder !== hold.seenOrder) {
    hold.seenOrder = state.leaseOrder;
    for (const { nodeId, standings } of state.sessions.values()) {
      if ((standings.get(BASE_KEYSPACE_ID)?.extensions.at(-1)?.order ?? 0) <= hold.order) continue;
      hold.missingIds.delete(nodeId);
      hold.firstBackAtMs ??= nowMs;
    }
  }
  for (const nodeId of hold.missingIds) {
    if (state.sessions.has(nodeId)) return nowMs - (hold.firstBackAtMs ?? nowMs) >= AWAITED_MS;
    hold.missingIds.delete(nodeId);
  }
  return true;
}

/** The log time at which the session will have missed a renewal, at its own interval. */
function missedAtMs(state: ShardState, { held, standings }: Session): number {
  let atMs = Infinity;
  for (const [keyspaceId, { size }] of held.entries()) {
    const [standing, keyspace] = [standings.get(keyspaceId), state.keyspaces.get(keyspaceId)];
    if (size === 0 || standing === undefined || keyspace?.isClosed !== false) continue;
    atMs = Math.min(atMs, setAtMs(standing) + MISSED_INTERVALS * keyspace.terms.renewIntervalMs);
  }
  if (atMs < Infinity) return atMs;
  const base = standings.get(BASE_KEYSPACE_ID);
  const usualMs = (MISSED_INTERVALS * BASE_DURATION_MS) / 3;
  return base ? setAtMs(base) + Math.max(usualMs, emptyIntervalMs(state) + BATCHING_MS) : 0;
}

/** The time of the last renewal, or of the grant before the first. Its cap is two leases ahead. */
function setAtMs(standing: Standing): number {
  const { capMs, deadlineMs } = standing.extensions.at(-1) ?? standing;
  return 2 * deadlineMs - capMs;
}

/**
 * A session without a lease only shows that its node is alive. In a large fleet a Heartbeat node
 * renews it less often, but often enough that the planner does not take the node for silent.
 */
export function emptyIntervalMs({ sessions }: ShardState): number {
  return Math.floor(BASE_DURATION_MS * (sessions.size > LARGE_FLEET_SESSIONS ? 0.6 : 1 / 3));
}
