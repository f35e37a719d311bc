/**
 * Error texts for moves and range replicas. A grant, split or merge can get some of them, so they
 * use the general reasons. The move calls replace BOUNDS_STAY with NO_SUCCESSOR.
 */

import type { Phrase, Phrases } from "../../calls/refusals.ts";

const conflict = (text: Phrase["text"]): Phrase => ({ reason: "BOUNDS_STAY", text });

type MoveRefusal =
  | "moveNotFound"
  | "moveUnderWay"
  | "moveCutOver"
  | "rangeUnowned"
  | "alreadyThere"
  | "noCopy"
  | "noMover"
  | "oldNode"
  | "copyDeleting"
  | "sameZone"
  | "tooManyMoves"
  | "notInSync"
  | "copiesDiffer";

export const MOVE_PHRASES: Phrases<MoveRefusal> = {
  moveNotFound: {
    reason: "NOT_FOUND",
    text: (id) => `there is no move ${id}; \`cadastre move list\` shows those that are remembered`,
  },
  moveUnderWay: conflict(
    (id) => `move ${id} of the range has not settled; wait for it, or abort or reverse it`,
  ),
  moveCutOver: conflict(
    (id) => `move ${id} has cut over and cannot be aborted; reverse it, or start a move back`,
  ),
  rangeUnowned: conflict((id) => `range ${id} has no owner to send its data; grant it first`),
  alreadyThere: conflict((id) => `${id} has the range already; name another node`),
  noCopy: conflict((id) => `${id} has no copy of the range; \`cadastre range get\` lists them`),
  noMover: conflict(
    (id) =>
      `storage node ${id} cannot send or receive data; start it with a mover, or with a ` +
      "copy_address if it is on Heartbeat",
  ),
  oldNode: conflict(
    (id) =>
      `storage node ${id} cannot keep the copies of --min-in-sync; use a current library node`,
  ),
  copyDeleting: conflict((id) => `${id} is deleting its old copy of the range; try again shortly`),
  sameZone: conflict(
    (id) => `${id} has a copy in the same zone; choose another zone, or add --allow-same-zone`,
  ),
  tooManyMoves: conflict(
    (id) => `${id === "" ? "the cluster" : id} is at its limit of moves; wait for one to cut over`,
  ),
  notInSync: {
    reason: "UNTRUSTED",
    text: (id) =>
      `${id} has no in-sync copy of the range; use \`cadastre move start\`, or accept the loss ` +
      "with `cadastre node re-onboard`",
  },
  copiesDiffer: conflict(
    (id) => `range ${id} and the one after it have replicas on different nodes; move those first`,
  ),
};
