/**
 * Passes each frame that arrives at a node's transfer port to its part of the mover.
 */

import type { Incarnation } from "../../common/base/brands.ts";
import type { ArchiveService } from "./archive/archive-service.ts";
import type { CheckInParts } from "./check-in.ts";
import { isComplete } from "./holdings/holding.ts";
import {
  type Frame,
  fromFrame,
  REPLY,
  type Reply,
  REQUEST,
  type Request,
  toFrame,
} from "./messages.ts";
import { messageOf, NoRoom } from "./ports.ts";
import type { DataRange } from "./range-mover.ts";
import type { Owners } from "./replica/owners.ts";
import type { Receiver } from "./replica/receiver.ts";

export interface Serving extends CheckInParts {
  readonly receiver: Receiver;
  readonly owners: Owners;
  readonly archives: ArchiveService;
}

/** Never rejects. */
export async function serveFrame(
  serving: Serving,
  frame: Frame,
  callerId: string | undefined,
): Promise<Frame> {
  const { pace, stopped, tail } = serving;
  try {
    stopped.throwIfAborted();
    const request = fromFrame(REQUEST, frame);
    const reply = await pace.serve(request, () => answer(serving, request, callerId));
    // Received receipts enter the log, and the tail must not fall behind it.
    if (reply.kind === "done" || reply.kind === "bundled") tail?.pull().catch(() => {});
    return toFrame(REPLY, reply);
  } catch (error) {
    const refusal = toFrame(REPLY, { kind: "refused", why: messageOf(error) });
    return error instanceof NoRoom ? { ...refusal, hasNoRoom: true } : refusal;
  }
}

function answer(
  serving: Serving,
  request: Request,
  callerId: string | undefined,
): Reply | Promise<Reply> {
  const { archives, links, owner, owners, pace, receiver, storeError, owned } = serving;
  if ("pass" in request) return archives.serve(request);
  if (callerId === "") throw new Error("the caller is not a storage node");
  const senderId =
    "ownerId" in request ? request.ownerId : "nodeId" in request ? request.nodeId : callerId;
  if ((callerId ?? senderId) !== senderId) throw new Error(`the caller is not node ${senderId}`);
  if (request.kind === "open") return receiver.open(request);
  if (request.kind === "bundle") return receiver.serveAll(request, callerId);
  if (request.kind === "share") return pace.answer(request);
  if (request.kind === "forks") return forksOf(serving, request);
  if (request.kind === "leaving") {
    links.find(request.nodeId)?.onLeaving(request.incarnation as Incarnation);
    return { kind: "done", hasReaders: false };
  }
  if (request.kind === "damaged") {
    const sessions = new Set<string | undefined>(request.sessions);
    for (const one of owned.all().flatMap(({ members }) => members.followers))
      if (one.name.nodeId === senderId && sessions.has(one.liveSession?.id)) one.onProcess(0);
    return { kind: "done", hasReaders: false };
  }
  if (request.kind !== "heartbeat") return receiver.serve(request, callerId);
  if (request.toNodeId !== owner.nodeId) throw new Error(`this is node ${owner.nodeId}`);
  owners.onHeartbeat(request, (id) => receiver.session(id, request.ownerId));
  const state = { hasReaders: receiver.hasReaders, isStoreFailing: storeError() !== undefined };
  links.onHeartbeat(request);
  return { kind: "timed", incarnation: owner.incarnation, ...state, times: serving.delays.own };
}

/** An owner knows its forks only once it has claimed the range. */
function forksOf({ holdings, owned }: Serving, range: DataRange): Reply {
  const held = holdings.overlapping(range).filter(isComplete);
  const replicated = held[0] && owned.at(held[0].keyspace, range.span.startKey);
  if (replicated?.isReady !== true) throw new Error("this node does not serve the range");
  return { kind: "forks", forks: held.flatMap(({ forks }) => forks ?? []) };
}
