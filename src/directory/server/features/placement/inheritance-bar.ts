/**
 * Keeps the shard's list of the nodes that inherit no ranges at a restart (law 44) equal to the
 * nodes whose crashes the leader is watching.
 */

import { automaticKeyspaces, type ViewSource } from "../../../balancer/view/read-cluster.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { type BarInheritance, barOf, NO_BAR } from "../../../machine/shard/grants/inheritance.ts";

/** With more nodes crashing than this, the release is at fault, and moving ranges does not help. */
const NODES_MAX = 1_000;

/** Returns the command that is due, if one is. */
export function nextBar({ observations, root, shard }: ViewSource): BarInheritance[] {
  const crashing = observations.blame.watchedNodeIds();
  const automatic = crashing.length === 0 ? [] : automaticKeyspaces(root, shard);
  const watched = automatic.length === 0 ? [] : crashing;
  const nodeIds = watched.slice(0, NODES_MAX).toSorted(compareStrings);
  const keyspaceIds = automatic.map(({ terms }) => terms.keyspaceId);
  const [wanted, present] = [
    nodeIds.length === 0 ? NO_BAR : { nodeIds, keyspaceIds },
    barOf(shard),
  ];
  const isSame =
    wanted.nodeIds.join() === present.nodeIds.join() &&
    wanted.keyspaceIds.join() === present.keyspaceIds.join();
  return isSame ? [] : [{ kind: "barInheritance", ...wanted }];
}
