/**
 * Where a peer is looked for. The root records an address only while it has a leader, and electing
 * one may need the very server that has moved. So what a peer says of itself comes first, and the
 * address in this server's configuration is tried too, in case both have moved.
 */

/**
 * The configured address gets only one attempt in so many. It is usually just out of date, and
 * copies of a running cluster must hear from the originals before they find each other.
 */
const LISTED_EVERY = 6;

export class PeerLocation {
  readonly #listed: string | undefined;
  #recorded: string;
  #announced: string | undefined;
  #misses = 0;

  constructor(recorded: string, listed: string | undefined) {
    this.#recorded = recorded;
    this.#listed = listed;
  }

  /** The best address that is known. */
  get address(): string {
    return this.#announced ?? this.#recorded;
  }

  /** The address for the next attempt to connect. */
  next(): string {
    return ++this.#misses % LISTED_EVERY === 0 ? (this.#listed ?? this.address) : this.address;
  }

  /** Takes the root's address, and returns whether the best address has changed. */
  record(address: string): boolean {
    if (address === this.#recorded) return false;
    const hasMoved = address !== this.address;
    this.#recorded = address;
    this.found(undefined);
    return hasMoved;
  }

  /** The peer was heard. It may have announced an address. */
  found(announced: string | undefined): void {
    this.#announced = announced;
    this.#misses = 0;
  }
}
