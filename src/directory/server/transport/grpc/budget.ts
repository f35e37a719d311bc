/**
 * One resource that clients share (streams, bytes of requests, bytes of answers): how much each
 * connection holds, and how much all of them hold.
 */

export class Budget<Holder> {
  readonly eachMax: number;
  readonly totalMax: number;
  readonly #held = new Map<Holder, number>();
  #total = 0;

  constructor(limits: { readonly eachMax: number; readonly totalMax: number }) {
    this.eachMax = limits.eachMax;
    this.totalMax = limits.totalMax;
  }

  get total(): number {
    return this.#total;
  }

  open(holder: Holder): void {
    this.#held.set(holder, 0);
  }

  /** Frees all that the holder has. Later changes for it are ignored. */
  close(holder: Holder): void {
    this.#total -= this.heldBy(holder);
    this.#held.delete(holder);
  }

  /** A negative amount gives back. */
  add(holder: Holder, amount: number): void {
    const held = this.#held.get(holder);
    if (held === undefined) return;
    this.#held.set(holder, held + amount);
    this.#total += amount;
  }

  heldBy(holder: Holder): number {
    return this.#held.get(holder) ?? 0;
  }

  hasRoom(holder: Holder): boolean {
    return this.#total < this.totalMax && this.heldBy(holder) < this.eachMax;
  }

  largestHolder(): Holder | undefined {
    let largest: Holder | undefined;
    let most = 0;
    for (const [holder, held] of this.#held) if (held > most) [largest, most] = [holder, held];
    return largest;
  }
}
