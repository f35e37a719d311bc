/**
 * One request's draft of its key's state: the stored entries with the request's changes on top. It
 * knows nothing of turns or of the request's outcome. states.ts opens it, and commits or drops it.
 */

import { type Bytes, compareBytes, concatBytes } from "../../../common/base/bytes.ts";
import type { Entry } from "../../replication/range-mover.ts";
import { Rejection } from "../../request/context.ts";
import type { RowPage } from "../../request/key-state.ts";
import { type Stamp, type StateKeys, stampToValue, valueToStamp } from "./entries.ts";
import {
  CHANGED_BYTES_MAX,
  CHANGED_ROWS_MAX,
  KEY_STATE_BYTES_MAX,
  PAGE_BYTES,
  tooLarge,
} from "./limits.ts";
import type { StoreView } from "./state-store.ts";

/** No name has this byte, so it sorts after all names with a given beginning. */
const AFTER_ALL = Uint8Array.of(0xff);
const NEXT_KEY = Uint8Array.of(0);

export class Draft {
  readonly keys: StateKeys;
  readonly #view: Promise<StoreView>;
  /** By name. undefined deletes the row. */
  readonly #changes = new Map<string, Buffer | undefined>();
  /** The stored sizes of rows that were read, which a commit would otherwise read again. */
  readonly #sizes = new Map<string, number>();
  #changedBytes = 0;
  /** Set if the request has changed the alarm. A time of undefined deletes it. */
  #alarm: { readonly atMs: number | undefined; readonly kept: Stamp | undefined } | undefined;
  /** Set once the head has been read. */
  #stored: { readonly head: Stamp | undefined } | undefined;

  constructor(keys: StateKeys, view: Promise<StoreView>) {
    this.keys = keys;
    this.#view = view;
  }

  get isChanged(): boolean {
    return this.#changes.size > 0 || this.#alarm !== undefined;
  }

  /** undefined: the key has no state. */
  async storedVersion(): Promise<string | undefined> {
    await this.#read([]);
    return this.#stored?.head?.version;
  }

  async storedAlarm(): Promise<Stamp | undefined> {
    const [value] = await this.#read([this.keys.alarm]);
    return valueToStamp(value);
  }

  async get(name: string): Promise<Buffer | undefined> {
    if (this.#changes.has(name)) return copyOf(this.#changes.get(name));
    const [value] = await this.#read([this.keys.row(name)]);
    if (this.#sizes.size < CHANGED_ROWS_MAX) this.#sizes.set(name, sizeOf(name, value));
    return value;
  }

  /** Changes nothing if it throws. */
  set(name: string, value: Buffer | undefined): void {
    const changes = this.#changes;
    const bytes = this.#changedBytes + sizeOf(name, value) - sizeOf(name, changes.get(name));
    if (bytes > CHANGED_BYTES_MAX)
      throw tooLarge("what the request writes", CHANGED_BYTES_MAX, "use several requests");
    if (changes.size >= CHANGED_ROWS_MAX && !changes.has(name)) {
      const message = `the request changes over ${CHANGED_ROWS_MAX} rows; use several requests`;
      throw new Rejection("INVALID", message);
    }
    changes.set(name, value);
    this.#changedBytes = bytes;
  }

  /** With `kept`, it is that alarm at another time, and not a new one. */
  setAlarm(atMs: number | undefined, kept?: Stamp): void {
    this.#alarm = { atMs, kept };
  }

  async list(prefix: string, after: string, limit: number): Promise<RowPage> {
    const { keys } = this;
    const first = keys.row(prefix);
    const resumed = concatBytes(keys.row(after), NEXT_KEY);
    const startKey = compareBytes(first, resumed) < 0 ? resumed : first;
    const endKey = concatBytes(first, AFTER_ALL);
    if (compareBytes(startKey, endKey) >= 0) return { rows: [], next: undefined };
    const changes = [...this.#changes];
    // The request may have deleted some rows of the page.
    const wanted = limit + changes.filter(([, value]) => value === undefined).length;
    const page = await (await this.#view).page({ startKey, endKey }, PAGE_BYTES, wanted);
    const last = page.nextKey && page.entries.at(-1)?.key;
    const byName = new Map(page.entries.map((entry) => [keys.nameOf(entry.key), entry]));
    for (const [name, value] of changes) {
      const key = keys.row(name);
      const isInPage = compareBytes(key, startKey) >= 0 && compareBytes(key, last ?? endKey) <= 0;
      if (isInPage) byName.set(name, { key, value: copyOf(value) });
    }
    const rows = [...byName]
      .toSorted(([, a], [, b]) => compareBytes(a.key, b.key))
      .flatMap(([name, { value }]) =>
        value === undefined ? [] : { name, value: value as Buffer },
      );
    const next = rows.length > limit ? rows[limit - 1]?.name : last && keys.nameOf(last);
    return { rows: rows.slice(0, limit), next };
  }

  /**
   * The entries that commit the draft. The first is the head, which is deleted with the last of a
   * key's state. An alarm is stored no earlier than `nowMs`, so it enters the index near its front.
   */
  async entries(version: string, nowMs: number): Promise<[head: Entry, ...Entry[]]> {
    const { keys } = this;
    const unread = [...this.#changes.keys()].filter((name) => !this.#sizes.has(name));
    const values = await this.#read(unread.map((name) => keys.row(name)));
    unread.forEach((name, at) => this.#sizes.set(name, sizeOf(name, values[at])));
    const before = this.#stored?.head?.amount ?? 0;
    const entries: Entry[] = [];
    let amount = before + this.#changedBytes;
    for (const [name, value] of this.#changes) {
      amount -= this.#sizes.get(name) ?? 0;
      entries.push({ key: keys.row(name), value });
    }
    if (amount > before && amount > KEY_STATE_BYTES_MAX) {
      const remedy = "delete rows, or spread them over several keys";
      throw tooLarge("the size of the key's rows", KEY_STATE_BYTES_MAX, remedy);
    }
    const { atMs, kept } = this.#alarm ?? {};
    if (this.#alarm !== undefined) {
      const stamp =
        atMs === undefined ? atMs : { version, ...kept, amount: Math.ceil(Math.max(atMs, nowMs)) };
      entries.push({ key: keys.alarm, value: stamp && stampToValue(stamp) });
    }
    const isKept = amount > 0 || (this.#alarm ? atMs : await this.storedAlarm()) !== undefined;
    // After an accepted loss, the head may not have counted every row.
    const head = isKept ? stampToValue({ amount: Math.max(0, amount), version }) : undefined;
    return [{ key: keys.head, value: head }, ...entries];
  }

  /** The first read brings the head along. */
  async #read(keys: readonly Bytes[]): Promise<readonly (Buffer | undefined)[]> {
    const view = await this.#view;
    if (this.#stored !== undefined) return keys.length === 0 ? [] : view.get(keys);
    const values = await view.get([...keys, this.keys.head]);
    this.#stored = { head: valueToStamp(values[keys.length]) };
    return values;
  }
}

function sizeOf(name: string, value: Bytes | undefined): number {
  return value === undefined ? 0 : Buffer.byteLength(name) + value.length;
}

function copyOf(value: Buffer | undefined): Buffer | undefined {
  return value && Buffer.from(value);
}
