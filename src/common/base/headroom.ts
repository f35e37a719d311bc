/**
 * Headroom: the share of the nodes' capacity that is in use, now and after the worst loss.
 * It assumes that the load can be spread evenly over the nodes that remain.
 */

interface LoadedNode {
  readonly zone: string;
  readonly requestsPerSecond: number;
  readonly maxRequestsPerSecond: number;
}

/** Infinity: no capacity would be left. */
export interface Headroom {
  readonly now: number;
  readonly nodeLost: number;
  readonly zoneLost: number;
}

/** undefined unless every node states its capacity. Nodes without a zone count as one zone. */
export function headroomOf(nodes: readonly LoadedNode[]): Headroom | undefined {
  if (nodes.length === 0 || nodes.some((node) => node.maxRequestsPerSecond === 0)) return undefined;
  const zones = new Map<string, number>();
  let [demand, capacity, largestNode] = [0, 0, 0];
  for (const { maxRequestsPerSecond, requestsPerSecond, zone } of nodes) {
    demand += requestsPerSecond;
    capacity += maxRequestsPerSecond;
    largestNode = Math.max(largestNode, maxRequestsPerSecond);
    zones.set(zone, (zones.get(zone) ?? 0) + maxRequestsPerSecond);
  }
  const without = (lost: number): number =>
    lost < capacity ? demand / (capacity - lost) : Infinity;
  return {
    now: without(0),
    nodeLost: without(largestNode),
    zoneLost: without(Math.max(...zones.values())),
  };
}
