/**
 * Each node's fair share of one resource, as one keyspace sees it (decision 0124). Shares follow
 * the capacities, with three exceptions. A share stays within the node's stated limit while other
 * nodes can take the difference. A node that other keyspaces overload by themselves is left out of
 * the average, or its load would hide the differences among all the other nodes. So is a light node
 * that can be sent no data, or all the others would seem overloaded for as long as that lasts.
 */

import { LOAD_TUNING, type LoadedNode } from "./picture.ts";

export interface Claim {
  readonly capacity: number;
  /** Infinity: there is none. */
  readonly limit: number;
  /** What other keyspaces use on the node. */
  readonly others: number;
  /** What the node uses, if it can be given no more. */
  readonly closedAt?: number | undefined;
}

/** Each pass can only lower or raise the share of all remaining nodes alike, so few are needed. */
const PASSES_MAX = 4;

/** `total` is the use of all keyspaces on these nodes. Using less than `noise` is always fair. */
export function fairShares(claims: readonly Claim[], total: number, noise: number): number[] {
  const { startAbove } = LOAD_TUNING;
  let [capacity, limits] = [0, 0];
  for (const claim of claims)
    [capacity, limits] = [capacity + claim.capacity, limits + claim.limit];
  // A node begins to shed load when it reaches its limit. If all must be above that, all are alike.
  const limitScale = Math.max(1 / startAbove, total / limits);
  const even = total / capacity;
  let perCapacity = even;
  const shareOf = (claim: Claim): number =>
    Math.min(perCapacity * claim.capacity, limitScale * claim.limit);
  for (let pass = 0; pass < PASSES_MAX; pass++) {
    let [left, sharing] = [total, 0];
    for (const claim of claims) {
      const share = shareOf(claim);
      if (claim.others > startAbove * share) left -= claim.others;
      else if (claim.closedAt !== undefined && claim.closedAt < share) left -= claim.closedAt;
      else if (share < perCapacity * claim.capacity) left -= share;
      else sharing += claim.capacity;
    }
    if (sharing === 0 || sharing === capacity) break;
    perCapacity = Math.max(left / sharing, Math.min(even, (noise * claims.length) / capacity));
  }
  return claims.map(shareOf);
}

/**
 * The nodes' limits are their capacities if no node states a capacity, and all that have reported
 * state a limit. A node without a figure counts as the mean of the others.
 */
export function capacitiesOf(nodes: readonly LoadedNode[]): number[] {
  const areLimited = nodes.every((node) => node.capacity === 0 && node.requestsMax !== 0);
  const all = nodes.map((node) => (areLimited ? (node.requestsMax ?? 0) : node.capacity));
  const stated = all.filter((capacity) => capacity > 0);
  const usual = stated.length === 0 ? 1 : stated.reduce((a, b) => a + b) / stated.length;
  return all.map((capacity) => capacity || usual);
}
