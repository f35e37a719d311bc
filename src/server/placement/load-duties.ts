/**
 * What the shard's leader does for keyspaces that are balanced by load: once a second it plans, and
 * proposes each step as a command of its own, so that one that is refused holds back no other.
 */

import type { LoadAdvisor } from "../../balancer/by-load/advisor.ts";
import type { Step } from "../../balancer/by-load/types.ts";
import { isMassLoss } from "../../balancer/rules.ts";
import type { ClusterView, KeyspaceView } from "../../balancer/types.ts";
import { automaticKeyspaces, type ViewSource } from "../../balancer/view.ts";
import { defined } from "../../base/assert.ts";
import { type Bytes, bytesEqual } from "../../base/bytes.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { ShardCommand } from "../../machine/shard/commands.ts";
import { DEFAULT_MOVE_OPTIONS } from "../../machine/shard/moves/records.ts";
import type { Logger } from "../../replica/ports.ts";

const PLAN_EVERY_MS = 1_000;
const SPLIT_WITHIN_MS = 30_000;

type Submit = (command: ShardCommand) => Promise<boolean>;

interface PendingSplit {
  readonly keyspace: string;
  readonly keys: readonly Bytes[];
  readonly untilMs: number;
}

export class LoadDuties {
  readonly #advisor: LoadAdvisor;
  readonly #logger: Logger;
  readonly #submit: Submit;
  /** A command splits at one key, so the other keys of a split wait here for the owner's answer. */
  #splits: readonly PendingSplit[] = [];
  #dueAtMs = 0;

  constructor(advisor: LoadAdvisor, logger: Logger, submit: Submit) {
    this.#advisor = advisor;
    this.#logger = logger;
    this.#submit = submit;
  }

  plan(source: ViewSource, cluster: ClusterView): readonly Promise<unknown>[] {
    if (source.nowMs < this.#dueAtMs) return [];
    this.#dueAtMs = source.nowMs + PLAN_EVERY_MS;
    const views = new Map(cluster.keyspaces.map((view) => [view.name, view]));
    const keyspaces = automaticKeyspaces(source.root, source.shard).filter(
      ({ terms }) => views.get(terms.name)?.isByLoad === true,
    );
    this.#advisor.observe(source, cluster, keyspaces);
    this.#splits = this.#splits.filter(({ untilMs }) => source.nowMs < untilMs);
    if (isMassLoss(cluster)) return [];
    return keyspaces.flatMap((keyspace) => {
      const view = defined(views.get(keyspace.terms.name), "it was chosen by its view");
      if (view.heldBy !== undefined) return [];
      const { steps } = this.#advisor.plan(source, cluster, keyspace, view);
      const rest = this.#nextSplits(keyspace).map(this.#submit);
      const started = steps.map(async (step) => {
        if (!(await this.#submit(commandOf(source, cluster, view, step)))) return;
        if (step.kind === "split") {
          const untilMs = source.nowMs + SPLIT_WITHIN_MS;
          this.#splits = [...this.#splits, { keyspace: view.name, keys: step.keys, untilMs }];
        }
        const to = step.kind === "move" ? step.toNodeId : "";
        const { nodeId: from, rangeId } = step.range;
        const fields = { step: step.kind, keyspace: view.name, rangeId, from, to };
        this.#logger.info("loadBalanced", fields);
      });
      return [...rest, ...started];
    });
  }

  /** For each range that still contains pending keys, a split at the middle one. */
  #nextSplits({ ranges, terms }: Keyspace): ShardCommand[] {
    const keys = this.#splits.flatMap((one) => (one.keyspace === terms.name ? one.keys : []));
    const byRange = new Map<string, ShardCommand[]>();
    for (const splitKey of keys) {
      const record = ranges.containing(splitKey)?.record;
      if (record === undefined) continue;
      const { descriptorRevision, epoch, owner, rangeId, startKey } = record;
      if (owner === undefined || owner.wish || bytesEqual(startKey, splitKey)) continue;
      const range = {
        rangeId,
        expectedEpoch: epoch,
        expectedDescriptorRevision: descriptorRevision,
      };
      const command = { kind: "splitRange", ...range, splitKey, atOnce: false } as const;
      byRange.set(rangeId, [...(byRange.get(rangeId) ?? []), command]);
    }
    return [...byRange.values()].flatMap((all) => all[all.length >> 1] ?? []);
  }
}

function commandOf(
  { shard }: ViewSource,
  { nodes }: ClusterView,
  { hasLocalData }: KeyspaceView,
  step: Step,
): ShardCommand {
  const recordOf = (id: string) => defined(shard.rangesById.get(id), "it was just read").record;
  const expected = (rangeId: string) => {
    const { descriptorRevision, epoch } = recordOf(rangeId);
    return { rangeId, expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
  };
  const range = expected(step.range.rangeId);
  if (step.kind === "split") {
    const splitKey = defined(step.keys[0], "a split has a key");
    return { kind: "splitRange", ...range, splitKey, atOnce: false };
  }
  if (step.kind === "merge") {
    return { kind: "mergeRanges", left: range, right: expected(step.right.rangeId), atOnce: false };
  }
  const { incarnation, nodeId } = defined(nodes.get(step.toNodeId), "it is eligible");
  const hasCopy = recordOf(range.rangeId).replicas.some((one) => one.nodeId === nodeId);
  if (!hasLocalData || hasCopy) {
    const items = [{ ...range, nodeId, incarnation }];
    return { kind: "grant", items, onlyUnowned: false, handOver: true };
  }
  return {
    kind: "startMove",
    ...range,
    toNodeId: nodeId,
    fromNodeId: step.range.nodeId,
    addsCopy: false,
    cause: "balance",
    options: DEFAULT_MOVE_OPTIONS,
  };
}
