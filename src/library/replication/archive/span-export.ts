/**
 * The export of one span at its owner: snapshot pages, with the writes in between. The tail hands
 * those over as they happen, so the export does not depend on how far the log reaches back.
 */

import { type Bytes, bytesToHex } from "../../../common/base/bytes.ts";
import { compareEndKeys, type Span, spanContains } from "../../../common/base/span.ts";
import type { ReplicatedRange } from "../owner/replicated-range.ts";
import { type Entry, entryBytes, type LoggedChange } from "../range-mover.ts";
import { PAGE_BYTES, remainingKey } from "../store/reading.ts";
import type { Tail } from "../store/tail.ts";

/** With a page, this fits into one frame. */
const CHANGED_BYTES_MAX = 32 * 1024 * 1024;
/** The heap that a waiting entry takes beside its key and value, roughly. */
const SLOT_BYTES = 200;

export interface Step {
  readonly entries: readonly Entry[];
  readonly changed: readonly Entry[];
  readonly isLast: boolean;
}

export class SpanExport {
  readonly replicated: ReplicatedRange;
  readonly #tail: Tail;
  readonly #span: Span;
  /** By key: the latest write since the last step. */
  readonly #changed = new Map<string, Entry>();
  #changedBytes = 0;
  /** Where the next page begins. undefined: a page is being read, so every write may matter. */
  #nextKey: Bytes | undefined;
  #failure: string | undefined;

  constructor(tail: Tail, replicated: ReplicatedRange, span: Span) {
    this.replicated = replicated;
    this.#tail = tail;
    this.#span = span;
    this.#nextKey = span.startKey;
    replicated.observers.add(this.#observe);
  }

  /** Call it only after the previous step has succeeded, and was not the last. */
  async step(): Promise<Step> {
    const { namespace } = this.replicated.range;
    const rest = { startKey: this.#nextKey as Bytes, endKey: this.#span.endKey };
    this.#nextKey = undefined;
    const page = await this.#tail.store.snapshot({ namespace, span: rest }, PAGE_BYTES);
    // The page may show any write up to here, and the tail has now passed on each of those.
    await this.#tail.pull();
    if (this.#failure !== undefined) throw new Error(this.#failure);
    const nextKey = remainingKey(page.nextKey, this.#span);
    const changed = [...this.#changed.values()].filter(
      ({ key }) => compareEndKeys(key, nextKey) < 0,
    );
    this.#forgetChanges();
    this.#nextKey = nextKey;
    if (!(await this.replicated.replicate(false))) {
      throw new Error("the range's replicas have not confirmed its writes");
    }
    return { entries: page.entries, changed, isLast: nextKey === undefined };
  }

  end(why = "the export has ended"): void {
    this.#failure ??= why;
    this.replicated.observers.delete(this.#observe);
    this.#forgetChanges();
  }

  #forgetChanges(): void {
    this.#changed.clear();
    this.#changedBytes = 0;
  }

  readonly #observe = (change: LoggedChange | undefined): void => {
    if (change === undefined) {
      return this.end("writes overran the store's change log, which needs to be larger");
    }
    for (const entry of change.entries) {
      const { key } = entry;
      if (!spanContains(this.#span, key) || compareEndKeys(key, this.#nextKey) >= 0) continue;
      const name = bytesToHex(key);
      const old = this.#changed.get(name);
      this.#changedBytes += entryBytes(entry) + (old ? -entryBytes(old) : SLOT_BYTES);
      this.#changed.set(name, entry);
    }
    if (this.#changedBytes > CHANGED_BYTES_MAX) {
      this.end("over 32 MiB were written between two pages, so writes outrun the export");
    }
  };
}
