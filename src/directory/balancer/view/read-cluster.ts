/**
 * The planner's picture, read from the root's registry and one shard's state. Making it costs as
 * much as there are nodes and keyspaces; ranges are read only when the planner asks for them. It is
 * valid until the next entry is applied.
 */

import { thinOut } from "../../../common/base/collections/thin-out.ts";
import { spansEqual, WHOLE_SPAN } from "../../../common/base/span.ts";
import { type Bytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { compareStrings } from "../../../common/base/collections/ordered-map.ts";
import { balancingOf, pausedUntilMs } from "../../machine/root/balancing.ts";
import { keyspaceProfile, replicaCount, type RootState } from "../../machine/root/state.ts";
import type { NodeRecord } from "../../machine/root/types.ts";
import { isLost, minInSyncOf } from "../../machine/shard/moves/in-sync.ts";
import { movesOwner } from "../../machine/shard/moves/records.ts";
import type { Keyspace, ShardState } from "../../machine/shard/state.ts";
import { knownHolder, type RangeSlot } from "../../machine/shard/types.ts";
import { untrustedNodeId } from "../../machine/shard/grants/untrusted-marks.ts";
import { PresentNodes, presentRecords, registryOf } from "./agenda/present-nodes.ts";
import { planIsolation } from "./isolation.ts";
import { crashesText, type Suspects } from "../observe/blame/suspects.ts";
import type { Finding, LoadPlan } from "./load/picture.ts";
import { nodeView } from "./read-node.ts";
import type { Observations } from "../observe/observations.ts";
import type { Moment } from "../observe/processes.ts";
import type { Readiness } from "../observe/readiness/readiness.ts";
import { FIT } from "./rules/ready-nodes.ts";
import { isStopPaced } from "./rules/stops.ts";
import { gathers, TurnRules } from "./rules/restarts.ts";
import type { Fitness } from "../observe/readiness/fitness.ts";
import type { ClusterView, KeyspaceView, NodeView, Quiet, RangeView } from "./cluster.ts";
import { isWithheld } from "./rules/unowned.ts";

/** Ranges that one plan looks through for unowned ones: a few milliseconds. */
const SCAN_LOOKS_MAX = 20_000;

/** The grants that are planned and not in the log yet. A plan counts them as made. */
export interface GrantQueue {
  readonly rangeIds: ReadonlySet<string>;
  /** By keyspace id, and then by node id. */
  readonly counts: ReadonlyMap<number, ReadonlyMap<string, number>>;
}

export interface ViewSource extends Moment {
  readonly observations: Observations;
  /** By keyspace id: where the search for unowned ranges goes on. Reading `unowned` moves it. */
  readonly cursors: Map<number, Bytes>;
  /** The same for the searches for copies, by their name and the keyspace id. */
  readonly copyCursors?: Map<string, Bytes>;
  /** What this server knows about the keyspaces that are balanced by load. */
  readonly advisor?: {
    plan(
      source: ViewSource,
      cluster: ClusterView,
      keyspace: Keyspace,
      view: KeyspaceView,
    ): LoadPlan;
    findingsOf(source: ViewSource, keyspace: Keyspace): readonly Finding[];
    quietOf(source: ViewSource, keyspace: Keyspace): Quiet | undefined;
    isUnmeasured(view: KeyspaceView, nodes: ClusterView["nodes"]): boolean;
  };
  /** Only the shard's leader has it. */
  readonly readiness?: Readiness | undefined;
  /** For a dry run: plan as if the balancer were not paused, advise-only or paced. */
  readonly ignoresHolds?: boolean;
  /** For a plan. Without it, no grant waits for other nodes. */
  readonly queue?: GrantQueue;
  /** For a plan: list only the nodes that agenda/present-nodes.ts chooses. */
  readonly skipsAbsent?: boolean;
}

export function clusterView(
  source: ViewSource,
  shown: readonly Keyspace[] = automaticKeyspaces(source.root, source.shard),
): ClusterView {
  const { observations, root, shard } = source;
  const { meanCapacity, records } = registryOf(root);
  const hasLocalData = shown.some(({ terms }) => terms.dataKind === "local");
  const listed = source.skipsAbsent ? presentRecords(source, hasLocalData) : records;
  const nodes = source.skipsAbsent ? new PresentNodes(source) : new Map<string, NodeView>();
  const worked = new Set<string>();
  let lostNodeCount = 0;
  for (const record of rotated(listed, records, shard.group)) {
    const node = nodeView(source, record);
    nodes.set(node.nodeId, node);
    const isWorker = record.addresses.length === 0 && node.health !== "down";
    if (isWorker) for (const name of node.keyspaces) worked.add(name);
    const isLost = node.health === "silent" || observations.wasJustLost(node.nodeId);
    if (isLost && !node.isDraining) lostNodeCount++;
  }
  const tallies = new Map<number, Tally>();
  const isolatingIds = new Set<string>();
  const keyspaces = shown.map((keyspace) => {
    const tally = { counts: new Map(), incoming: new Map(), nodes, isolatingIds };
    tallies.set(keyspace.terms.keyspaceId, tally);
    const view = keyspaceView(source, keyspace, tally);
    const readiness = source.ignoresHolds || view.hasLocalData ? undefined : source.readiness;
    const whole = Object.assign(view, {
      turns: readiness && new TurnRules(source, readiness, view, nodes),
      hasWorkers: worked.has(keyspace.terms.name),
    });
    // The load planner would wait for reports for ever, and give a new node nothing.
    const isUnmeasured = view.isByLoad === true && source.advisor?.isUnmeasured(whole, nodes);
    if (isUnmeasured === true) return Object.assign(whole, { isByLoad: false });
    const quiet = view.isByLoad === true ? source.advisor?.quietOf(source, keyspace) : undefined;
    return quiet ? Object.assign(whole, { quiet }) : whole;
  });
  const { cases, releaseVictimIds } = observations.blame;
  const moves = countRanges(source, tallies);
  const cluster = { nodes, keyspaces, meanCapacity, lostNodeCount, releaseVictimIds, ...moves };
  const { suspects } = cases;
  return suspects.length === 0 ? cluster : withSuspects(cluster, suspects, isolatingIds);
}

/** The choice of hosts depends on the nodes' fitness, and then becomes a part of it. */
function withSuspects(
  plain: ClusterView,
  all: readonly Suspects[],
  isolatingIds: Set<string>,
): ClusterView {
  const isolation = planIsolation(plain, all);
  for (const nodeId of isolation.nodeIds) isolatingIds.add(nodeId);
  const cluster = { ...plain, isolation };
  for (const keyspace of cluster.keyspaces) {
    const withheld = all.filter((suspects) => isWithheld(cluster, keyspace, suspects));
    const counts = withheld.map(({ unowned }) => unowned.get(keyspace.name) ?? 0);
    Object.assign(keyspace, { withheldCount: counts.reduce((a, b) => a + b, 0) });
  }
  return cluster;
}

/**
 * Among equal nodes the first wins, and a shard counts only its own ranges. So each shard starts at
 * another node; steps of the golden ratio keep any number of starts well apart.
 */
function rotated(
  nodes: readonly NodeRecord[],
  all: readonly NodeRecord[],
  group: number,
): readonly NodeRecord[] {
  const firstId = all[Math.floor((((group - 1) * 0.618) % 1) * all.length)]?.nodeId ?? "";
  const start = nodes.findIndex(({ nodeId }) => compareStrings(nodeId, firstId) >= 0);
  return start <= 0 ? nodes : [...nodes.slice(start), ...nodes.slice(0, start)];
}

export function automaticKeyspaces(
  root: RootState,
  shard: ShardState,
  among: readonly Keyspace[] = shard.keyspaces.toValues(),
): Keyspace[] {
  return among.filter(({ isClosed: isDeleting, terms }) => {
    const profile = keyspaceProfile(root, terms.keyspaceId);
    return profile.policy.placement === "auto" && !profile.isDeleting && !isDeleting;
  });
}

/** What the picture of one keyspace shares with that of the cluster, which fills it in later. */
interface Tally {
  /** By node: the ranges that it will have, and those on their way to it. */
  readonly counts: Map<string, number>;
  readonly incoming: Map<string, number>;
  readonly nodes: ClusterView["nodes"];
  readonly isolatingIds: ReadonlySet<string>;
}

/**
 * Fills in the tallies of these keyspaces, and answers how many of their ranges are on the move.
 */
function countRanges(
  { queue, readiness, shard }: ViewSource,
  tallies: ReadonlyMap<number, Tally>,
): Pick<ClusterView, "movesUnderWay" | "askCounts"> {
  for (const { held, nodeId } of shard.sessions.values()) {
    for (const id of held.size < tallies.size ? held.keys() : tallies.keys()) {
      const slots = held.get(id);
      if (slots !== undefined) tallies.get(id)?.counts.set(nodeId, slots.size);
    }
  }
  for (const [id, queued] of queue?.counts ?? [])
    for (const [nodeId, count] of queued) add(tallies.get(id)?.counts, nodeId, count);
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

function keyspaceView(source: ViewSource, keyspace: Keyspace, tally: Tally): KeyspaceView {
  const { keyspaceId, name, dataKind } = keyspace.terms;
  const { adviseOnly, balanceBy } = balancingOf(source.root, keyspaceId);
  const own = adviseOnly ? "adviseOnly" : undefined;
  const heldBy = pausedUntilMs(source.root) === undefined ? own : "pause";
  const { homes, outages } = source.observations;
  const queued = source.queue?.counts.get(keyspaceId)?.values() ?? [];
  return {
    name,
    partInShard: spansEqual(keyspace.ranges.span, WHOLE_SPAN) ? undefined : source.shard.group,
    isByLoad: balanceBy === "load",
    heldBy: source.ignoresHolds === true ? undefined : heldBy,
    policy: keyspaceProfile(source.root, keyspaceId).policy,
    hasLocalData: dataKind === "local",
    hasState: source.root.keyspaces.get(keyspaceId)?.hasState,
    isReplicated: replicaCount(source.root, keyspaceId) > 1,
    minInSync: minInSyncOf(source.shard, keyspaceId),
    counts: tally.counts,
    unownedCount: keyspace.unownedCount,
    queuedCount: [...queued].reduce((a, b) => a + b, 0),
    gatheringMs: Math.max(
      outages.gatheringMs(keyspaceId, source.nowMs),
      source.observations.returns.awaitedMs(source),
    ),
    homeIds: [...(homes.in(keyspaceId)?.keys() ?? [])],
    displacedFrom: (nodeId) =>
      rangesNamed(source, keyspace, homes.in(keyspaceId)?.get(nodeId) ?? []),
    unowned: unownedRanges(source, keyspace),
    ...readinessView(source, keyspace, tally),
    *rangesOf(nodeId) {
      const held = source.shard.sessions.get(nodeId)?.held.get(keyspaceId);
      for (const slot of held?.values() ?? []) yield rangeView(source, keyspace, slot);
    },
  };
}

/** Only the leader has the nodes' reports, but every server knows of their crashes. */
function readinessView(
  source: ViewSource,
  keyspace: Keyspace,
  { counts, incoming, isolatingIds, nodes }: Tally,
): Pick<KeyspaceView, "fitnessOf" | "isStopPaced" | "unreadyOf"> {
  const { readiness, root } = source;
  const { terms } = keyspace;
  const { dataKind, keyspaceId } = terms;
  if (keyspaceProfile(root, keyspaceId).policy.placement !== "auto") return {};
  const judge = (nodeId: string): Fitness => {
    const reported = readiness?.fitness(source, keyspace, nodeId, incoming.get(nodeId) ?? 0) ?? FIT;
    const blame = nodes.get(nodeId)?.blame;
    if (blame === undefined || reported.state === "sick") return reported;
    const room =
      blame.state === "sick" ? 0 : Math.min(reported.room, 1 - (counts.get(nodeId) ?? 0));
    return { ...reported, state: blame.state, room, why: crashesText(blame) };
  };
  const known = new Map<string, Fitness>();
  return {
    fitnessOf(nodeId) {
      const fitness = known.get(nodeId) ?? judge(nodeId);
      known.set(nodeId, fitness);
      if (isolatingIds.has(nodeId) && dataKind !== "local")
        return { ...fitness, state: "isolating", room: 0 };
      const isUnpaced = source.ignoresHolds === true || gathers(readiness, nodeId);
      return isUnpaced && fitness.state === "ready" ? { ...fitness, room: Infinity } : fitness;
    },
    isStopPaced: (owner, to) =>
      readiness !== undefined && isStopPaced(source, readiness, { terms, owner, to }),
    unreadyOf(nodeId) {
      const condition = readiness?.processes.get(nodeId)?.conditions.get(keyspaceId);
      return condition?.failing.size ? rangesNamed(source, keyspace, condition.failing.keys()) : [];
    },
  };
}

function* rangesNamed(
  source: ViewSource,
  keyspace: Keyspace,
  rangeIds: Iterable<string>,
): Generator<RangeView> {
  for (const rangeId of rangeIds) {
    const slot = source.shard.rangesById.get(rangeId);
    if (slot !== undefined) yield rangeView(source, keyspace, slot);
  }
}

function* unownedRanges(source: ViewSource, keyspace: Keyspace): Generator<RangeView> {
  const { cursors, queue } = source;
  const { keyspaceId } = keyspace.terms;
  let looks = 0;
  for (const slot of keyspace.ranges.valuesFrom(cursors.get(keyspaceId) ?? EMPTY_BYTES)) {
    const isLast = looks++ === SCAN_LOOKS_MAX;
    if (!isLast && slot.status.owner !== undefined) continue;
    if (!isLast && queue?.counts.has(keyspaceId) && queue.rangeIds.has(slot.record.rangeId))
      continue;
    if (!cursors.has(keyspaceId)) thinOut(cursors, (id) => !source.shard.keyspaces.has(id));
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
  const heldMs = owner === undefined ? observations.heldNodes.heldMs(holder?.nodeId) : 0;
  return {
    rangeId,
    epoch,
    descriptorRevision,
    ownerId: owner?.nodeId,
    successorId: record.successor?.nodeId,
    isAccepted: acceptedEpoch === epoch,
    ageMs: observations.ageMs(descriptorRevision, nowMs) + heldMs,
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
    homeIds: observations.homes.of(rangeId),
    suspects: observations.blame.cases.of(rangeId),
    ...source.readiness?.ofRange(source, record),
  };
}
