/**
 * Which servers each metadata shard should be on: a pure planner, run by the root's leader. A move
 * for balance strictly evens out the replica counts, so moving comes to an end.
 */

import type { GroupId, ServerId } from "../../../../common/base/brands.ts";
import type { ShardPlacement } from "../../../machine/root/types.ts";

type Placed = Pick<ShardPlacement, "serverIds" | "isPinned" | "isMoving">;

export interface ShardServersView {
  /** Ascending by group. undefined: the shard is not placed, and so on all servers. */
  readonly shards: ReadonlyMap<GroupId, Placed | undefined>;
  /** The groups of an open split. */
  readonly splitting: readonly GroupId[];
  /** The shards that have lost their quorum, and so cannot move. */
  readonly dead: readonly GroupId[];
  /** The servers that may hold shards. */
  readonly eligible: readonly ServerId[];
  readonly reachable: readonly ServerId[];
  /** For each shard. 0: shards only leave servers that are not eligible. */
  readonly replicas: number;
}

export interface ShardMove extends Omit<Placed, "isMoving"> {
  readonly group: GroupId;
}

/** Repairs come first. Other moves go one at a time, and the newest shard first. */
export function planShardMove(view: ShardServersView): ShardMove | undefined {
  const { eligible, reachable, replicas } = view;
  const shards = [...view.shards].filter(([group]) => !view.splitting.includes(group));
  const isUp = ({ serverIds }: Placed): boolean => serverIds.every((id) => reachable.includes(id));
  for (const [group, placed] of shards) {
    if (placed === undefined) continue;
    const kept = placed.serverIds.filter((id) => eligible.includes(id));
    const size = Math.min(Math.max(placed.serverIds.length, 3), eligible.length);
    if (kept.length === size && size === placed.serverIds.length) continue;
    const serverIds = emptiest(view, group, size, kept);
    if (serverIds !== undefined) return { group, serverIds, isPinned: placed.isPinned };
  }
  // A move that waits for a dead shard, or for a server that is down, holds no other up.
  const live = shards.filter(([group]) => !view.dead.includes(group));
  if (replicas === 0 || live.some(([, placed]) => placed?.isMoving && isUp(placed)))
    return undefined;
  for (const [group, placed] of live.toReversed()) {
    const stays =
      placed === undefined ? eligible.length <= replicas : placed.isPinned || !isUp(placed);
    const serverIds = stays
      ? undefined
      : emptiest(view, group, Math.min(replicas, eligible.length), []);
    if (serverIds !== undefined && serverIds.join() !== placed?.serverIds.join()) {
      return { group, serverIds, isPinned: false };
    }
  }
  return undefined;
}

/** Fills `kept` up. Among equals, a server that has the shard keeps it. undefined: too few. */
function emptiest(
  { eligible, reachable, shards }: ShardServersView,
  group: GroupId,
  size: number,
  kept: readonly ServerId[],
): ServerId[] | undefined {
  const weightOf = (server: ServerId): number =>
    [...shards]
      .filter(([, placed]) => placed?.serverIds.includes(server))
      .reduce((sum, [other]) => sum + (other === group ? -0.5 : 1), 0);
  const free = eligible
    .filter((id) => reachable.includes(id) && !kept.includes(id))
    .toSorted((a, b) => weightOf(a) - weightOf(b) || a - b);
  const chosen = [...kept, ...free].slice(0, size);
  return chosen.length < size ? undefined : chosen.toSorted((a, b) => a - b);
}
