/**
 * The load planner's memory on one shard: where each keyspace's search goes on, and which splits
 * are unfinished. It learns of changes from the shard's events, and never reads a whole map.
 */

import { type Bytes, bytesEqual, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import { balancingOf } from "../../../machine/root/balancing.ts";
import { keyspaceProfile } from "../../../machine/root/state.ts";
import type { ShardEvent } from "../../../machine/shard/events.ts";
import type { Keyspace } from "../../../machine/shard/state.ts";
import type { LoadWindows } from "../../observe/load/windows.ts";
import { serves } from "../../view/rules/eligibility.ts";
import type { Step } from "../../step.ts";
import type { ClusterView, KeyspaceView } from "../../view/cluster.ts";
import type { ViewSource } from "../../view/read-cluster.ts";
import { planByLoad } from "./search.ts";
import { PictureReader } from "../../view/read-load.ts";
import { LOAD_TUNING, type LoadPlan, type Progress } from "../../view/load.ts";

const SPLIT_WITHIN_MS = 30_000;
/** An idle node reports every 25 s. */
const REPORT_WITHIN_MS = 30_000;
const CHANGES_READ_MAX = 20_000;

interface Turn {
  readonly atMs: number;
  readonly cursor: Bytes;
  readonly progress: Progress;
}

export class LoadAdvisor {
  readonly #loads: () => LoadWindows;
  readonly #turns = new WeakMap<Keyspace, Turn>();
  /** A command splits at one key, so the other keys of a split wait here for the owner's answer. */
  #splits: { keyspace: string; keys: readonly Bytes[]; untilMs: number }[] = [];

  constructor(loads: () => LoadWindows) {
    this.#loads = loads;
  }

  /** Reads only the start of a huge event. The nodes' next reports make up for the remainder. */
  noteEvent({ root }: ViewSource, { cause, changes, keyspaceId }: ShardEvent): void {
    if (balancingOf(root, keyspaceId).balanceBy !== "load" || cause === "accepted") return;
    if (keyspaceProfile(root, keyspaceId).policy.placement !== "auto") return;
    const loads = this.#loads();
    if (cause === "split" || cause === "merged") {
      const records = [...changes].flatMap(({ after, before }) => after ?? before ?? []);
      const rangeIds = records.map(({ rangeId }) => rangeId);
      return loads.noteReshape(keyspaceId, rangeIds, records[0]?.owner?.nodeId ?? "");
    }
    let looks = 0;
    for (const { after } of changes) {
      if (looks++ === CHANGES_READ_MAX) return;
      if (after?.owner) loads.noteOwner(keyspaceId, after.rangeId, after.owner.nodeId);
    }
  }

  noteSplit(keyspace: string, keys: readonly Bytes[], nowMs: number): void {
    this.#splits.push({ keyspace, keys, untilMs: nowMs + SPLIT_WITHIN_MS });
  }

  /** Each range that still contains pending keys is split at the middle one. */
  nextSplits({ ranges, terms }: Keyspace): Step[] {
    const byRange = new Map<string, Bytes[]>();
    for (const key of this.#splits.flatMap((one) =>
      one.keyspace === terms.name ? one.keys : [],
    )) {
      const record = ranges.containing(key)?.record;
      if (!record?.owner || record.owner.wish || bytesEqual(record.startKey, key)) continue;
      byRange.set(record.rangeId, [...(byRange.get(record.rangeId) ?? []), key]);
    }
    return [...byRange].map(([rangeId, keys]) => {
      return { kind: "split", reason: "rest", rangeId, keys: keys.slice(keys.length >> 1) };
    });
  }

  /**
   * Whether none of the keyspace's nodes reports load, although one has had the time to. Workers
   * and nodes on `Heartbeat` never do.
   */
  isUnmeasured(view: KeyspaceView, nodes: ClusterView["nodes"]): boolean {
    const loads = this.#loads();
    if (loads.ageMs() < REPORT_WITHIN_MS) return false;
    let isOverdue = false;
    for (const node of nodes.values()) {
      if (!serves(node, view)) continue;
      if (loads.ofNode(node.nodeId) !== undefined) return false;
      isOverdue ||= node.health === "up" && node.upMs >= REPORT_WITHIN_MS;
    }
    return isOverdue;
  }

  plannedAtMs(keyspace: Keyspace): number | undefined {
    return this.#turns.get(keyspace)?.atMs;
  }

  /** Makes the keyspace's next plan, which goes on where the last one has stopped. */
  advance(
    source: ViewSource,
    cluster: ClusterView,
    keyspace: Keyspace,
    view: KeyspaceView,
  ): { readonly steps: readonly Step[]; readonly effort: number } {
    const [loads, last] = [this.#loads(), this.#turns.get(keyspace)];
    this.#splits = this.#splits.filter(({ untilMs }) => source.nowMs < untilMs);
    const reader = new PictureReader(source, loads, keyspace, view);
    reader.cursor = last?.cursor ?? EMPTY_BYTES;
    const { progress, steps } = planByLoad({
      ...reader.picture(cluster),
      progress: last?.progress,
    });
    this.#turns.set(keyspace, { atMs: source.nowMs, cursor: reader.cursor, progress });
    for (const step of steps) if ("toNodeId" in step) loads.keep(step.rangeId);
    return { steps, effort: reader.effort.spent + cluster.nodes.size * LOAD_TUNING.effortPerRead };
  }

  /** The dry run changes nothing, and always starts with the busiest nodes. */
  plan(source: ViewSource, cluster: ClusterView, keyspace: Keyspace, view: KeyspaceView): LoadPlan {
    const [{ keyspaceId }, last] = [keyspace.terms, this.#turns.get(keyspace)];
    const reader = new PictureReader(source, this.#loads(), keyspace, view);
    reader.cursor = last?.cursor ?? EMPTY_BYTES;
    const progress = last && { ...last.progress, searchedIds: new Set<string>() };
    const plan = planByLoad({ ...reader.picture(cluster), progress });
    const { suspects } = source.observations.blame.cases;
    const parkedIds = suspects.flatMap(({ isParked, rangeIds }) => (isParked ? rangeIds : []));
    const parked = parkedIds.flatMap((rangeId) => {
      const record = source.shard.rangesById.get(rangeId)?.record;
      const isParked = record?.keyspaceId === keyspaceId && record.owner === undefined;
      return isParked ? [{ kind: "parked", rangeId } as const] : [];
    });
    return { ...plan, findings: [...parked, ...plan.findings] };
  }
}
