/**
 * The default clean-up of the node registry, unless `nodes.expireAfterMs` is set. A node that left
 * cleanly is forgotten after an hour. Other absent nodes go only when the registry is full, those
 * that have been absent longest first.
 *
 * Each server times absences for itself, so a new leader needs no hand-over. The times only choose
 * the nodes: the shards and the root check in their own logs that nothing depends on them.
 */

import type { Incarnation } from "../../../../common/base/brands.ts";
import { list, optional, struct, text } from "../../../../common/base/codec.ts";
import {
  hasOperatorSetting,
  NODES_MAX,
  REGISTRY_BYTES_MAX,
  registryBytesOf,
} from "../../../machine/root/nodes.ts";
import { nodeProfile, type RootState } from "../../../machine/root/state.ts";
import { neededNodeIds } from "../../../machine/shard/sessions/unused-nodes.ts";
import { queryShards, tellEveryShard } from "../../calls/every-shard.ts";
import { askRoot } from "../../calls/group-calls.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import { type Duty, everyServer, STEP_TIMEOUT_MS, type Work } from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";

export const FORGET_LEFT_AFTER_MS = 3_600_000;
/** A node that has just registered, or has just lost its session, gets this long to open one. */
export const ABSENT_MS_MIN = 60_000;
/**
 * The registry counts as full when less than this share of it is free, so that the next nodes find
 * room. Forgetting then frees twice as much.
 */
const RESERVE_SHARE = 0.01;
const LOOK_EVERY_MS = 1_000;
/** Between two rounds, unless the first left work to do. A round reads the shards' ranges. */
const PAUSE_MS = 10_000;
/** A larger registry is read at intervals, and not after every registration. */
const LARGE_REGISTRY_NODES = 2_000;
const LARGE_LOOK_EVERY_MS = 5_000;
const NODES_PER_ROUND = 500;

const NEEDED_NODES = shardQuery("NeededNodes", struct({}), optional(list(text)), (source) => {
  const needed = neededNodeIds(source.shard, source.logTimeMs);
  return needed && [...needed];
});

interface Sighting {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly isLeaving: boolean;
  /** When the node last registered, began to leave, had a session, or was needed by a shard. */
  atMs: number;
}

export function nodeForgetting(groups: Serving): Duty {
  const forgetter = new Forgetter(groups);
  return {
    where: everyServer,
    everyMs: LOOK_EVERY_MS,
    followsRoot: true,
    wakesOn: () => isFull(groups.rootState) && groups.rootState.nodeRemovedRevision,
    next: () => forgetter.look(),
  };
}

class Forgetter {
  readonly #groups: Serving;
  #sightings = new Map<string, Sighting>();
  #readRevision: number | undefined;
  /** No node that has left is due before this time. */
  #leftDueMs = Infinity;
  #nextRoundMs = -Infinity;
  /** While the registry is full, only a round that forgot nothing is followed by a pause. */
  #nextUrgentRoundMs = -Infinity;
  /** Sessions may have been unable to open since the last round. */
  #wasUnavailable = false;
  #nextLookMs = -Infinity;

  constructor(groups: Serving) {
    this.#groups = groups;
  }

  /** While the registry does not change and nothing is due, this costs only a step per session. */
  look(): Work {
    const { clock, root, rootState, shards } = this.#groups;
    const nowMs = clock.nowMs();
    if (nowMs < this.#nextLookMs && !isFull(rootState)) return undefined;
    if (rootState.nodes.size > LARGE_REGISTRY_NODES) this.#nextLookMs = nowMs + LARGE_LOOK_EVERY_MS;
    if (rootState.revision !== this.#readRevision) this.#readRegistry(nowMs);
    for (const { state } of shards.values()) this.#note(state.sessions.keys(), nowMs);
    const isCurrent = nowMs - (root.replica.currentAtMs ?? nowMs) < PAUSE_MS;
    if (!isCurrent) this.#wasUnavailable = true;
    if (!root.isLeader) return undefined;
    const routineMs = Math.max(this.#leftDueMs, this.#nextRoundMs);
    if (nowMs < (isFull(rootState) ? this.#nextUrgentRoundMs : routineMs)) return undefined;
    this.#nextRoundMs = this.#nextUrgentRoundMs = nowMs + PAUSE_MS;
    this.#readRegistry(nowMs);
    return this.#choose(nowMs).length > 0 ? this.#round() : undefined;
  }

  #readRegistry(nowMs: number): void {
    const { rootState } = this.#groups;
    const earlier = this.#sightings;
    this.#sightings = new Map();
    this.#readRevision = rootState.revision;
    this.#leftDueMs = Infinity;
    for (const { incarnation, nodeId } of rootState.nodes.values()) {
      const { isLeaving } = nodeProfile(rootState, nodeId);
      const last = earlier.get(nodeId);
      const isSame = last?.incarnation === incarnation && last.isLeaving === isLeaving;
      const sighting = isSame ? last : { nodeId, incarnation, isLeaving, atMs: nowMs };
      this.#sightings.set(nodeId, sighting);
      if (isLeaving && !hasOperatorSetting(rootState, nodeId))
        this.#leftDueMs = Math.min(this.#leftDueMs, sighting.atMs + FORGET_LEFT_AFTER_MS);
    }
  }

  #note(nodeIds: Iterable<string>, nowMs: number): void {
    for (const nodeId of nodeIds) {
      const sighting = this.#sightings.get(nodeId);
      if (sighting !== undefined) sighting.atMs = nowMs;
    }
  }

  #choose(nowMs: number): Sighting[] {
    const { rootState } = this.#groups;
    const absent = [...this.#sightings.values()]
      .filter(({ atMs }) => nowMs - atMs >= ABSENT_MS_MIN)
      .filter(({ nodeId }) => !hasOperatorSetting(rootState, nodeId))
      .toSorted((a, b) => a.atMs - b.atMs || a.incarnation - b.incarnation);
    const isDue = ({ atMs, isLeaving }: Sighting): boolean =>
      isLeaving && nowMs - atMs >= FORGET_LEFT_AFTER_MS;
    const needsRoom = isFull(rootState);
    const chosen: Sighting[] = [];
    let bytes = rootState.registryBytes;
    for (const one of [...absent.filter(isDue), ...absent.filter((other) => !isDue(other))]) {
      const hasRoom = freeShare(rootState.nodes.size - chosen.length, bytes) >= 2 * RESERVE_SHARE;
      if (chosen.length === NODES_PER_ROUND || (!isDue(one) && (hasRoom || !needsRoom))) break;
      chosen.push(one);
      bytes -= registryBytesOf(rootState, one.nodeId);
    }
    return chosen;
  }

  async #round(): Promise<void> {
    const groups = this.#groups;
    const context = { timeoutMs: STEP_TIMEOUT_MS };
    const parts = await queryShards(groups, NEEDED_NODES, {}, context);
    // After an outage the nodes get one pause to open their sessions.
    const mustWait = this.#wasUnavailable;
    this.#wasUnavailable = !parts.ok || parts.value.includes(undefined);
    if (!parts.ok || this.#wasUnavailable || mustWait) return;
    const nowMs = groups.clock.nowMs();
    for (const needed of parts.value) this.#note(needed ?? [], nowMs);
    const nodes = this.#choose(nowMs).map(({ incarnation, nodeId }) => ({ nodeId, incarnation }));
    if (nodes.length === 0) return;
    const unfenced = await tellEveryShard(groups, { kind: "fenceUnusedNodes", nodes }, context);
    if (unfenced !== undefined) return;
    const command = { kind: "removeUnusedNodes", nodes } as const;
    if (!(await askRoot(groups, { command }, context)).ok) return;
    for (const { nodeId } of nodes) {
      if (!groups.rootState.nodes.has(nodeId)) groups.logger.info("nodeExpired", { node: nodeId });
    }
    if (nodes.length === NODES_PER_ROUND) this.#nextRoundMs = nowMs;
    this.#nextUrgentRoundMs = nowMs;
  }
}

export function isFull(root: RootState): boolean {
  return freeShare(root.nodes.size, root.registryBytes) < RESERVE_SHARE;
}

function freeShare(nodeCount: number, bytes: number): number {
  return Math.min(
    (NODES_MAX - nodeCount) / NODES_MAX,
    (REGISTRY_BYTES_MAX - bytes) / REGISTRY_BYTES_MAX,
  );
}
