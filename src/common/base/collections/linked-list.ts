/**
 * A doubly linked list, for members that come and go with every request. A long-lived Set does that
 * badly: V8 keeps replacing its table in the old generation, and each discarded table keeps its
 * members alive until the next full collection.
 */

/** A member's place in a list. */
export interface Link {
  /** Further calls do nothing. */
  remove(): void;
}

class Entry<Value> implements Link {
  readonly value: Value | undefined;
  previous: Entry<Value> = this;
  next: Entry<Value> = this;

  constructor(value: Value | undefined) {
    this.value = value;
  }

  remove(): void {
    this.previous.next = this.next;
    this.next.previous = this.previous;
    this.previous = this.next = this;
  }
}

export class LinkedList<Value> {
  /** The entries form a ring through this one, which has no value. */
  readonly #head = new Entry<Value>(undefined);

  get isEmpty(): boolean {
    return this.#head.next === this.#head;
  }

  get first(): Value | undefined {
    return this.#head.next.value;
  }

  push(value: Value): Link {
    const entry = new Entry(value);
    entry.previous = this.#head.previous;
    entry.next = this.#head;
    entry.previous.next = entry;
    this.#head.previous = entry;
    return entry;
  }

  shift(): Value | undefined {
    const { next } = this.#head;
    next.remove();
    return next.value;
  }

  /** Oldest first. */
  toArray(): Value[] {
    const values: Value[] = [];
    for (let at = this.#head.next; at !== this.#head; at = at.next) values.push(at.value as Value);
    return values;
  }
}
