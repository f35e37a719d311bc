/**
 * One request to another node's mover, and its reply.
 */

import { limited } from "../client/wait.ts";
import {
  fromFrame,
  REPLY,
  type Reply,
  type ReplyOf,
  REQUEST,
  type Request,
  toFrame,
} from "./messages.ts";
import { type MoverContext, NoRoom, type Peer } from "./ports.ts";

/** A large frame gets more time, as if it travelled at this rate. */
const BYTES_PER_MS = 1_000;

/** Throws if the node refuses the request, or does not answer in time. */
export async function exchange(
  {
    endpoint,
    stopped,
    timers,
  }: Pick<MoverContext, "endpoint" | "timers"> & { readonly stopped?: AbortSignal },
  peer: Peer,
  request: Request,
  timeoutMs: number,
): Promise<Reply> {
  stopped?.throwIfAborted();
  const frame = toFrame(REQUEST, request);
  const limitMs = Math.ceil(timeoutMs) + Math.floor(frame.payload.length / BYTES_PER_MS);
  const ended = await limited(endpoint.send(peer, frame, limitMs), timers, limitMs, stopped);
  if (ended.kind !== "answered") throw new Error(`${peer.address} did not answer in ${limitMs} ms`);
  const reply = fromFrame(REPLY, ended.value);
  if (reply.kind !== "refused") return reply;
  if (ended.value.hasNoRoom === true) throw new NoRoom(reply.why);
  throw new Error(`${peer.address} refused: ${reply.why}`);
}

export function expectReply<Kind extends Reply["kind"]>(kind: Kind, reply: Reply): ReplyOf<Kind> {
  if (reply.kind !== kind) throw new Error(`the reply is "${reply.kind}" instead of "${kind}"`);
  return reply as ReplyOf<Kind>;
}
