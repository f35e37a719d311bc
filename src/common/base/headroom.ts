/**
 * Headroom: the share of the nodes' capacity that is in use, now and after the worst loss.
 * It assumes that load and data can be spread evenly over the nodes that remain.
 */

export interface Carrier {
  /** Empty: none was stated. */
  readonly zone: string;
  readonly capacity: number;
}

/** Requests per second or bytes that some nodes must carry. */
export interface Demand {
  /** Of one copy. */
  readonly amount: number;
  /** No two copies may share a node or a zone. With too few of those, there are fewer copies. */
  readonly copies: number;
}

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

/** undefined unless every node states its capacity. */
export function headroomOf(nodes: readonly LoadedNode[]): Headroom | undefined {
  if (nodes.length === 0 || nodes.some((node) => node.maxRequestsPerSecond === 0)) return undefined;
  const amount = nodes.reduce((sum, node) => sum + node.requestsPerSecond, 0);
  const carriers = nodes.map(({ maxRequestsPerSecond: capacity, zone }) => ({ zone, capacity }));
  return headroomFor({ amount, copies: 1 }, carriers);
}

/** Nodes without a zone are lost together, as one zone. */
export function headroomFor(demand: Demand, carriers: readonly Carrier[]): Headroom {
  const without = (isLost: (one: Carrier) => boolean): number =>
    shareUsed(
      demand,
      carriers.filter((one) => !isLost(one)),
    );
  // If every zone has a copy, a smaller zone may be the one that cannot replace its largest node.
  const largestByZone = new Map<string, Carrier>();
  const zones = new Map<string, number>();
  for (const one of carriers.toSorted((a, b) => b.capacity - a.capacity)) {
    if (!largestByZone.has(one.zone)) largestByZone.set(one.zone, one);
    zones.set(one.zone, (zones.get(one.zone) ?? 0) + one.capacity);
  }
  const nodes = [...largestByZone.values()].slice(0, demand.copies + 1);
  const [largestZone] = [...zones].sort(([, a], [, b]) => b - a);
  return {
    now: shareUsed(demand, carriers),
    nodeLost: Math.max(...nodes.map((lost) => without((one) => one === lost))),
    zoneLost: without(({ zone }) => zone === largestZone?.[0]),
  };
}

/**
 * The share of its capacity that the fullest zone or node must use. Each takes at most one whole
 * copy, so however large the first few are, the others must carry the remaining copies.
 */
export function shareUsed({ amount, copies }: Demand, carriers: readonly Carrier[]): number {
  if (carriers.length === 0) return Infinity;
  if (amount === 0) return 0;
  const capacities = capacitiesByPlace(carriers).sort((a, b) => b - a);
  const placed = Math.min(copies, capacities.length);
  let left = capacities.reduce((sum, capacity) => sum + capacity, 0);
  let share = 0;
  for (const [at, capacity] of capacities.slice(0, placed).entries()) {
    share = Math.max(share, ((placed - at) * amount) / left);
    left -= capacity;
  }
  return share;
}

/** A place can hold one copy of a range. It is a zone, or a node that has none. */
export function capacitiesByPlace(carriers: readonly Carrier[]): number[] {
  const places = new Map<string | Carrier, number>();
  for (const one of carriers) {
    const place = one.zone || one;
    places.set(place, (places.get(place) ?? 0) + one.capacity);
  }
  return [...places.values()];
}
