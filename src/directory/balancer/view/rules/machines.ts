/**
 * The machine rule: a range's copies go to as many machines as there are (decision 0158). Unlike
 * the zone rule it never keeps a copy from being made. An unknown machine is shared with nobody.
 */

/** The machines of nodes, by node id. */
export interface Machines {
  get(nodeId: string): string | undefined;
}

interface Placement {
  readonly machines?: Machines | undefined;
}

interface Copies {
  readonly copyIds: readonly string[];
}

/** How many other copies share the node's machine, once `fromNodeId` has given its copy up. */
export function mateCount(
  { machines }: Placement,
  { copyIds }: Copies,
  nodeId: string,
  fromNodeId?: string,
): number {
  const machine = machines?.get(nodeId);
  if (machine === undefined) return 0;
  const isMate = (id: string): boolean =>
    id !== nodeId && id !== fromNodeId && machines?.get(id) === machine;
  return copyIds.filter(isMate).length;
}

/** Those of the nodes whose machines have the fewest of the range's remaining copies. */
export function leastShared<Node extends { readonly nodeId: string }>(
  placement: Placement,
  range: Copies,
  nodes: readonly Node[],
  fromNodeId: string | undefined,
): readonly Node[] {
  const counts = nodes.map(({ nodeId }) => mateCount(placement, range, nodeId, fromNodeId));
  const least = counts.reduce((a, b) => Math.min(a, b), Infinity);
  return nodes.filter((_, at) => counts[at] === least);
}

/** Positive if the move spreads the range's copies further, and negative if it gathers them. */
export function spreadGain(
  placement: Placement,
  range: Copies,
  { fromNodeId, toNodeId }: Readonly<Record<"fromNodeId" | "toNodeId", string>>,
): number {
  const before = mateCount(placement, range, fromNodeId);
  return before - mateCount(placement, range, toNodeId, fromNodeId);
}

/** Whether any two of the nodes run on one machine. */
export function shareMachine(machines: Machines, nodeIds: Iterable<string>): boolean {
  const seen = new Set<string>();
  for (const nodeId of nodeIds) {
    const machine = machines.get(nodeId);
    if (machine === undefined) continue;
    if (seen.has(machine)) return true;
    seen.add(machine);
  }
  return false;
}
