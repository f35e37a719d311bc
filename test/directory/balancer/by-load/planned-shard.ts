// A large keyspace in simulated time, one second per step, with a real shard, load windows and
// planner. Only the storage nodes are modelled. A hand-over ends within the second of its plan.
import { LoadAdvisor } from "../../../../src/directory/balancer/choose/by-load/advisor.ts";
import type { Report } from "../../../../src/directory/balancer/observe/load/report.ts";
import { LoadWindows } from "../../../../src/directory/balancer/observe/load/windows.ts";
import { Observations } from "../../../../src/directory/balancer/observe/observations.ts";
import { plan } from "../../../../src/directory/balancer/planner.ts";
import { isGrant, type Step } from "../../../../src/directory/balancer/step.ts";
import {
  clusterView,
  type ViewSource,
} from "../../../../src/directory/balancer/view/read-cluster.ts";
import type { Incarnation } from "../../../../src/common/base/brands.ts";
import { largest } from "../../../../src/common/base/collections/largest.ts";
import { NO_USAGE, REPORT_EVERY_MS, REPORT_RANGES_MAX } from "../../../../src/common/base/usage.ts";
import type { EntryMeta } from "../../../../src/directory/machine/group.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import type { ShardCommand } from "../../../../src/directory/machine/shard/commands.ts";
import { ShardMachine } from "../../../../src/directory/machine/shard/machine.ts";
import { keyspaceWith, SETTINGS } from "../../machine/root/harness.ts";
import { grantItem, GROUP } from "../../machine/shard/harness.ts";
import { SENT_AGAIN } from "../../../kit/sent-again.ts";
import { there } from "../../../kit/there.ts";
import { nodesOf, sum } from "./load-model.ts";

const REPORT_S = REPORT_EVERY_MS / 1_000;
const PART_ROWS = 1_000;
const incarnation = 1 as Incarnation;
const keyspaceId = 1;

export interface PlannedShardOptions {
  /** The nodes start with equal runs of neighbouring ranges. */
  readonly rangeCount: number;
  readonly nodeCount: number;
  /** The expected requests to a range in the interval of one report. */
  readonly demand: (range: number, second: number) => number;
  /** Turns the expected requests into the counted ones. */
  readonly draw?: (expected: number) => number;
  /** Whether the node reports as release 0.2.0 does. */
  readonly isOld?: (nodeId: string) => boolean;
  readonly trackedMax?: number;
}

export class PlannedShard {
  second = 0;
  readonly steps: Step[] = [];
  /** How long each round of the planner has taken. */
  readonly plansMs: number[] = [];
  readonly loads: LoadWindows;
  readonly #options: PlannedShardOptions;
  readonly #root = new RootMachine().state;
  readonly #machine = new ShardMachine(GROUP);
  readonly #observations = new Observations();
  readonly #advisor = new LoadAdvisor(() => this.loads);
  readonly rangeIds: string[] = [];
  readonly #held = new Map<string, number[]>();
  #index = 0;

  constructor(options: PlannedShardOptions) {
    const { nodeCount, rangeCount, trackedMax } = (this.#options = options);
    const world = { nowMs: () => 1_000 * this.second, shard: () => this.#machine.state };
    this.loads = new LoadWindows(world, trackedMax);
    this.#createKeyspace();
    for (const [at, nodeId] of nodesOf(nodeCount).entries()) {
      const node = { nodeId, incarnation, addresses: ["n:1"] };
      this.#root.nodes.set(nodeId, { ...node, capacity: 0, labels: [] } as never);
      this.#apply({ kind: "openSession", ...node, provenSince: incarnation });
      const [start = 0, end = 0] = [at, at + 1].map((one) =>
        Math.floor((one * rangeCount) / nodeCount),
      );
      const own = Array.from({ length: end - start }, (_, offset) => start + offset);
      this.#held.set(nodeId, own);
      this.#give(
        nodeId,
        own.map((range) => there(this.rangeIds[range])),
      );
    }
    const { terms } = there(this.#machine.state.keyspaces.get(keyspaceId));
    this.#root.keyspaceIds.set(terms.name, keyspaceId);
    this.#root.keyspaces.set(keyspaceId, keyspaceWith({ placement: "auto", balanceBy: "load" }));
  }

  run(seconds: number): void {
    for (let left = seconds; left > 0; left--) {
      const [nodeIds, asOf] = [[...this.#held.keys()], this.#machine.revision];
      const renewal = { incarnation, asOf, except: [], ...SENT_AGAIN };
      this.#apply({ kind: "renew", renewals: nodeIds.map((nodeId) => ({ nodeId, ...renewal })) });
      this.#observations.noteRevision(this.#machine.revision, 1_000 * this.second++);
      for (const [at, nodeId] of nodeIds.entries()) {
        if ((at + this.second) % REPORT_S === 0) this.loads.add(nodeId, this.#report(nodeId));
      }
      const [source, startedAtMs] = [this.#source(), performance.now()];
      const { steps } = plan(clusterView(source), { source, advisor: this.#advisor });
      this.plansMs.push(performance.now() - startedAtMs);
      this.steps.push(...steps);
      for (const { fromNodeId, rangeId, toNodeId } of steps.filter(isGrant)) {
        const from = there(this.#held.get(there(fromNodeId)));
        const at = from.indexOf(rangeAt(this.#record(rangeId).startKey));
        there(this.#held.get(toNodeId)).push(...from.splice(at, 1));
        this.#give(toNodeId, [rangeId]);
      }
    }
  }

  /** The busiest node's expected load over the mean. */
  imbalance(): number {
    const loads = [...this.#held.values()].map((own) =>
      sum(own.map((range) => this.#options.demand(range, this.second))),
    );
    return (Math.max(...loads) * loads.length) / sum(loads);
  }

  #createKeyspace(): void {
    const [{ rangeCount }, common] = [this.#options, { importId: "i", keyspaceId }];
    this.#apply({ kind: "createKeyspace", terms: { ...SETTINGS, keyspaceId, dataKind: "none" } });
    for (let start = 0; start < rangeCount; start += PART_ROWS) {
      const rows = Array.from({ length: Math.min(PART_ROWS, rangeCount - start) }, (_, at) => {
        return { startKey: keyOf(start + at), intendedNodeId: undefined };
      });
      this.#apply({ kind: "stageImport", ...common, part: start / PART_ROWS, rows });
    }
    this.#apply({ kind: "commitImport", ...common, rowCount: rangeCount });
    const { ranges } = there(this.#machine.state.keyspaces.get(keyspaceId));
    for (const { record } of ranges.values()) this.rangeIds.push(record.rangeId);
  }

  #report(nodeId: string): Report {
    const { demand, draw = Math.round, isOld } = this.#options;
    const own = there(this.#held.get(nodeId));
    const counts = own.map((range) => draw(demand(range, this.second)));
    const most = isOld?.(nodeId) ? REPORT_RANGES_MAX : this.loads.rangesWanted(nodeId);
    const ranges = largest(counts.keys(), most, (at) => counts[at] || -Infinity).map((at) => {
      const usage = { ...NO_USAGE, requests: there(counts[at]) };
      return { rangeId: there(this.rangeIds[there(own[at])]), usage, keys: [] };
    });
    const nodeRequests = sum(counts);
    const requests = nodeRequests - sum(ranges.map(({ usage }) => usage.requests));
    const rests = isOld?.(nodeId)
      ? undefined
      : [{ keyspace: SETTINGS.name, usage: { ...NO_USAGE, requests } }];
    return { elapsedMs: REPORT_EVERY_MS, nodeRequests, maxRequestsPerSecond: 0, ranges, rests };
  }

  #give(nodeId: string, rangeIds: readonly string[]): void {
    const items = rangeIds.map((rangeId) => grantItem(this.#record(rangeId), nodeId));
    this.#apply({ kind: "grantNow", items, why: "planned" });
    const { epoch } = this.#record(there(rangeIds[0]));
    this.#apply({
      kind: "accept",
      nodeId,
      incarnation,
      ranges: rangeIds.map((rangeId) => ({ rangeId, epoch })),
    });
  }

  #record(rangeId: string) {
    return there(this.#machine.state.rangesById.get(rangeId)).record;
  }

  /** Log time stands still, so no lease ends. */
  #apply(command: ShardCommand): void {
    const meta = { index: ++this.#index, term: 1, timeMs: 0 } as EntryMeta;
    const { answer, events } = this.#machine.apply(meta, { requestId: undefined, command });
    if (answer?.result.kind === "refused")
      throw new Error(`${command.kind}: ${answer.result.reason}`);
    for (const event of events) this.#advisor.noteEvent(this.#source(), event);
  }

  #source(): ViewSource {
    const times = { observations: this.#observations, nowMs: 1_000 * this.second, logTimeMs: 0 };
    return { root: this.#root, shard: this.#machine.state, ...times, cursors: new Map() };
  }
}

function keyOf(range: number): Uint8Array {
  return range === 0 ? new Uint8Array() : Uint8Array.of(range >> 16, range >> 8, range);
}

function rangeAt(key: Uint8Array): number {
  return key.reduce((range, byte) => 256 * range + byte, 0);
}
