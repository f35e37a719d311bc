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
import { LOAD_WINDOW_MS } from "../../observe/load/loads.ts";
import { NodeLoads } from "../../view/load/node-loads.ts";
import { serves, some } from "../../view/rules/eligibility.ts";
import type { Step } from "../../step.ts";
import type { ClusterView, KeyspaceView, Quiet } from "../../view/cluster.ts";
import type { ViewSource } from "../../view/read-cluster.ts";
import { planByLoad } from "./search.ts";
import { PictureReader } from "../../view/load/read-picture.ts";
import {
  type Finding,
  LOAD_TUNING,
  type LoadPlan,
  type Progress,
} from "../../view/load/picture.ts";

const SPLIT_WITHIN_MS = 30_000;
/** An idle node reports every 25 s. */
const REPORT_WITHIN_MS = 30_000;
const CHANGES_READ_MAX = 20_000;
/** A finding outlasts the plans that do not reach its range. */
const FINDING_MS = LOAD_WINDOW_MS;
const FINDINGS_MAX = 100;

interface Turn {
  readonly atMs: number;
  readonly cursor: Bytes;
  readonly progress: Progress;
  /** By range id and kind: the latest finding. */
  readonly found: ReadonlyMap<string, { readonly finding: Finding; readonly atMs: number }>;
}

interface Planning {
  readonly source: ViewSource;
  readonly cluster: ClusterView;
  readonly loads: NodeLoads;
}

export class LoadAdvisor {
  readonly #loads: () => LoadWindows;
  readonly #turns = new WeakMap<Keyspace, Turn>();
  /** A command splits at one key, so the other keys of a split wait here for the owner's answer. */
  #splits: { keyspace: string; keys: readonly Bytes[]; untilMs: number }[] = [];
  #usedAtMs = -Infinity;

  constructor(loads: () => LoadWindows) {
    this.#loads = loads;
  }

  /** Reads only the start of a huge event. The nodes' next reports make up for the remainder. */
  noteEvent({ nowMs, root }: ViewSource, { cause, changes, keyspaceId }: ShardEvent): void {
    const isByLoad =
      balancingOf(root, keyspaceId).balanceBy === "load" &&
      keyspaceProfile(root, keyspaceId).policy.placement === "auto";
    // The other keyspaces' load matters only while some keyspace is planned by load.
    if (cause === "accepted" || !(isByLoad || nowMs - this.#usedAtMs < LOAD_WINDOW_MS)) return;
    const loads = this.#loads();
    if (cause === "split" || cause === "merged") {
      const records = [...changes].flatMap(({ after, before }) => after ?? before ?? []);
      const rangeIds = records.map(({ rangeId }) => rangeId);
      if (cause === "split") loads.pastSteps.noteParts(rangeIds);
      return loads.noteReshape(keyspaceId, rangeIds, records[0]?.owner?.nodeId ?? "");
    }
    loads.noteOwners(keyspaceId, some(changes, undefined, CHANGES_READ_MAX));
  }

  /** The nodes' loads as they are now. They are valid until the next entry is applied. */
  loadsOf(source: ViewSource): NodeLoads {
    this.#usedAtMs = source.nowMs;
    return new NodeLoads(source, this.#loads());
  }

  /** Returns undefined unless a recent plan of this term has found the keyspace quiet. */
  quietOf({ nowMs }: ViewSource, keyspace: Keyspace): Quiet | undefined {
    const turn = this.#turns.get(keyspace);
    const isRecent = turn !== undefined && nowMs - turn.atMs < LOAD_WINDOW_MS;
    return isRecent && this.#loads().isWarm() ? turn.progress.quiet : undefined;
  }

  /** The shard has taken a step for load or size. */
  noteStep(keyspace: string, step: Step, nowMs: number): void {
    const { pastSteps } = this.#loads();
    if ("toNodeId" in step) pastSteps.noteMove(step.rangeId, nowMs);
    if (step.kind !== "split" || step.reason === "rest") return;
    pastSteps.noteSplit(step, step.reason, nowMs);
    this.#splits.push({ keyspace, keys: step.keys, untilMs: nowMs + SPLIT_WITHIN_MS });
  }

  /** A node on Heartbeat cannot be asked about a split or merge, and follows whatever is listed. */
  isUnasked(nodeId: string): boolean {
    return this.#loads().isOnHeartbeat(nodeId);
  }

  /** What the recent plans of this server could not solve. */
  findingsOf({ nowMs, shard }: ViewSource, keyspace: Keyspace): Finding[] {
    return [...(this.#turns.get(keyspace)?.found.values() ?? [])].flatMap(({ atMs, finding }) =>
      nowMs - atMs < FINDING_MS && shard.rangesById.has(finding.rangeId) ? [finding] : [],
    );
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
   * never do, and for nodes on `Heartbeat` it is optional.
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
    { cluster, loads, source }: Planning,
    keyspace: Keyspace,
    view: KeyspaceView,
  ): { readonly steps: readonly Step[]; readonly effort: number } {
    const last = this.#turns.get(keyspace);
    this.#splits = this.#splits.filter(({ untilMs }) => source.nowMs < untilMs);
    const reader = new PictureReader(source, loads, keyspace, view);
    reader.cursor = last?.cursor ?? EMPTY_BYTES;
    const { findings, progress, steps } = planByLoad({
      ...reader.picture(cluster),
      progress: this.#progressOf(source, keyspace),
    });
    const atMs = source.nowMs;
    const found = new Map(
      [...(last?.found ?? [])].filter(([, one]) => atMs - one.atMs < FINDING_MS),
    );
    for (const finding of findings) {
      const id = `${finding.rangeId} ${finding.kind}`;
      if (found.size < FINDINGS_MAX || found.has(id)) found.set(id, { finding, atMs });
    }
    this.#turns.set(keyspace, { atMs, cursor: reader.cursor, progress, found });
    for (const step of steps) if ("toNodeId" in step) loads.windows.keep(step.rangeId);
    return { steps, effort: reader.effort.spent + cluster.nodes.size * LOAD_TUNING.effortPerRead };
  }

  #progressOf(source: ViewSource, keyspace: Keyspace): Progress | undefined {
    const { progress } = this.#turns.get(keyspace) ?? {};
    const isStale = progress?.quiet && !this.quietOf(source, keyspace);
    return isStale ? { ...progress, quiet: undefined } : progress;
  }

  /** The dry run changes nothing, and always starts with the busiest nodes. */
  plan(source: ViewSource, cluster: ClusterView, keyspace: Keyspace, view: KeyspaceView): LoadPlan {
    const [{ keyspaceId }, last] = [keyspace.terms, this.#turns.get(keyspace)];
    const reader = new PictureReader(source, this.loadsOf(source), keyspace, view);
    reader.cursor = last?.cursor ?? EMPTY_BYTES;
    const earlier = this.#progressOf(source, keyspace);
    const progress = earlier && { ...earlier, searchedIds: new Set<string>() };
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
