/**
 * The keyspaces that a shard's leader has to plan (law 45, decision 0089). A settled keyspace
 * rests, and costs nothing until something that settled.ts reads may have changed:
 *
 * - An event wakes its own keyspace, and so does work that is under way in it.
 * - Any other change of the root or the shard, or of the nodes that are up, wakes all of them.
 * - Changes of owner shift the nodes' totals, so the others are then examined again, in turns.
 * - A few are also examined from time to time without a cause, so that none can rest for ever.
 */

import { replicaCount } from "../../../machine/root/state.ts";
import type { ShardEvent } from "../../../machine/shard/events.ts";
import type { Keyspace } from "../../../machine/shard/state.ts";
import type { CopiesView } from "../copies.ts";
import { copiesView, tendedKeyspaces } from "../read-copies.ts";
import { type Sweep, turnOf } from "./sweep.ts";
import { upNodeIds } from "../../observe/health.ts";
import { TUNING } from "../../tuning.ts";
import { isUnchanged } from "../../observe/processes.ts";
import type { ClusterView } from "../cluster.ts";
import { automaticKeyspaces, clusterView, type ViewSource } from "../read-cluster.ts";
import { Settlement } from "./settled.ts";

export const AGENDA_TUNING = {
  /** The keyspaces that one round examines again, times the sessions. */
  pairsMax: (TUNING.pairsMax / 2) as number,
  /** So many resting keyspaces are examined so often without a cause. */
  auditCount: 32 as number,
  auditEveryMs: 5_000,
  /** An audit pictures every node, so a very large fleet gets fewer. */
  auditMsPerSession: 2.5,
  /** While only time and renewals pass, a larger fleet's health is read less often. */
  msPerSession: 1,
} as const;

/** The keyspaces that are not settled. The others appear only in the nodes' totals. */
export interface Picture {
  readonly cluster: ClusterView;
  readonly copies: CopiesView | undefined;
}

/** The policies still run on this, so that those which rest between searches keep their beat. */
const NOTHING: Picture = {
  cluster: { nodes: new Map(), keyspaces: [], movesUnderWay: 0, lostNodeCount: 0 },
  copies: undefined,
};

/** By node: its ranges in automatic keyspaces, its ranges with local data, and its copies. */
const MEASURES = ["automatic", "local", "copies"] as const;
type Counts<T> = Readonly<Record<(typeof MEASURES)[number], T>>;

/** Of a keyspace that callers place by hand. Its events concern no other. */
const UNPLANNED: Counts<undefined> = { automatic: undefined, local: undefined, copies: undefined };

/** The nodes that were up at one moment, with the stamp of `open` and that of the source. */
interface Seen {
  readonly stamp: number;
  readonly ownStamp: number | undefined;
  readonly atMs: number;
  readonly upIds: readonly string[];
}

export class Agenda {
  readonly sweep: Sweep = { evenCount: 0 };
  #awake = new Set<number>();
  /** By keyspace id. The one that was examined longest ago is first. */
  readonly #resting = new Map<number, Counts<ReadonlyMap<string, number> | undefined>>();
  /** The sums over `#resting`. */
  readonly #totals: Counts<Map<string, number>> = {
    automatic: new Map(),
    local: new Map(),
    copies: new Map(),
  };
  /** The keyspaces that have had events, or work under way, since the last round began. */
  #changedIds = new Set<number>();
  /** How many at the front of `#resting` are to be examined again. */
  #doubtedCount = 0;
  /** Where the searches in local data go on. */
  readonly #searches = { cursors: new Map(), copyCursors: new Map() };
  #auditAtMs = -Infinity;
  #seen: Seen | undefined;

  noteEvent({ keyspaceId }: ShardEvent): void {
    this.#changedIds.add(keyspaceId);
  }

  /** This server does not plan now. Its next round looks at everything. */
  forget(): undefined {
    this.#changedIds.clear();
    this.#seen = undefined;
  }

  /** `stamp` differs after any change that no event shows, renewals aside. */
  open(source: ViewSource, stamp: number, round: number): Picture {
    const { observations, root, shard } = source;
    const hasSuspects = observations.blame.cases.suspects.length > 0;
    if (this.#hasWideChange(source, stamp) || hasSuspects) this.#wakeAll(source);
    const busyIds = busyKeyspaceIds(source);
    this.#wakeChanged(source, busyIds);
    if (this.#awake.size === 0) return NOTHING;
    const awake = [...this.#awake]
      .toSorted((a, b) => a - b)
      .flatMap((keyspaceId) => shard.keyspaces.get(keyspaceId) ?? []);
    const automatic = automaticKeyspaces(root, shard, awake);
    const local = shard.moves.movers.size > 0 ? tendedKeyspaces(source, awake) : [];
    const planned = [...new Set([...automatic, ...local])];
    this.#awake = new Set(planned.map(({ terms }) => terms.keyspaceId));
    for (const { terms } of awake)
      if (!this.#awake.has(terms.keyspaceId)) this.#resting.set(terms.keyspaceId, UNPLANNED);
    if (planned.length === 0) return NOTHING;
    const whole = this.#withTotals({
      cluster: clusterView(source, automatic),
      copies: local.length > 0 ? copiesView({ ...source, ...this.#searches }, local) : undefined,
    });
    if (hasSuspects) return whole;
    const calm = planned.filter((one) => !busyIds.has(one.terms.keyspaceId));
    const examined = calm.filter((one) => !mayHaveStandIns(source, one));
    const turn = turnOf(examined, whole.cluster.nodes.size, round, TUNING.pairsMax);
    const settled = this.#settle(whole, turn);
    return this.#awake.size === 0 ? NOTHING : this.#withTotals(whole, settled);
  }

  #hasWideChange(source: ViewSource, stamp: number): boolean {
    const [before, { nowMs, shard }] = [this.#seen, source];
    const isQuiet = before?.stamp === stamp && isUnchanged(source, before.ownStamp);
    if (isQuiet && nowMs - before.atMs < AGENDA_TUNING.msPerSession * shard.sessions.size)
      return false;
    const upIds = upNodeIds(source);
    this.#seen = { stamp, ownStamp: source.stamp, atMs: nowMs, upIds };
    const areSame =
      before?.upIds.length === upIds.length && upIds.every((id, at) => id === before.upIds[at]);
    if (!areSame) this.sweep.evenCount = 0;
    return !areSame || before.stamp !== stamp;
  }

  #wakeAll({ shard }: ViewSource): void {
    this.#resting.clear();
    for (const measure of MEASURES) this.#totals[measure].clear();
    for (const keyspaceId of shard.keyspaces.keys()) this.#awake.add(keyspaceId);
  }

  #wakeChanged({ nowMs, shard }: ViewSource, busyIds: Set<number>): void {
    const changedIds = [...this.#changedIds, ...busyIds];
    // An ask that is called off changes the counts back, and leaves no event.
    this.#changedIds = new Set(busyIds);
    if (changedIds.some((id) => this.#resting.get(id) !== UNPLANNED)) this.#doubtedCount = Infinity;
    for (const keyspaceId of changedIds) this.#wake(keyspaceId);
    if (nowMs >= this.#auditAtMs) {
      const { auditEveryMs, auditMsPerSession } = AGENDA_TUNING;
      this.#auditAtMs = nowMs + Math.max(auditEveryMs, auditMsPerSession * shard.sessions.size);
      this.#doubtedCount = Math.max(this.#doubtedCount, AGENDA_TUNING.auditCount);
    }
    this.#doubtedCount = Math.min(this.#doubtedCount, this.#resting.size);
    let left = AGENDA_TUNING.pairsMax / Math.max(1, shard.sessions.size);
    for (const keyspaceId of this.#resting.keys()) {
      if (this.#doubtedCount === 0 || left-- <= 0) return;
      this.#doubtedCount--;
      this.#wake(keyspaceId);
    }
  }

  #wake(keyspaceId: number): void {
    this.#count(keyspaceId, -1);
    this.#resting.delete(keyspaceId);
    this.#awake.add(keyspaceId);
  }

  /** Puts those of the keyspaces to rest that are settled, and returns their names. */
  #settle({ cluster, copies }: Picture, keyspaces: readonly Keyspace[]): ReadonlySet<string> {
    const settlement = new Settlement(cluster, copies);
    const views = new Map(cluster.keyspaces.map((view) => [view.name, view]));
    const copied = new Map(copies?.keyspaces.map((one) => [one.view.name, one]));
    const settled = keyspaces.filter(({ terms: { name } }) => {
      const view = views.get(name) ?? copied.get(name)?.view;
      return view !== undefined && settlement.isSettled(view, copied.get(name));
    });
    for (const { keyspaceId, name } of settled.map(({ terms }) => terms)) {
      const { copyCounts, view } = copied.get(name) ?? {};
      const automatic = views.get(name)?.counts;
      this.#awake.delete(keyspaceId);
      this.#resting.set(keyspaceId, { automatic, local: view?.counts, copies: copyCounts });
      this.#count(keyspaceId, 1);
    }
    return new Set(settled.map(({ terms }) => terms.name));
  }

  #count(keyspaceId: number, sign: 1 | -1): void {
    for (const measure of MEASURES) {
      const totals = this.#totals[measure];
      for (const [nodeId, count] of this.#resting.get(keyspaceId)?.[measure] ?? []) {
        totals.set(nodeId, (totals.get(nodeId) ?? 0) + sign * count);
      }
    }
  }

  #withTotals({ cluster, copies }: Picture, settled: ReadonlySet<string> = new Set()): Picture {
    const without = (one: ClusterView, restingCounts: Map<string, number>): ClusterView => {
      const keyspaces = one.keyspaces.filter(({ name }) => !settled.has(name));
      return { ...one, keyspaces, restingCounts };
    };
    return {
      cluster: without(cluster, this.#totals.automatic),
      copies: copies && {
        ...copies,
        cluster: without(copies.cluster, this.#totals.local),
        keyspaces: copies.keyspaces.filter(({ view }) => !settled.has(view.name)),
        restingCounts: this.#totals.copies,
      },
    };
  }
}

/** The keyspaces with a hand-over, a move, a stalled write or a range that its owner fails. */
function busyKeyspaceIds({ logTimeMs, readiness, shard }: ViewSource): Set<number> {
  const ids = new Set(readiness?.failingKeyspaceIds());
  for (const { keyspaceId } of readiness?.asks.standing.values() ?? []) ids.add(keyspaceId);
  for (const { keyspaceId } of shard.moves.active.values()) ids.add(keyspaceId);
  for (const { sets } of shard.succeeding.values()) for (const id of sets.keys()) ids.add(id);
  for (const [rangeId, stalls] of shard.moves.stalls.entries()) {
    const slot = stalls.some(({ untilMs }) => untilMs > logTimeMs) && shard.rangesById.get(rangeId);
    if (slot) ids.add(slot.keyspaceId);
  }
  return ids;
}

/** No count shows a copy that an import intends for another node. Only a search finds it. */
function mayHaveStandIns({ root }: ViewSource, { importedBy, terms }: Keyspace): boolean {
  return importedBy !== undefined && replicaCount(root, terms.keyspaceId) > 1;
}
