// A cluster as plain data, for the planner: moves take effect at once, and time is set by the test.
import { plan } from "../../../src/directory/balancer/planner.ts";
import { FIT } from "../../../src/directory/balancer/view/rules/ready-nodes.ts";
import type { Fitness } from "../../../src/directory/balancer/observe/readiness/fitness.ts";
import { type Grant, isGrant } from "../../../src/directory/balancer/step.ts";
import type {
  ClusterView,
  KeyspaceView,
  NodeView,
  RangeView,
} from "../../../src/directory/balancer/view/cluster.ts";
import type { Epoch, Incarnation, Revision } from "../../../src/common/base/brands.ts";
import { there } from "../../kit/there.ts";

const LONG_AGO_MS = 1e6;

type Writable<T> = { -readonly [Name in keyof T]: T[Name] };

export interface ModelKeyspace extends Pick<KeyspaceView, "name" | "policy" | "hasLocalData"> {
  readonly ranges: Writable<RangeView>[];
}

export function grantsOf(view: ClusterView, number = 0): Grant[] {
  return plan(view, { number }).steps.filter(isGrant);
}

export class Model {
  readonly nodes = new Map<string, Writable<NodeView>>();
  readonly keyspaces: ModelKeyspace[] = [];
  lostNodeCount = 0;
  #round = 0;

  constructor(...nodeIds: string[]) {
    for (const nodeId of nodeIds) this.node(nodeId);
  }

  /** Adds the node, or changes it. */
  node(nodeId: string, more: Partial<NodeView> = {}): void {
    this.nodes.set(nodeId, {
      nodeId,
      incarnation: 1 as Incarnation,
      dataUuid: `uuid-${nodeId}`,
      capacity: 0,
      labels: [],
      keyspaces: [],
      isDraining: false,
      health: "up",
      upMs: LONG_AGO_MS,
      ...this.nodes.get(nodeId),
      ...more,
    });
  }

  keyspace(
    name: string,
    count: number,
    {
      hasLocalData = false,
      ...policy
    }: Partial<KeyspaceView["policy"]> & { hasLocalData?: boolean } = {},
  ): ModelKeyspace {
    const ranges = Array.from({ length: count }, (_, at) => ({
      rangeId: `${name}.${at}`,
      epoch: 0 as Epoch,
      descriptorRevision: 1 as Revision,
      ownerId: undefined,
      successorId: undefined,
      isAccepted: false,
      ageMs: LONG_AGO_MS,
      holder: undefined,
      isPinned: false,
      untrustedNodeId: undefined,
    }));
    const rules = { placement: "auto", reassignAfterMs: 0, requiredLabels: [], ...policy } as const;
    const keyspace = { name, hasLocalData, policy: rules, ranges };
    this.keyspaces.push(keyspace);
    return keyspace;
  }

  /** Its session and its leases have just ended. */
  kill(nodeId: string): void {
    this.node(nodeId, { health: "down" });
    for (const range of this.keyspaces.flatMap(({ ranges }) => ranges)) {
      if (range.ownerId === nodeId) Object.assign(range, { ownerId: undefined, ageMs: 0 });
    }
  }

  age(ms: number): void {
    for (const range of this.keyspaces.flatMap(({ ranges }) => ranges)) range.ageMs += ms;
  }

  view(): ClusterView {
    const all = this.keyspaces.flatMap(({ ranges }) => ranges);
    return {
      nodes: this.nodes,
      lostNodeCount: this.lostNodeCount,
      movesUnderWay: all.filter(({ successorId }) => successorId !== undefined).length,
      keyspaces: this.keyspaces.map(({ ranges, ...keyspace }) => {
        const counts = new Map<string, number>();
        for (const { ownerId, successorId = ownerId } of ranges) {
          if (successorId !== undefined)
            counts.set(successorId, (counts.get(successorId) ?? 0) + 1);
        }
        const unowned = ranges.filter(({ ownerId }) => ownerId === undefined);
        const rangesOf = (nodeId: string): RangeView[] =>
          ranges.filter(({ ownerId }) => ownerId === nodeId);
        const fitnessOf = (nodeId: string): Fitness => {
          const state = this.nodes.get(nodeId)?.blame?.state;
          return state === undefined ? FIT : { ...FIT, state, room: 0 };
        };
        const displacedFrom = (nodeId: string) =>
          ranges.filter(({ homeIds }) => homeIds?.includes(nodeId));
        const homeIds = [...new Set(ranges.flatMap((range) => range.homeIds ?? []))];
        const lookups = { rangesOf, fitnessOf, displacedFrom };
        return { ...keyspace, ...lookups, counts, homeIds, unowned, unownedCount: unowned.length };
      }),
    };
  }

  find(rangeId: string): { keyspace: ModelKeyspace; range: Writable<RangeView> } {
    const [name, at] = rangeId.split(".");
    const keyspace = there(this.keyspaces.find((one) => one.name === name));
    return { keyspace, range: there(keyspace.ranges[Number(at)]) };
  }

  /** One plan, carried out. */
  step(): readonly Grant[] {
    const moves = grantsOf(this.view(), this.#round++);
    for (const { rangeId, toNodeId } of moves) {
      const { keyspace, range } = this.find(rangeId);
      const to = there(this.nodes.get(toNodeId));
      Object.assign(range, {
        ownerId: to.nodeId,
        epoch: range.epoch + 1,
        isAccepted: true,
        ageMs: 0,
        holder: { nodeId: to.nodeId, dataUuid: to.dataUuid },
        isPinned: keyspace.hasLocalData,
        homeIds: range.homeIds?.[0] === to.nodeId ? undefined : range.homeIds,
      });
    }
    return moves;
  }

  /** Plans, with all waits over, until no move is left. Returns all the moves. */
  settle(): Grant[] {
    const all: Grant[] = [];
    for (let round = 0; round < 1_000; round++) {
      this.age(LONG_AGO_MS);
      const moves = this.step();
      if (moves.length === 0) return all;
      all.push(...moves);
    }
    throw new Error("the planner does not come to rest");
  }

  /** By node, over these keyspaces; by default over all. */
  counts(...keyspaces: ModelKeyspace[]): Record<string, number> {
    const counts = Object.fromEntries([...this.nodes.keys()].map((nodeId) => [nodeId, 0]));
    for (const { ranges } of keyspaces.length > 0 ? keyspaces : this.keyspaces) {
      for (const { ownerId = "nobody" } of ranges) counts[ownerId] = (counts[ownerId] ?? 0) + 1;
    }
    return counts;
  }
}
