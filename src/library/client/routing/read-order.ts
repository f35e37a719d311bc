/**
 * The order in which a read that may be stale tries a range's copies.
 */

import type { Knowledge } from "./knowledge.ts";
import type { CachedRoute } from "./map/packed-route.ts";
import type { Target } from "./map/targets.ts";

export interface ReadOrder {
  /** The last one is tried first. After all of them, the read goes to the owner as any other. */
  readonly targets: Target[];
  /** A replica was left out, because it is silent or its address is unknown. */
  readonly isPartial: boolean;
}

/**
 * In-sync replicas come first, in a random order. An owner that takes its turn goes first as often
 * as each of them, so that all copies share a hot key.
 */
export function readOrder(
  { map, terms, world }: Knowledge,
  route: CachedRoute,
  ownerTakesTurn: boolean,
): ReadOrder {
  const nowMs = world.clock.nowMs();
  const isReachable = ({ address, silence }: Target): boolean =>
    address !== undefined && nowMs - (silence?.lastMs ?? -Infinity) > terms.leaseDurationMs;
  const replicas = route.descriptor.replicas
    .filter(({ nodeId }) => nodeId !== route.nodeId)
    .map(({ inSync, nodeId }) => {
      const rank = Number(inSync) + world.prng.nextFraction();
      return { inSync, rank, target: map.targets.of(nodeId) };
    });
  const reachable = replicas
    .filter(({ target }) => isReachable(target))
    .sort((a, b) => a.rank - b.rank);
  const targets = reachable.map(({ target }) => target);
  const first = reachable.at(-1);
  if (ownerTakesTurn && first?.inSync === true && route.nodeId !== undefined) {
    const owner = map.targets.of(route.nodeId);
    if (isReachable(owner) && 1 + world.prng.nextFraction() > first.rank) targets.push(owner);
  }
  return { targets, isPartial: reachable.length < replicas.length };
}
