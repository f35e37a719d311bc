/**
 * The owner's end of one session with a node that has a copy. After any failure the session is
 * abandoned, because the owner no longer knows what the copy has. The next one asks.
 */

import { limited } from "../../client/wait.ts";
import type { Holding } from "../holding.ts";
import {
  type Batch,
  type Confirm,
  fromFrame,
  type Open,
  REPLY,
  type Reply,
  REQUEST,
  type Request,
  type Reset,
  toFrame,
} from "../messages.ts";
import type { MoverContext, Peer } from "../ports.ts";

type Unnumbered<T> = T extends unknown ? Omit<T, "session" | "sequence"> : never;

interface Link extends Peer {
  readonly timeoutMs: () => number;
  readonly signal: AbortSignal;
}

export class Session {
  /** What the other node had when the session began. */
  readonly holdings: readonly Holding[];
  readonly incarnation: number;
  hasReaders = false;
  readonly #id: string;
  readonly #call: (request: Request) => Promise<Reply>;
  #sequence = 0;

  private constructor(
    opened: Extract<Reply, { kind: "opened" }>,
    call: (request: Request) => Promise<Reply>,
  ) {
    this.holdings = opened.holdings;
    this.incarnation = opened.incarnation;
    this.#id = opened.session;
    this.#call = call;
  }

  static async open(context: MoverContext, peer: Link, open: Open): Promise<Session> {
    const call = (request: Request): Promise<Reply> => exchange(context, peer, request);
    const reply = await call(open);
    if (reply.kind !== "opened") throw new Error(`${peer.address} did not open a session`);
    return new Session(reply, call);
  }

  /** False: a store that replicates by itself has not reached the position yet. */
  async send(request: Unnumbered<Reset | Batch | Confirm>): Promise<boolean> {
    const reply = await this.#call({ ...request, session: this.#id, sequence: ++this.#sequence });
    if (reply.kind === "done") this.hasReaders = reply.hasReaders;
    return reply.kind === "done";
  }
}

async function exchange(context: MoverContext, peer: Link, request: Request): Promise<Reply> {
  const { address, signal } = peer;
  signal.throwIfAborted();
  const timeoutMs = peer.timeoutMs();
  const sent = context.endpoint.send(peer, toFrame(REQUEST, request), timeoutMs);
  const ended = await limited(sent, context.timers, timeoutMs, signal);
  if (ended.kind !== "answered") throw new Error(`${address} did not answer in ${timeoutMs} ms`);
  const reply = fromFrame(REPLY, ended.value);
  if (reply.kind === "refused") throw new Error(`${address} refused: ${reply.why}`);
  return reply;
}
