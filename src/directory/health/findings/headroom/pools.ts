/**
 * Pools: the sets of storage nodes that can stand in for each other. Keyspaces with the same nodes
 * share a pool. The pools are read once for each revision of the root, so judging an idle cluster
 * costs nothing for its keyspaces (law 45).
 */

import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import {
  keyspaceProfile,
  nodeProfile,
  replicaCount,
  type RootState,
} from "../../../machine/root/state.ts";
import type { NodeRecord, PlacementPolicy } from "../../../machine/root/types.ts";

export interface Pool {
  /** In the order of their names. */
  readonly keyspaces: [string, ...string[]];
  /** The registered nodes that serve them and have their labels, whether or not they run. */
  readonly nodeIds: readonly string[];
  /**
   * The keyspace with local data that has the most replicas. Nodes state only the sum of their
   * data, so all of it is taken to have that many. A shortage is then missed rather than invented.
   */
  stored: { readonly keyspaceId: number; readonly replicas: number } | undefined;
}

const POOLS = new WeakMap<RootState, { revision: number; pools: readonly Pool[] }>();

export function poolsOf(root: RootState): readonly Pool[] {
  const known = POOLS.get(root);
  if (known?.revision === root.revision) return known.pools;
  const pools = readPools(root);
  POOLS.set(root, { revision: root.revision, pools });
  return pools;
}

function readPools(root: RootState): Pool[] {
  const { general, named } = nodesByKeyspace(root);
  const byRules = new Map<string, Pool>();
  const byNodes = new Map<string, Pool>();
  const all = root.keyspaces.toValues();
  all.sort((a, b) => compareStrings(a.settings.name, b.settings.name));
  for (const { keyspaceId, settings } of all) {
    const { isDeleting, policy } = keyspaceProfile(root, keyspaceId);
    const replicas = replicaCount(root, keyspaceId);
    // No other node takes over the ranges of a manual keyspace without replicas.
    if (isDeleting || (policy.placement === "manual" && replicas === 1)) continue;
    const own = named.get(settings.name) ?? [];
    const rules = JSON.stringify([policy.requiredLabels, own.map(({ nodeId }) => nodeId)]);
    const nodeIds = byRules.get(rules)?.nodeIds ?? idsWithLabels([...general, ...own], policy);
    let pool = byRules.get(rules) ?? byNodes.get(nodeIds.join(" "));
    if (pool === undefined) {
      pool = { keyspaces: [settings.name], nodeIds, stored: undefined };
      byNodes.set(nodeIds.join(" "), pool);
    } else pool.keyspaces.push(settings.name);
    byRules.set(rules, pool);
    const hasMostReplicas = replicas > (pool.stored?.replicas ?? 0);
    if (settings.dataKind === "local" && hasMostReplicas) pool.stored = { keyspaceId, replicas };
  }
  return [...byNodes.values()];
}

/** `general` are the nodes that name no keyspace, and so serve all. */
function nodesByKeyspace(root: RootState): {
  general: NodeRecord[];
  named: Map<string, NodeRecord[]>;
} {
  const general: NodeRecord[] = [];
  const named = new Map<string, NodeRecord[]>();
  for (const node of root.nodes.values()) {
    const { keyspaces } = nodeProfile(root, node.nodeId);
    if (keyspaces.length === 0) general.push(node);
    for (const name of keyspaces) {
      if (!named.has(name)) named.set(name, []);
      named.get(name)?.push(node);
    }
  }
  return { general, named };
}

function idsWithLabels(
  nodes: readonly NodeRecord[],
  { requiredLabels }: PlacementPolicy,
): string[] {
  const hasLabels = ({ labels }: NodeRecord): boolean =>
    requiredLabels.every(({ name, value }) =>
      labels.some((label) => label.name === name && label.value === value),
    );
  return nodes
    .filter(hasLabels)
    .map(({ nodeId }) => nodeId)
    .sort(compareStrings);
}
