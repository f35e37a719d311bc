/**
 * The owner's end of one session with a node that has a copy. After any failure the session is
 * abandoned, because the owner no longer knows what the copy has. The next one asks.
 */

import { expectReply } from "../exchange.ts";
import type { SharedHolding } from "../holdings/holding.ts";
import {
  type Batch,
  type Confirm,
  HORIZON_SUFFIX,
  type Question,
  type Reply,
  type ReplyOf,
  type Request,
  type Reset,
  ROOM_MARK,
  type SizeNotice,
} from "../messages.ts";

type Unnumbered<T> = T extends unknown ? Omit<T, "session" | "sequence"> : never;
type Call = (request: Request) => Promise<Reply>;

export class Session {
  readonly id: string;
  /** What the other node had when the session began. */
  readonly holdings: readonly SharedHolding[];
  readonly incarnation: number;
  readonly #call: Call;
  #sequence = 0;

  constructor(opened: Omit<ReplyOf<"opened">, "kind">, call: Call) {
    this.id = opened.session;
    this.holdings = opened.holdings;
    this.incarnation = opened.incarnation;
    this.#call = call;
  }

  /** The other node knows its free space, and wants the size of a new copy before its data. */
  get wantsSize(): boolean {
    return this.id.endsWith(ROOM_MARK + HORIZON_SUFFIX);
  }

  nextSequence(): number {
    return ++this.#sequence;
  }

  /** False: a store that replicates by itself has not reached the position yet. */
  async send(request: Unnumbered<Reset | SizeNotice | Batch | Confirm>): Promise<boolean> {
    const reply = await this.#call({ ...request, session: this.id, sequence: this.nextSequence() });
    return reply.kind === "done";
  }

  /** A staged patch ends with its session, so one lost frame should not end that. */
  async stage(batch: Unnumbered<Batch>): Promise<void> {
    await this.#insist({ ...batch, session: this.id, sequence: this.nextSequence() });
  }

  async ask<Kind extends Reply["kind"]>(
    question: Unnumbered<Question>,
    kind: Kind,
  ): Promise<ReplyOf<Kind>> {
    // A large range takes thousands of questions, and one lost frame should not start it over.
    return expectReply(kind, await this.#insist({ ...question, session: this.id }));
  }

  #insist(request: Request): Promise<Reply> {
    const once = (): Promise<Reply> => this.#call(request);
    return once().catch(once).catch(once);
  }
}
