/**
 * Tells when every node of a shard is silent (law 59). Nobody could take a range over then, so the
 * leader holds log time, and one renewal brings each node back with its epochs. Nothing here bears
 * on safety: slower log time only makes the service wait longer (law 7).
 */

import type { RootCommand, RootRequest } from "../../machine/root/commands.ts";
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
const ROOT_ACTS: ReadonlySet<string> = new Set<RootCommand["kind"]>([
  "registerNode",
  "drainNode",
  "updateKeyspace",
]);

/** Whether this entry of the root ends the holds of all shards. */
export function endsHolds(request: RootRequest | undefined): boolean {
  return request !== undefined && ROOT_ACTS.has(request.command.kind);
}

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

/** The nodes that were last silent together, have not renewed since, and still have sessions. */
interface Missing {
  readonly ids: Set<string>;
  readonly term: number;
  /** The shard's order when that silence was found, and when the nodes were last counted. */
  readonly order: number;
  seenOrder: number;
  firstBackAtMs: number | undefined;
}

export class Silence {
  /** The term in which this server led the last renewal. Each hold needs a new one. */
  #renewedInTerm: number | undefined;
  /** Some node is not silent before this log time, so no tick need look at the sessions. */
  #calm: { readonly untilMs: number; readonly stamp: number } | undefined;
  #missing: Missing | undefined;
  #isHeld = false;

  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** Log time does not show how long these nodes have been silent, even after the hold. */
  get missingIds(): ReadonlySet<string> | undefined {
    return this.#missing?.ids;
  }

  /** Log time is held, and no node has come back yet. */
  get isTotal(): boolean {
    return this.#isHeld && this.#missing?.firstBackAtMs === undefined;
  }

  /** After every entry. `term` is undefined unless this server is the shard's ready leader. */
  noteEntry(request: ShardRequest | undefined, term: number | undefined): void {
    if (request === undefined || term === undefined || this.#isAct(request)) this.end();
    else if (request.command.kind === "renew") this.#renewedInTerm = term;
  }

  /** Ends the hold. No other begins before a node has renewed. */
  end(): void {
    this.#isHeld = false;
    this.#renewedInTerm = undefined;
  }

  /** Returns whether log time should stand still. `led` is undefined on any other server. */
  tick(led: Led | undefined): boolean {
    if (this.#missing && (led?.term !== this.#missing.term || !areMissing(this.#missing, led)))
      this.#missing = undefined;
    if (led?.term !== this.#renewedInTerm) this.end();
    if (led === undefined) return false;
    if (!this.#isHeld) this.#look(led);
    // The nodes that are back have renewed, so another hold may follow.
    else if (this.#missing === undefined) this.#isHeld = false;
    else this.#isHeld = led.nowMs - (this.#missing.firstBackAtMs ?? led.nowMs) < AWAITED_MS;
    return this.#isHeld;
  }

  /** A leader that may not hold time still notes who is missing, so that they are awaited. */
  #look({ logTimeMs, root, stamp, state, term }: Led): void {
    const mayHold = this.#renewedInTerm !== undefined;
    if (!mayHold && this.#missing !== undefined) return;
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
    // Only a grant can end that, and it changes the stamp.
    if (!hasLeases) return void (this.#calm = { untilMs: Infinity, stamp });
    const ids = new Set(sessions.map(({ nodeId }) => nodeId));
    const order = state.leaseOrder;
    this.#missing = { ids, term, order, seenOrder: order, firstBackAtMs: undefined };
    if (mayHold && !state.sessions.toValues().some(isReplaced)) this.#isHeld = true;
    else this.end();
  }

  #isAct({ actor, command }: ShardRequest): boolean {
    if (command.kind === "pack") return command.requests.some((one) => this.#isAct(one));
    // While every node is silent, a release is an operator's.
    if (command.kind === "release" || command.kind === "giveUp") return this.isTotal;
    return ACTS.has(command.kind) && actor !== "planner";
  }
}

/** Strikes off the nodes that are back or gone, and returns whether any are left. */
function areMissing(missing: Missing, { nowMs, state }: Led): boolean {
  if (state.leaseOrder !== missing.seenOrder) {
    missing.seenOrder = state.leaseOrder;
    for (const { nodeId, standings } of state.sessions.values()) {
      const order = standings.get(BASE_KEYSPACE_ID)?.extensions.at(-1)?.order ?? 0;
      if (order <= missing.order) continue;
      missing.ids.delete(nodeId);
      missing.firstBackAtMs ??= nowMs;
    }
  }
  for (const nodeId of missing.ids) {
    if (state.sessions.has(nodeId)) return true;
    missing.ids.delete(nodeId);
  }
  return false;
}

/** The log time at which the session will have missed a renewal, at its own interval. */
function missedAtMs(state: ShardState, { held, standings }: Session): number {
  let atMs = Infinity;
  for (const [keyspaceId, { size }] of held.entries()) {
    const standing = standings.get(keyspaceId);
    const keyspace = state.keyspaces.get(keyspaceId);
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
