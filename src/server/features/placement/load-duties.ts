/**
 * What the shard's leader does for keyspaces that are balanced by load: once a second it plans, and
 * proposes each step as a command of its own, so that one that is refused holds back no other.
 */

import type { LoadAdvisor } from "../../../balancer/by-load/advisor.ts";
import type { Step } from "../../../balancer/by-load/types.ts";
import { isMassLoss } from "../../../balancer/rules.ts";
import type { ClusterView, Move } from "../../../balancer/types.ts";
import { automaticKeyspaces, rangeView, type ViewSource } from "../../../balancer/view.ts";
import { defined } from "../../../base/assert.ts";
import { type Bytes, bytesEqual } from "../../../base/bytes.ts";
import type { Keyspace } from "../../../machine/shard/state.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import { DEFAULT_MOVE_OPTIONS } from "../../../machine/shard/moves/records.ts";
import type { Logger } from "../../../replica/ports.ts";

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

  /** Submits its own commands, and leaves the hand-overs to the caller. */
  plan(
    source: ViewSource,
    cluster: ClusterView,
  ): { grants: readonly Move[]; steps: readonly Promise<unknown>[] } {
    const grants: Move[] = [];
    if (source.nowMs < this.#dueAtMs) return { grants, steps: [] };
    this.#dueAtMs = source.nowMs + PLAN_EVERY_MS;
    const views = new Map(cluster.keyspaces.map((view) => [view.name, view]));
    const keyspaces = automaticKeyspaces(source.root, source.shard).filter(
      ({ terms }) => views.get(terms.name)?.isByLoad === true,
    );
    this.#advisor.observe(source, cluster, keyspaces);
    this.#splits = this.#splits.filter(({ untilMs }) => source.nowMs < untilMs);
    if (isMassLoss(cluster)) return { grants, steps: [] };
    const submitted = keyspaces.flatMap((keyspace) => {
      const view = defined(views.get(keyspace.terms.name), "it was chosen by its view");
      if (view.heldBy !== undefined) return [];
      const { steps } = this.#advisor.plan(source, cluster, keyspace, view);
      const rest = this.#nextSplits(keyspace).map(this.#submit);
      const handOvers = steps.map((step) => handOverOf(source, cluster, keyspace, step));
      grants.push(...handOvers.filter((move) => move !== undefined));
      const others = steps.filter((_, at) => handOvers[at] === undefined);
      const started = others.map(async (step) => {
        if (!(await this.#submit(commandOf(source, step)))) return;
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
    return { grants, steps: submitted };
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

/** undefined: the step is a split, a merge or a move that copies data. */
function handOverOf(
  source: ViewSource,
  { nodes }: ClusterView,
  keyspace: Keyspace,
  step: Step,
): Move | undefined {
  if (step.kind !== "move") return undefined;
  const slot = defined(source.shard.rangesById.get(step.range.rangeId), "it was just read");
  const hasCopy = slot.status.replicas.some(({ nodeId }) => nodeId === step.toNodeId);
  if (keyspace.terms.dataKind === "local" && !hasCopy) return undefined;
  const to = defined(nodes.get(step.toNodeId), "it is eligible");
  return {
    reason: "load",
    keyspace: keyspace.terms.name,
    range: rangeView(source, keyspace, slot),
    to,
  };
}

function commandOf({ shard }: ViewSource, step: Step): ShardCommand {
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
  return {
    kind: "startMove",
    ...range,
    toNodeId: step.toNodeId,
    fromNodeId: step.range.nodeId,
    addsCopy: false,
    cause: "balance",
    options: DEFAULT_MOVE_OPTIONS,
  };
}
