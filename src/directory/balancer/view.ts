/**
 * The planner's picture, read from the root's registry and one shard's state. Making it costs as
 * much as there are nodes and keyspaces; ranges are read only when the planner asks for them. It is
 * valid until the next entry is applied.
 */

import { spansEqual, WHOLE_SPAN } from "../../common/base/span.ts";
import { type Bytes, EMPTY_BYTES } from "../../common/base/bytes.ts";
import { balancingOf, pausedUntilMs } from "../machine/root/balancing.ts";
import { keyspaceProfile, nodeProfile, type RootState } from "../machine/root/state.ts";
import type { NodeRecord } from "../machine/root/types.ts";
import {
  hasCopiesProtocol,
  isLost,
  minInSyncOf,
  steppedDownAtMs,
} from "../machine/shard/moves/in-sync.ts";
import { movesOwner } from "../machine/shard/moves/records.ts";
import { isClosed, isSuperseded } from "../machine/shard/ranges/ranges.ts";
import {
  BASE_DURATION_MS,
  BASE_KEYSPACE_ID,
  type Keyspace,
  type Session,
  type ShardState,
} from "../machine/shard/state.ts";
import { knownHolder, type RangeSlot } from "../machine/shard/types.ts";
import { untrustedNodeId } from "../machine/shard/grants/untrusted-marks.ts";
import type { Parking } from "./by-load/parking.ts";
import type { LoadPlan } from "./by-load/types.ts";
import type { Observations } from "./observations.ts";
import type { Readiness } from "./readiness/readiness.ts";
import type { Fitness } from "./readiness/types.ts";
import { isSound } from "./rules.ts";
import {
  type ClusterView,
  type KeyspaceView,
  type NodeView,
  type RangeView,
  TUNING,
} from "./types.ts";

/** Ranges that one plan looks through for unowned ones: a few milliseconds. */
const SCAN_LOOKS_MAX = 20_000;

export interface ViewSource {
  readonly root: RootState;
  readonly shard: ShardState;
  readonly observations: Observations;
  /** On the clock of the observations. */
  readonly nowMs: number;
  /** The shard's log time now, which is ahead of its last entry's. */
  readonly logTimeMs: number;
  /** By keyspace id: where the search for unowned ranges goes on. Reading `unowned` moves it. */
  readonly cursors: Map<number, Bytes>;
  /** The same for the searches for copies, by their name and the keyspace id. */
  readonly copyCursors?: Map<string, Bytes>;
  /** What this server knows about the keyspaces that are balanced by load. */
  readonly advisor?: {
    readonly parking: Parking;
    plan(
      source: ViewSource,
      cluster: ClusterView,
      keyspace: Keyspace,
      view: KeyspaceView,
    ): LoadPlan;
  };
  /** Only the shard's leader has it. */
  readonly readiness?: Readiness | undefined;
  /** For a dry run: plan as if the balancer were not paused, advise-only or paced. */
  readonly ignoresHolds?: boolean;
}

export function clusterView(
  source: ViewSource,
  shown: readonly Keyspace[] = automaticKeyspaces(source.root, source.shard),
): ClusterView {
  const { observations, root, shard } = source;
  const flapping = observations.flappingNodeIds();
  const nodes = new Map<string, NodeView>();
  const worked = new Set<string>();
  let lostNodeCount = 0;
  for (const record of rotated(root.nodes.toValues(), shard.group)) {
    const node = nodeView(source, record, flapping.has(record.nodeId));
    nodes.set(node.nodeId, node);
    const isWorker = record.addresses.length === 0 && node.health !== "down";
    if (isWorker) for (const name of node.keyspaces) worked.add(name);
    const isLost = node.health === "silent" || observations.wasJustLost(node.nodeId);
    if (isLost && !node.isDraining) lostNodeCount++;
  }
  const tallies = new Map<number, Tally>();
  const keyspaces = shown.map((keyspace) => {
    const tally = { counts: new Map(), incoming: new Map() };
    tallies.set(keyspace.terms.keyspaceId, tally);
    return Object.assign(keyspaceView(source, keyspace, tally), {
      hasWorkers: worked.has(keyspace.terms.name),
    });
  });
  return { nodes, keyspaces, lostNodeCount, ...countRanges(source, tallies) };
}

/**
 * Among equal nodes the first wins, and a shard counts only its own ranges. So each shard starts at
 * another node; steps of the golden ratio keep any number of starts well apart.
 */
function rotated<T>(nodes: readonly T[], group: number): readonly T[] {
  const start = Math.floor((((group - 1) * 0.618) % 1) * nodes.length);
  return [...nodes.slice(start), ...nodes.slice(0, start)];
}

export function automaticKeyspaces(root: RootState, shard: ShardState): Keyspace[] {
  return shard.keyspaces.toValues().filter(({ isClosed: isDeleting, terms }) => {
    const profile = keyspaceProfile(root, terms.keyspaceId);
    return profile.policy.placement === "auto" && !profile.isDeleting && !isDeleting;
  });
}

/** The ranges of one keyspace by node: those that it will have, and those on their way to it. */
type Tally = Readonly<Record<"counts" | "incoming", Map<string, number>>>;

/**
 * Fills in the tallies of these keyspaces, and answers how many of their ranges are on the move.
 */
function countRanges(
  { readiness, shard }: ViewSource,
  tallies: ReadonlyMap<number, Tally>,
): Pick<ClusterView, "movesUnderWay" | "askCounts"> {
  for (const { held, nodeId } of shard.sessions.values()) {
    for (const [id, slots] of held.entries()) add(tallies.get(id)?.counts, nodeId, slots.size);
  }
  let movesUnderWay = 0;
  const handOver = ({ keyspaceId, status }: RangeSlot, toId: string): boolean => {
    const tally = tallies.get(keyspaceId);
    if (status.owner === undefined || tally === undefined) return false;
    add(tally.counts, status.owner.nodeId, -1);
    add(tally.counts, toId, 1);
    add(tally.incoming, toId, 1);
    movesUnderWay++;
    return true;
  };
  for (const [toId, slots] of shard.succeeding) for (const slot of slots) handOver(slot, toId);
  const askCounts = new Map<string, number>();
  for (const { epoch, ownerId, rangeId, to } of readiness?.asks.standing.values() ?? []) {
    const slot = shard.rangesById.get(rangeId);
    const isOpen = slot?.status.epoch === epoch && slot.status.successor === undefined;
    if (isOpen && to !== undefined && handOver(slot, to.nodeId)) add(askCounts, ownerId, 1);
  }
  for (const move of shard.moves.active.values()) {
    const isCopying = move.step !== "handOver" && move.step !== "cutover";
    if (isCopying && movesOwner(move))
      add(tallies.get(move.keyspaceId)?.incoming, move.toNodeId, 1);
  }
  return { movesUnderWay, askCounts };
}

function add(counts: Map<string, number> | undefined, nodeId: string, count: number): void {
  counts?.set(nodeId, (counts.get(nodeId) ?? 0) + count);
}

/** The nodes that have had a mover, and cannot keep copies now. */
export function awayNodeIds(source: ViewSource): string[] {
  return [...source.shard.moves.movers.keys()].filter((nodeId) => {
    const record = source.root.nodes.get(nodeId);
    return record !== undefined && !isSound(nodeView(source, record, false));
  });
}

function nodeView(source: ViewSource, record: NodeRecord, isFlapping: boolean): NodeView {
  const { nodeId, incarnation, dataUuid, capacity, labels } = record;
  const { isDrained, isLeaving, keyspaces } = nodeProfile(source.root, nodeId);
  // Every round does this for every node, and spreading several objects would take much longer.
  const down: NodeView = {
    nodeId,
    incarnation,
    dataUuid,
    capacity,
    labels,
    keyspaces,
    isFlapping,
    isDraining: isDrained || isLeaving,
    isDrained,
    awayMs: source.observations.awayMs(nodeId, source.nowMs),
    health: "down",
    upMs: 0,
  };
  const session = source.shard.sessions.get(nodeId);
  // A later process may have registered and died before it replaced the one that has the session.
  const isOurs = session?.incarnation === incarnation || session?.identity?.dataUuid === dataUuid;
  if (session === undefined || !isOurs) return down;
  const upMs = source.observations.ageMs(session.openedRevision, source.nowMs);
  const health = isSilent(source, session) ? "silent" : "up";
  const process = { incarnation: session.incarnation, isLeaving, health, upMs } as const;
  return Object.assign(down, process, moverView(source, session));
}

function moverView({ logTimeMs, shard }: ViewSource, session: Session): Partial<NodeView> {
  const mover = shard.moves.movers.get(session.nodeId);
  if (mover?.incarnation !== session.incarnation) return { hasMover: false };
  const steppedDownMs = logTimeMs - (steppedDownAtMs(shard, session.nodeId) ?? -Infinity);
  return {
    hasMover: true,
    enforcesMinInSync: hasCopiesProtocol(shard, session.nodeId),
    storeError: mover.storeError,
    unreachableIds: mover.unreachable,
    hasSteppedDown: steppedDownMs < TUNING.stepDownMs,
  };
}

/**
 * A session outlasts short leases, and every grant prolongs it. So an open session is no sign of
 * life: a dead node would be granted its own lapsed ranges again and again.
 */
function isSilent({ logTimeMs, shard }: ViewSource, session: Session): boolean {
  if (isClosed(shard, session) || isSuperseded(shard, session)) return true;
  // A renewal drops the changes that the node has seen. A range that it released without a
  // successor counts too, because that is what a node does just before it exits.
  const hasUnseenLoss = session.changes.some(
    (one) =>
      one.kind === "expired" || (one.kind === "released" && one.range.successor === undefined),
  );
  if (hasUnseenLoss) return true;
  let intervalMs = Infinity;
  for (const [keyspaceId, slots] of session.held.entries()) {
    const terms = slots.size > 0 ? shard.keyspaces.get(keyspaceId)?.terms : undefined;
    intervalMs = Math.min(intervalMs, terms?.renewIntervalMs ?? Infinity);
  }
  if (intervalMs === Infinity) intervalMs = BASE_DURATION_MS / 3;
  const base = session.standings.get(BASE_KEYSPACE_ID);
  // Without it the last renewal is over ten seconds old, which is fine for long leases alone.
  if (base === undefined) return 2 * intervalMs <= BASE_DURATION_MS || !isExtended(session);
  const renewedAtMs = base.deadlineMs - BASE_DURATION_MS;
  // A shard split raises the floor of every session.
  const splitAt = (shard.handedOn.at(-1) ?? shard.origin)?.revision;
  const hasMissedChanges =
    session.changesFloor !== splitAt &&
    base.extensions.every(({ asOf }) => asOf < session.changesFloor);
  return hasMissedChanges || logTimeMs - renewedAtMs > 2 * intervalMs;
}

function isExtended({ standings }: Session): boolean {
  return standings.toValues().some(({ extensions }) => extensions.length > 0);
}

function keyspaceView(
  source: ViewSource,
  keyspace: Keyspace,
  { counts, incoming }: Tally,
): KeyspaceView {
  const { keyspaceId, name, dataKind } = keyspace.terms;
  const { adviseOnly, balanceBy } = balancingOf(source.root, keyspaceId);
  const own = adviseOnly ? "adviseOnly" : undefined;
  const heldBy = pausedUntilMs(source.root) === undefined ? own : "pause";
  return {
    name,
    partInShard: spansEqual(keyspace.ranges.span, WHOLE_SPAN) ? undefined : source.shard.group,
    isByLoad: balanceBy === "load",
    heldBy: source.ignoresHolds === true ? undefined : heldBy,
    policy: keyspaceProfile(source.root, keyspaceId).policy,
    hasLocalData: dataKind === "local",
    minInSync: minInSyncOf(source.shard, keyspaceId),
    counts,
    unownedCount: keyspace.unownedCount,
    unowned: unownedRanges(source, keyspace),
    ...readinessView(source, keyspace, incoming),
    *rangesOf(nodeId) {
      const held = source.shard.sessions.get(nodeId)?.held.get(keyspaceId);
      for (const slot of held?.values() ?? []) yield rangeView(source, keyspace, slot);
    },
  };
}

function readinessView(
  source: ViewSource,
  keyspace: Keyspace,
  incoming: Tally["incoming"],
): Pick<KeyspaceView, "fitnessOf" | "unreadyOf"> {
  const { readiness, root, shard } = source;
  const { keyspaceId } = keyspace.terms;
  if (!readiness || keyspaceProfile(root, keyspaceId).policy.placement !== "auto") return {};
  const known = new Map<string, Fitness>();
  return {
    fitnessOf(nodeId) {
      const fitness =
        known.get(nodeId) ?? readiness.fitness(source, keyspace, nodeId, incoming.get(nodeId) ?? 0);
      known.set(nodeId, fitness);
      const isUnpaced = source.ignoresHolds === true && fitness.state === "ready";
      return isUnpaced ? { ...fitness, room: Infinity } : fitness;
    },
    *unreadyOf(nodeId) {
      const condition = readiness.processes.get(nodeId)?.conditions.get(keyspaceId);
      for (const rangeId of condition?.failing.keys() ?? []) {
        const slot = shard.rangesById.get(rangeId);
        if (slot !== undefined) yield rangeView(source, keyspace, slot);
      }
    },
  };
}

function* unownedRanges(source: ViewSource, keyspace: Keyspace): Generator<RangeView> {
  const { cursors } = source;
  const { keyspaceId } = keyspace.terms;
  let looks = 0;
  for (const slot of keyspace.ranges.valuesFrom(cursors.get(keyspaceId) ?? EMPTY_BYTES)) {
    const isLast = looks++ === SCAN_LOOKS_MAX;
    if (!isLast && slot.status.owner !== undefined) continue;
    cursors.set(keyspaceId, slot.record.startKey);
    if (isLast) return;
    yield rangeView(source, keyspace, slot);
  }
  cursors.delete(keyspaceId);
}

export function rangeView(source: ViewSource, keyspace: Keyspace, slot: RangeSlot): RangeView {
  const { nowMs, observations, shard } = source;
  const { record } = slot;
  const { rangeId, epoch, acceptedEpoch, descriptorRevision, intendedNodeId, owner } = record;
  const namedId = intendedNodeId ?? record.replicas.find(({ inSync }) => inSync)?.nodeId;
  const named = namedId === undefined ? undefined : { nodeId: namedId };
  const holder = knownHolder(slot.holder) ?? named;
  const hasData = acceptedEpoch > 0 || slot.holder !== undefined || named !== undefined;
  return {
    rangeId,
    epoch,
    descriptorRevision,
    ownerId: owner?.nodeId,
    successorId: record.successor?.nodeId,
    isAccepted: acceptedEpoch === epoch,
    ageMs: observations.ageMs(descriptorRevision, nowMs),
    holder,
    isPinned: keyspace.terms.dataKind === "local" && hasData,
    untrustedNodeId: untrustedNodeId(shard, record),
    lostIds: shard.moves.lost
      .get(rangeId)
      ?.flatMap(({ nodeId }) => (isLost(shard, record, nodeId) ? [nodeId] : [])),
    inSyncIds:
      record.replicas.length === 0
        ? undefined
        : record.replicas.flatMap(({ inSync, nodeId }) => (inSync ? [nodeId] : [])),
    ...source.readiness?.ofRange(record, nowMs),
  };
}
