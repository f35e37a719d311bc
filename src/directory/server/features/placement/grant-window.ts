/**
 * The window through which the grants of a large outage or a new map leave (law 59). The planner
 * decides who gets a range, and this decides when. A node that is granted anything costs a watch
 * frame, a sync and some calls, however many ranges it gets, so the window counts nodes. A node
 * leaves it by accepting its batch. Nothing here is replicated, and each command is a plain grant.
 */

import { healthOf } from "../../../balancer/observe/health.ts";
import type { Grant } from "../../../balancer/step.ts";
import { TUNING } from "../../../balancer/tuning.ts";
import type { GrantQueue, ViewSource } from "../../../balancer/view/read-cluster.ts";
import { defined } from "../../../../common/base/assert.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import { roomOf } from "../../../machine/shard/grants/pacing.ts";
import { nodeView } from "../../../balancer/view/read-node.ts";

export const WINDOW_TUNING = {
  /** The window begins at its least size, which is larger in a very large fleet. */
  nodesMin: 16,
  sessionsPerNode: 100,
  nodesMax: 1_000,
  /** Ranges that one node is granted at a time, and that all are before the last are in the log. */
  batchMax: 500,
  sentMax: 4_000,
  /** The window grows while batches wait less than this beyond the quickest, or else shrinks. */
  delayMs: 500,
  /** A node that takes so long may be dead. A window that is idle for so long begins anew. */
  forgetMs: 5_000,
} as const;

/** A grant, with what it was planned from. */
interface Planned {
  readonly step: Grant;
  readonly keyspaceId: number;
  readonly descriptorRevision: number;
  /** The root replaces this record, and a node's profile, when an operator changes it. */
  readonly keyspace: object | undefined;
  readonly wasTargetSound: boolean;
  readonly wasHolderSound: boolean;
}

interface Lane {
  readonly incarnation: number | undefined;
  readonly profile: object;
  readonly waiting: Planned[];
}

interface Batch {
  readonly lastRangeId: string;
  readonly sentAtMs: number;
}

interface Parts {
  readonly source: () => ViewSource;
  /** Proposes the grants, and returns a promise for each command. */
  readonly start: (source: ViewSource, steps: readonly Grant[]) => readonly Promise<unknown>[];
  /** Calls back after changes of ranges, until the function that it returns is called. */
  readonly onNews: (run: () => void) => () => void;
}

export class GrantWindow implements GrantQueue {
  readonly rangeIds: Set<string> = new Set();
  readonly counts: Map<number, Map<string, number>> = new Map();
  readonly #parts: Parts;
  /** By node id, in the order in which the nodes get their turns. */
  readonly #lanes = new Map<string, Lane>();
  /** By node id: the batch that it has not accepted yet. */
  readonly #open = new Map<string, Batch>();
  #size = 0;
  #quickestMs = Infinity;
  /** When the newest of the accepted batches was sent. */
  #acceptedUpToMs = -Infinity;
  #usedAtMs = -Infinity;
  #isSending = false;
  #stopListening: (() => void) | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The steps have been planned from this source. */
  add(source: ViewSource, steps: readonly Grant[]): void {
    if (steps.length === 0) return;
    const { nowMs, root, shard } = source;
    const isSound = soundness(source);
    if (nowMs - this.#usedAtMs > WINDOW_TUNING.forgetMs)
      [this.#size, this.#quickestMs] = [0, Infinity];
    for (const step of steps) {
      const { rangeId, toNodeId: nodeId } = step;
      const { keyspaceId, status } = defined(shard.rangesById.get(rangeId), "it was just planned");
      const planned = {
        step,
        keyspaceId,
        descriptorRevision: status.descriptorRevision,
        keyspace: root.keyspaces.get(keyspaceId),
        wasTargetSound: isSound(nodeId, keyspaceId),
        wasHolderSound: isSound(step.fromNodeId, keyspaceId),
      };
      this.#count(planned, 1);
      if (this.#lanes.get(nodeId)?.waiting.push(planned) !== undefined) continue;
      const incarnation = shard.sessions.get(nodeId)?.incarnation;
      this.#lanes.set(nodeId, {
        incarnation,
        profile: nodeProfile(root, nodeId),
        waiting: [planned],
      });
    }
    this.#stopListening ??= this.#parts.onNews(() => this.advance());
    this.advance();
  }

  /** This server may not plan now. */
  clear(): void {
    for (const { waiting } of this.#lanes.values()) for (const one of waiting) this.#count(one, -1);
    this.#lanes.clear();
    this.#open.clear();
    this.#stopListening?.();
    this.#stopListening = undefined;
  }

  /** After every change of ranges, and at every tick. */
  advance(): void {
    if (this.#isSending || this.#stopListening === undefined) return;
    const source = this.#parts.source();
    // Only the leader has the nodes' reports.
    if (source.readiness === undefined) return this.clear();
    const { nodesMax, nodesMin, sessionsPerNode } = WINDOW_TUNING;
    this.#usedAtMs = source.nowMs;
    this.#review(source);
    const least = Math.max(nodesMin, source.shard.sessions.size / sessionsPerNode);
    this.#size = Math.min(nodesMax, Math.max(least, this.#size));
    // An entry should serve many nodes.
    if (this.#open.size <= 0.75 * this.#size) this.#send(source, this.#take(source));
    if (this.#lanes.size + this.#open.size === 0) this.clear();
  }

  /** Lets the nodes out of the window that have accepted, and those that may be dead. */
  #review({ nowMs, shard }: ViewSource): void {
    const { delayMs, forgetMs } = WINDOW_TUNING;
    for (const [nodeId, { lastRangeId, sentAtMs }] of this.#open) {
      const { acceptedEpoch, epoch, owner } = shard.rangesById.get(lastRangeId)?.status ?? {};
      const tookMs = nowMs - sentAtMs;
      if (owner?.nodeId === nodeId && acceptedEpoch === epoch) {
        this.#quickestMs = Math.min(this.#quickestMs, tookMs);
        this.#acceptedUpToMs = Math.max(this.#acceptedUpToMs, sentAtMs);
        const change = Math.max(-0.5, 1 - (tookMs - this.#quickestMs) / delayMs);
        // A window that holds nobody back has not shown that a larger one would do.
        if (change < 0 || this.#lanes.size > 0) this.#size += change;
      } else if (owner?.nodeId === nodeId && tookMs < forgetMs) {
        // If a batch that was no earlier is long done, this node is slow and the servers are not.
        const isOvertaken = sentAtMs <= this.#acceptedUpToMs;
        if (!isOvertaken || tookMs < this.#quickestMs + 2 * delayMs) continue;
      }
      this.#open.delete(nodeId);
    }
  }

  /** Takes a batch for each of the next nodes that there is room for. */
  #take(source: ViewSource): Planned[] {
    const taken: Planned[] = [];
    const isSound = soundness(source);
    const served: [string, Lane][] = [];
    for (const [nodeId, lane] of this.#lanes) {
      if (this.#open.size >= this.#size || taken.length >= WINDOW_TUNING.sentMax) break;
      if (this.#open.has(nodeId)) continue;
      const room = roomFor(source, nodeId, lane);
      if (room === 0) continue;
      const batch: Planned[] = [];
      for (const one of lane.waiting.splice(0, room ?? Infinity)) {
        if (room !== undefined && isCurrent(source, one, isSound)) batch.push(one);
        else this.#count(one, -1);
      }
      this.#lanes.delete(nodeId);
      if (lane.waiting.length > 0) served.push([nodeId, lane]);
      const lastRangeId = batch.at(-1)?.step.rangeId;
      if (lastRangeId !== undefined)
        this.#open.set(nodeId, { lastRangeId, sentAtMs: source.nowMs });
      taken.push(...batch);
    }
    for (const entry of served) this.#lanes.set(...entry);
    return taken;
  }

  /** A range that the shard refuses is no longer queued, so a later round plans it again. */
  #send(source: ViewSource, taken: readonly Planned[]): void {
    if (taken.length === 0) return;
    const steps = taken.map(({ step }) => step);
    const commands: Promise<unknown>[] = [];
    while (steps.length > 0)
      commands.push(...this.#parts.start(source, steps.splice(0, TUNING.grantsMax)));
    this.#isSending = true;
    void Promise.all(commands).finally(() => {
      this.#isSending = false;
      for (const one of taken) this.#count(one, -1);
      this.advance();
    });
  }

  #count({ keyspaceId, step: { rangeId, toNodeId } }: Planned, by: 1 | -1): void {
    if (by > 0) this.rangeIds.add(rangeId);
    else this.rangeIds.delete(rangeId);
    const counts = this.counts.get(keyspaceId) ?? new Map<string, number>();
    const count = (counts.get(toNodeId) ?? 0) + by;
    if (count > 0) counts.set(toNodeId, count);
    else counts.delete(toNodeId);
    if (counts.size > 0) this.counts.set(keyspaceId, counts);
    else this.counts.delete(keyspaceId);
  }
}

/** How many ranges the node can be granted now. undefined: it is no longer as it was planned. */
function roomFor(source: ViewSource, nodeId: string, lane: Lane): number | undefined {
  const { root, shard } = source;
  const record = root.nodes.get(nodeId);
  const session = shard.sessions.get(nodeId);
  if (!record || !session || session.incarnation !== lane.incarnation) return undefined;
  if (nodeProfile(root, nodeId) !== lane.profile || healthOf(source, record, session) !== "up")
    return undefined;
  return Math.min(WINDOW_TUNING.batchMax, roomOf(shard, session));
}

function isCurrent({ root, shard }: ViewSource, planned: Planned, isSound: IsSound): boolean {
  const { descriptorRevision, keyspace, keyspaceId, step } = planned;
  if (root.keyspaces.get(keyspaceId) !== keyspace) return false;
  if (shard.keyspaces.get(keyspaceId)?.isClosed !== false) return false;
  // The target has fallen sick (law 39), or the last owner is back and comes first (law 35).
  if (planned.wasTargetSound && !isSound(step.toNodeId, keyspaceId)) return false;
  if (!planned.wasHolderSound && isSound(step.fromNodeId, keyspaceId)) return false;
  return shard.rangesById.get(step.rangeId)?.status.descriptorRevision === descriptorRevision;
}

type IsSound = (nodeId: string | undefined, keyspaceId: number) => boolean;

/** Tells whether a node renews and is not known to fail. It reads each node only once. */
function soundness(source: ViewSource): IsSound {
  const { readiness, root, shard } = source;
  const known = new Map<number, Map<string, boolean>>();
  const judge = (nodeId: string, keyspaceId: number): boolean => {
    const record = root.nodes.get(nodeId);
    const keyspace = shard.keyspaces.get(keyspaceId);
    if (record === undefined || keyspace === undefined) return false;
    const { blame, health, storeError } = nodeView(source, record);
    if (health !== "up" || blame !== undefined || storeError !== undefined) return false;
    const { state = "ready" } = readiness?.fitness(source, keyspace, nodeId, 0) ?? {};
    return state === "ready" || state === "unheard";
  };
  return (nodeId, keyspaceId) => {
    if (nodeId === undefined) return false;
    const nodes = known.get(keyspaceId) ?? new Map<string, boolean>();
    const isSound = nodes.get(nodeId) ?? judge(nodeId, keyspaceId);
    known.set(keyspaceId, nodes.set(nodeId, isSound));
    return isSound;
  };
}
