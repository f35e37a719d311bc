/**
 * The choice of a new owner by load, for a range that must leave its owner or has none (decision
 * 0124). It never waits for a report: where it cannot choose, the counts in shares.ts do.
 */

import { plus, type Vector, ZERO } from "../../observe/load/loads.ts";
import { TUNING } from "../../tuning.ts";
import type { ClusterView, KeyspaceView, NodeView } from "../cluster.ts";
import { Ranking } from "../ranking.ts";
import type { ViewSource } from "../read-cluster.ts";
import { eligibleNodes } from "../rules/eligibility.ts";
import type { NodeLoads } from "./node-loads.ts";
import { LOAD_TUNING } from "./picture.ts";
import { Scales, type Weighed } from "./scales.ts";

interface Range {
  readonly rangeId: string;
}

/** The scales of the keyspace that was asked about last. */
interface Weighing {
  readonly keyspace: KeyspaceView;
  /** undefined: the keyspace is quiet. */
  readonly scales: Scales | undefined;
  readonly byId: ReadonlyMap<string, Weighed>;
  /** A range with a smaller part of the load counts as idle. */
  readonly idleBelow: number;
  targets?: Targets;
}

/** The list of nodes that was asked about last. */
interface Targets {
  readonly nodes: readonly NodeView[];
  /** undefined: the load of one of them is not known. */
  readonly ranking: Ranking | undefined;
  /** Those that are not above their shares. */
  calm?: readonly NodeView[];
}

/** So few nodes are always compared one by one. */
const FEW_NODES = 16;

export class Levels {
  readonly loads: NodeLoads;
  readonly #source: ViewSource;
  readonly #cluster: ClusterView;
  #last: Weighing | undefined;
  #comparisons = 0;

  constructor(source: ViewSource, cluster: ClusterView, loads: NodeLoads) {
    this.#source = source;
    this.#cluster = cluster;
    this.loads = loads;
  }

  /** Counts the range's load at its next owner. `fromId` is undefined if it has none now. */
  move(range: Range, fromId: string | undefined, toId: string): void {
    const slot = this.#source.shard.rangesById.get(range.rangeId);
    if (slot === undefined) return;
    const load = this.loads.ofRange(slot);
    if (this.#last && this.#idOf(this.#last.keyspace) !== slot.keyspaceId) this.#last = undefined;
    const add = (nodeId: string, sign: 1 | -1): void => {
      this.loads.shift(slot.keyspaceId, nodeId, load, sign);
      const node = this.#last?.byId.get(nodeId);
      if (node === undefined) return;
      this.#last?.scales?.add(node, load, sign);
      this.#last?.targets?.ranking?.update(nodeId);
    };
    if (fromId !== undefined) add(fromId, -1);
    add(toId, 1);
  }

  /** The light ranges come last, so that they can fill the gaps that the heavy ones leave. */
  heaviestFirst<T extends Range>(keyspace: KeyspaceView, ranges: Iterable<T>): Iterable<T> {
    const all = keyspace.isByLoad === true ? [...ranges] : undefined;
    const scales = all && all.length > 1 ? this.#weigh(keyspace).scales : undefined;
    if (!all || !scales) return all ?? ranges;
    const parts = all.map((range) => ({ range, part: scales.part(this.#loadOf(range)) }));
    return parts.sort((a, b) => b.part - a.part).map(({ range }) => range);
  }

  /**
   * Narrows the nodes to the one at which the range leaves the lowest level. An idle range would
   * not raise that level, and all of them would end up together, so it may go to any calm node.
   */
  narrow(keyspace: KeyspaceView, range: Range, nodes: readonly NodeView[]): Narrowed {
    if (keyspace.isByLoad !== true || nodes.length < 2) return nodes;
    const weighing = this.#weigh(keyspace);
    const { byId, idleBelow, scales } = weighing;
    if (scales === undefined) return nodes;
    const targets = targetsOf(weighing, nodes);
    const lowest = targets.ranking?.best;
    if (lowest === undefined) return nodes;
    const [load, weighed] = [this.#loadOf(range), (node: NodeView) => byId.get(node.nodeId)];
    if (scales.part(load) < idleBelow) {
      targets.calm ??= nodes.filter((one) => (weighed(one)?.level ?? 0) <= LOAD_TUNING.stopBelow);
      return targets.calm.length > 0 ? targets.calm : nodes;
    }
    const isLight = scales.part(load) * byId.size < LOAD_TUNING.lightBelow;
    if (nodes.length > FEW_NODES && (isLight || this.#comparisons > TUNING.comparisonsMax))
      return lowest;
    this.#comparisons += nodes.length;
    let [best, least] = [lowest, Infinity];
    for (const node of nodes) {
      const level = scales.level(weighed(node) as Weighed, load);
      if (level < least) [best, least] = [node, level];
    }
    return best;
  }

  #weigh(keyspace: KeyspaceView): Weighing {
    if (this.#last?.keyspace === keyspace) return this.#last;
    const [{ loads }, keyspaceId] = [this, this.#idOf(keyspace)];
    const eligible = eligibleNodes(this.#cluster, keyspace);
    const nodes = loads.weights(keyspaceId, eligible).map((node) => {
      const load = loads.isKnown(node.nodeId) ? loads.ofNode(keyspaceId, node.nodeId) : undefined;
      const rangeCount = keyspace.counts.get(node.nodeId) ?? 0;
      return Object.assign(node, { load, rangeCount, isSteady: true });
    });
    const sum = (all: readonly Vector[]): Vector => all.reduce((a, b) => plus(a, b), ZERO);
    const whole = sum(loads.windows.accountsOf(keyspaceId).map(({ sums }) => sums.mean));
    const placed = sum(nodes.map(({ nodeId }) => loads.ofNode(keyspaceId, nodeId).mean));
    const arriving = plus(whole, placed, -1).map((amount) => Math.max(0, amount));
    const scales = new Scales({ nodes, arriving, noise: loads.noise(keyspaceId, nodes) });
    const rangeCount = this.#source.shard.keyspaces.get(keyspaceId)?.ranges.size ?? 1;
    this.#last = {
      keyspace,
      scales: scales.isQuiet ? undefined : scales,
      byId: new Map(scales.nodes.map((node) => [node.nodeId, node])),
      idleBelow: (LOAD_TUNING.idleBelow * scales.part(scales.own)) / rangeCount,
    };
    return this.#last;
  }

  #loadOf({ rangeId }: Range): Vector {
    const slot = this.#source.shard.rangesById.get(rangeId);
    return slot === undefined ? ZERO : this.loads.ofRange(slot);
  }

  #idOf({ name }: KeyspaceView): number {
    return this.#source.root.keyspaceIds.get(name) ?? 0;
  }
}

/** One node, or those among which the counts decide. */
type Narrowed = NodeView | readonly NodeView[];

function targetsOf(weighing: Weighing, nodes: readonly NodeView[]): Targets {
  if (weighing.targets?.nodes === nodes) return weighing.targets;
  const { byId } = weighing;
  const ranking = nodes.every(({ nodeId }) => byId.has(nodeId))
    ? new Ranking(nodes, ({ nodeId }) => [byId.get(nodeId)?.level ?? 0, 0])
    : undefined;
  return (weighing.targets = { nodes, ranking });
}
