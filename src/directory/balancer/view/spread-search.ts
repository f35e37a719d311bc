/**
 * The search for ranges whose copies could be spread over more machines (decision 0158). No count
 * shows them, so a keyspace is read a stretch at a time. After a whole pass that has found none, it
 * is not read again until its copies or its nodes change.
 */

import { type Bytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { RangeSlot } from "../../machine/shard/types.ts";
import { TUNING } from "../tuning.ts";
import type { ClusterView, KeyspaceView } from "./cluster.ts";
import type { ViewSource } from "./read-cluster.ts";
import { ruleAgainst } from "./rules/eligibility.ts";
import { type Machines, shareMachine } from "./rules/machines.ts";

interface Fleet {
  readonly cluster: ClusterView;
  readonly machines: Machines;
}

interface Pass {
  cursor: Bytes;
  /** The layout when the pass began. undefined: the pass has found a range. */
  stamp: string | undefined;
  isOver: boolean;
}

interface Layout {
  /** By machine: how many of its nodes could take a copy. */
  readonly targets: ReadonlyMap<string, number>;
  /** Differs after a copy has moved, or a node has come, gone or changed its machine. */
  readonly stamp: string;
}

const PASSES = new WeakMap<Keyspace, Pass>();

/** It is valid for one round. */
export class SpreadSearch {
  readonly #source: ViewSource;
  readonly #cluster: ClusterView;
  readonly #keyspace: Keyspace;
  readonly #view: KeyspaceView;
  readonly #machines: Machines;

  constructor(source: ViewSource, fleet: Fleet, keyspace: Keyspace, view: KeyspaceView) {
    this.#source = source;
    this.#cluster = fleet.cluster;
    this.#keyspace = keyspace;
    this.#view = view;
    this.#machines = fleet.machines;
  }

  /** Whether the keyspace is known to have no such range. */
  isOver(): boolean {
    return this.#unsearchedLayout() === undefined;
  }

  /** The ranges in the next stretch. Each round goes on after the last one that it was given. */
  *next(): Generator<RangeSlot> {
    const layout = this.#unsearchedLayout();
    if (layout === undefined) return;
    let pass = PASSES.get(this.#keyspace);
    if (pass?.isOver !== false) pass = { cursor: EMPTY_BYTES, stamp: layout.stamp, isOver: false };
    PASSES.set(this.#keyspace, pass);
    let looks = 0;
    for (const slot of this.#keyspace.ranges.valuesFrom(pass.cursor)) {
      const isLast = looks++ === TUNING.looksMax;
      if (!isLast && !this.#canSpread(slot, layout)) continue;
      pass.cursor = slot.record.startKey;
      if (isLast) return;
      pass.stamp = undefined;
      yield slot;
    }
    pass.isOver = true;
  }

  #unsearchedLayout(): Layout | undefined {
    const listed = this.#source.shard.moves.copies.get(this.#keyspace.terms.keyspaceId);
    if (listed === undefined || !shareMachine(this.#machines, listed.keys())) return undefined;
    const targets = new Map<string, number>();
    for (const node of this.#cluster.nodes.values()) {
      const machine = this.#machines.get(node.nodeId);
      if (machine === undefined || node.health !== "up" || node.hasMover !== true) continue;
      if (ruleAgainst(node, this.#view) !== undefined) continue;
      targets.set(machine, (targets.get(machine) ?? 0) + 1);
    }
    if (targets.size === 0) return undefined;
    const copies = [...listed].map(([id, { size }]) => [id, size, this.#machines.get(id)]);
    const stamp = [...copies, ...targets].join();
    const pass = PASSES.get(this.#keyspace);
    return pass?.isOver === true && pass.stamp === stamp ? undefined : { targets, stamp };
  }

  /** A copy on an unknown machine may be beside any target, so its range stays as it is. */
  #canSpread({ status }: RangeSlot, { targets }: Layout): boolean {
    const counts = new Map<string, number>();
    for (const { nodeId } of status.replicas) {
      const machine = this.#machines.get(nodeId);
      if (machine === undefined) return false;
      counts.set(machine, (counts.get(machine) ?? 0) + 1);
    }
    const mateCount = Math.max(...counts.values()) - 1;
    if (mateCount < 1) return false;
    for (const [machine, nodeCount] of targets) {
      if ((counts.get(machine) ?? 0) < Math.min(mateCount, nodeCount)) return true;
    }
    return false;
  }
}
