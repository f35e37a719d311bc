/**
 * The nodes of a plan. Only those that are present, or whose absence still matters, are listed, so
 * a plan costs nothing for the nodes that have left (law 45). The others are read when a range
 * names them.
 */

import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import type { RootState } from "../../../machine/root/state.ts";
import type { NodeRecord } from "../../../machine/root/types.ts";
import { nodeView } from "../read-node.ts";
import type { NodeSource } from "../../observe/health.ts";
import { meanCapacityOf } from "../shares.ts";
import type { NodeView } from "../cluster.ts";

interface Registry {
  readonly revision: number;
  readonly records: readonly NodeRecord[];
  readonly meanCapacity: number;
}

const REGISTRIES = new WeakMap<RootState, Registry>();

/** The registry is read once for each revision of the root. */
export function registryOf(root: RootState): Registry {
  const known = REGISTRIES.get(root);
  if (known?.revision === root.revision) return known;
  const records = root.nodes.toValues();
  const registry = { revision: root.revision, records, meanCapacity: meanCapacityOf(records) };
  REGISTRIES.set(root, registry);
  return registry;
}

/** By id, ascending. A node that is away holds up the balancing of copies for a while. */
export function presentRecords(source: NodeSource, hasLocalData: boolean): NodeRecord[] {
  const { observations, root, shard } = source;
  const awayIds = hasLocalData ? observations.awayIds() : [];
  const absentIds = [...observations.lostIds(), ...awayIds];
  const ids =
    absentIds.length === 0
      ? [...shard.sessions.keys()]
      : [...new Set([...shard.sessions.keys(), ...absentIds])].toSorted(compareStrings);
  return ids.flatMap((nodeId) => root.nodes.get(nodeId) ?? []);
}

export class PresentNodes extends Map<string, NodeView> {
  readonly #source: NodeSource;
  readonly #absent = new Map<string, NodeView>();

  constructor(source: NodeSource) {
    super();
    this.#source = source;
  }

  override get(nodeId: string): NodeView | undefined {
    const known = super.get(nodeId) ?? this.#absent.get(nodeId);
    const record = known === undefined ? this.#source.root.nodes.get(nodeId) : undefined;
    if (record === undefined) return known;
    const node = nodeView(this.#source, record);
    this.#absent.set(nodeId, node);
    return node;
  }
}
