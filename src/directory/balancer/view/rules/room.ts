/**
 * Whether a storage node has room for a new copy, as far as the leader knows (law 52).
 */

import {
  bytesText,
  diskSpaceText,
  type NodeRoom,
  REFUSED_COPIES_MAX,
} from "../../../../common/base/room.ts";
import type { NodeView } from "../cluster.ts";
import type { CopiedRange } from "../copies.ts";

/** Whether the node may accept a copy of the range. The leader does not know most ranges' sizes. */
export function hasRoomFor({ nodeId, room }: NodeView, range: CopiedRange): boolean {
  // The room that a node states leaves out what it has set aside for the copies under way.
  if (room === undefined || range.move?.toNodeId === nodeId) return true;
  const neededBytes = neededBytesOf(room, range);
  const hadCopy = range.retiredIds.includes(nodeId) && range.lostMsAt(nodeId) < Infinity;
  if (neededBytes === undefined && hadCopy) return true;
  if ((neededBytes ?? 1) <= room.roomBytes) return true;
  return (neededBytes ?? 1) <= room.urgentRoomBytes && range.isBelowMinInSync?.() === true;
}

/** Whether nothing is known against a copy of any range. */
export function hasRoomForAny({ room }: NodeView): boolean {
  if (room === undefined) return true;
  return room.roomBytes > 0 && room.refused.every((one) => one.neededBytes <= room.roomBytes);
}

/** A full list may have dropped the range, which then counts as its smallest entry. */
function neededBytesOf({ refused }: NodeRoom, { rangeId }: CopiedRange): number | undefined {
  const own = refused.find((one) => one.rangeId === rangeId);
  if (own !== undefined || refused.length < REFUSED_COPIES_MAX) return own?.neededBytes;
  return Math.min(...refused.map(({ neededBytes }) => neededBytes));
}

/** Why the node gets no copy of the range, if `hasRoomFor` is false. */
export function noRoomText({ nodeId, room }: NodeView, range: CopiedRange): string {
  const own = room?.refused.find(({ rangeId }) => rangeId === range.rangeId);
  const size = own === undefined || own.neededBytes <= 1 ? "" : ` of ${bytesText(own.neededBytes)}`;
  const space = room === undefined ? "" : ` (it has ${diskSpaceText(room)})`;
  return `${nodeId} has no room for a copy${size}${space}`;
}

export const ROOM_REMEDY = "free or add disk space, or start another storage node with a mover";
