/**
 * Knocks at a peer with a smaller id that does not dial: it may never have heard of this server,
 * and whoever could tell it may be gone (decision 0033). A knock is a Hello in the wrong direction.
 * The peer learns the servers from it and refuses it; the stream is still the peer's to open.
 */

import { DialAttempt } from "./dial-attempt.ts";
import type { PeerLocation } from "./peer-location.ts";
import type { NetworkContext, PeerLink } from "../stream/peer-link.ts";

export class Knocker {
  readonly #link: PeerLink;
  readonly #context: NetworkContext;
  readonly #location: PeerLocation;
  #isClosed = false;
  /** Ends what is under way: a knock, or the wait before the next one. */
  #cancel: () => void = () => {};

  constructor(link: PeerLink, location: PeerLocation, context: NetworkContext) {
    this.#link = link;
    this.#location = location;
    this.#context = context;
    this.#wait();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel();
  }

  #wait(): void {
    if (this.#isClosed) return;
    const { timers, tuning } = this.#context;
    this.#cancel = timers.after(tuning.knockMs, () => this.#knock());
  }

  #knock(): void {
    const link = this.#link;
    const context = this.#context;
    const again = (): void => this.#wait();
    const { standing } = context;
    // Nobody needs a removed one to dial, and its address may be another's by now.
    const isMissed = !link.isReachable && !standing.isRemoved(link.peer);
    // A founder has its address to tell, and learns from a refusal why it is not dialled.
    const isFounder = !standing.isJoined && standing.peerAddress !== undefined;
    if (!isMissed || (standing.servers() === undefined && !isFounder)) return again();
    const attempt = new DialAttempt({
      link,
      address: this.#location.next(),
      hello: link.hello(1),
      context,
      onAccepted: () => {},
      onFailed: again,
      onBroken: again,
    });
    this.#cancel = () => attempt.cancel();
  }
}
