/**
 * The linearizability check of one key. Its client makes one call at a time, but may give up on a
 * write, which can then take effect at any later time. A value is a list of unique marks, and every
 * write returns the value that it found, so the search for a legal order needs no backtracking.
 */

import { must } from "../../properties/must.ts";
import { WRITES_KEPT } from "./properties.ts";

export interface Write {
  readonly kind: "append" | "put" | "delete";
  /** Unique, and ends with a comma. */
  readonly mark: string;
  /** How often it may take effect: once, unless its receipt is gone and its age was not stated. */
  allowed: number;
  /** How often it was seen to take effect. */
  seen: number;
  /** What it had found, according to its first acknowledgement. */
  found?: string;
}

/** The empty text stands for a key that is absent. */
export function valueAfter({ kind, mark }: Write, value: string): string {
  return { append: value + mark, put: mark, delete: "" }[kind];
}

export class KeyHistory {
  readonly #name: string;
  readonly #writes: Write[] = [];
  /** The latest value that the client knows of. */
  #value = "";
  /** Whether the client has seen no change since it began its latest write. */
  #isUnchanged = true;

  constructor(name: string) {
    this.#name = name;
  }

  begin(kind: Write["kind"], id: number): Write {
    const write = { kind, mark: `${kind[0]}${id},`, allowed: 0, seen: 0 };
    this.#writes.push(write);
    this.#isUnchanged = true;
    return write;
  }

  /** Takes an answer to the latest write, or to a repeat of it. */
  acknowledge(write: Write, found: string): void {
    const isSame = found === (write.found ?? found) || write.allowed > 1;
    must(isSame, WRITES_KEPT, `${this.#name}: a repeat of ${write.mark} has another result`);
    write.found ??= found;
    // Otherwise the result may be from a receipt that is older than what the client has seen since.
    if (!this.#isUnchanged) return;
    write.seen++;
    this.observe(found);
    this.#value = valueAfter(write, found);
    this.#isUnchanged = false;
  }

  observe(value: string): void {
    const writes = this.#writesTo(value);
    must(writes !== undefined, WRITES_KEPT, `a client saw that ${this.describe(value)}`);
    for (const write of writes) write.seen++;
    this.#isUnchanged &&= value === this.#value;
    this.#value = value;
  }

  /** Whether a read could return this value now. */
  permits(value: string): boolean {
    return this.#writesTo(value) !== undefined;
  }

  describe(value: string): string {
    return `${this.#name} is "${value.slice(-60)}" after it was "${this.#value.slice(-60)}"`;
  }

  /** The fewest unacknowledged writes that lead to the value. undefined: none do. */
  #writesTo(value: string): Write[] | undefined {
    if (value === this.#value) return [];
    const open = this.#writes.flatMap((write) =>
      Array.from({ length: write.allowed - write.seen }, () => write),
    );
    const take = (isWanted: (write: Write) => boolean): Write | undefined => {
      const at = open.findIndex(isWanted);
      return at < 0 ? undefined : open.splice(at, 1)[0];
    };
    const isExtended = value.startsWith(this.#value);
    const marks = value.slice(isExtended ? this.#value.length : 0).match(/[^,]+,/g) ?? [];
    const writes = marks.map((mark) => take((write) => write.mark === mark));
    if (!isExtended && writes[0]?.kind !== "put")
      writes.push(take(({ kind }) => kind === "delete"));
    return writes.every((write) => write !== undefined) ? writes : undefined;
  }
}
