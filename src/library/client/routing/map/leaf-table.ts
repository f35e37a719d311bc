/**
 * The leaves in key order, and the way from a key to its route: the root leads to a *shelf*, some
 * hundred neighbouring leaves whose keys have a beginning in common, that to a leaf's slot.
 *
 * Each level is one array: objects would lie all over the heap, each a further trip to memory.
 */

import { type Bytes, compareBytes, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import { type Block, keyAt, rowCount } from "./block.ts";
import { commonLength, headOf, HeadTable } from "./heads.ts";
import type { CachedRoute, Legend } from "./packed-route.ts";
import { Slots } from "./slots.ts";

/** When a shelf's keys get another beginning in common, all its heads are worked out anew. */
const SHELF_LEAVES_MAX = 256;
const SHELF_LEAVES_MIN = 64;
const SPREAD_ARGUMENTS_MAX = 10_000;

export class LeafTable {
  readonly #leaves: Block[] = [];
  /** Of the leaves' first keys. They lead to slots. */
  readonly #shelved = new HeadTable((at) => this.#leaves[at] as Block);
  /** Of the shelves' first keys. They lead to leaves; one more entry to the end of those. */
  readonly #root: HeadTable = new HeadTable(
    (shelf) => this.#leaves[this.#root.nextAt(shelf)] as Block,
    this.#shelved,
  );
  /** Of the first keys of all leaves but the first. The root's heads begin behind it. */
  #prefix: Bytes = EMPTY_BYTES;
  readonly #slots = new Slots();

  /** One leaf at least. */
  constructor(leaves: readonly Block[]) {
    this.#root.splice(0, 0, 2);
    this.splice(0, 0, leaves);
  }

  /** Changed in place by {@link splice}. */
  get leaves(): readonly Block[] {
    return this.#leaves;
  }

  /** undefined: the key lies in a gap. */
  routeOf(key: Bytes, legend: Legend): CachedRoute | undefined {
    const at = this.floor(key);
    return this.#slots.routeOf(this.#shelved.linkAt(at), this.#leaves[at] as Block, key, legend);
  }

  /** Which leaf has the key. */
  floor(key: Bytes): number {
    const prefix = this.#prefix;
    if (startsWith(key, prefix)) return HeadTable.floor(this.#root, key, prefix.length);
    return compareBytes(key, prefix) < 0 ? 0 : this.#leaves.length - 1;
  }

  /** Replaces leaves by others that together have the same span. */
  splice(from: number, count: number, made: readonly Block[]): void {
    const [leaves, shelved] = [this.#leaves, this.#shelved];
    for (let at = from; at < from + count; at++) this.#slots.giveBack(shelved.nextAt(at));
    spliceAll(leaves, from, count, made);
    shelved.splice(from, count, made.length);
    for (let at = from; at < from + made.length; at++) {
      const leaf = leaves[at] as Block;
      shelved.setLink(at, this.#slots.take(), this.#commonBytes(at, at + 1));
      const rows = rowCount(leaf) - Number(at + 1 < leaves.length);
      this.#slots.write(shelved.linkAt(at), leaf, rows);
    }
    if (count !== 1 || made.length !== 1) this.#reshelve(from, count, made.length - count);
  }

  /** After a splice, of which the root knows nothing yet. Small shelves join their neighbours. */
  #reshelve(from: number, count: number, growth: number): void {
    const root = this.#root;
    const shelves = root.count - 1;
    let first = 0;
    while (first + 1 < shelves && root.nextAt(first + 1) <= from) first++;
    let end = first + 1;
    while (root.nextAt(end) < from + count) end++;
    for (let at = end; at <= shelves; at++) {
      root.setLink(at, root.nextAt(at) + growth, root.skippedAt(at));
    }
    const isSmall = (): boolean => root.nextAt(end) - root.nextAt(first) < SHELF_LEAVES_MIN;
    while (first > 0 && isSmall()) first--;
    while (end < shelves && isSmall()) end++;
    const starts = this.#shelfStarts(root.nextAt(first), root.nextAt(end));
    const isRecut = starts.length > 1 || end - first > 1;
    const [endLeaf, skippedBefore] = [root.nextAt(end), root.skippedAt(first)];
    root.splice(first, end - first, starts.length);
    starts.forEach((start, at) => {
      const next = starts[at + 1] ?? endLeaf;
      root.setLink(first + at, start, this.#commonBytes(start, next));
      const skipped = root.skippedAt(first + at);
      const areOthersKept = !isRecut && skipped === skippedBefore;
      const [low, high] = areOthersKept ? [from, from + count + growth] : [start, next];
      for (let leaf = low; leaf < high; leaf++) {
        this.#shelved.setHead(leaf, headOf(this.#firstKey(leaf), skipped));
      }
    });
    if (isRecut) this.#writeRootHeads();
  }

  /** The first and the last leaf of all stand alone: their keys have nothing in common. */
  #shelfStarts(from: number, end: number): number[] {
    const innerFrom = Math.max(from, 1);
    const innerEnd = Math.min(end, this.#leaves.length - 1);
    const leaves = innerEnd - innerFrom;
    const length = Math.ceil(leaves / SHELF_LEAVES_MAX);
    const starts = Array.from(
      { length },
      (_, at) => innerFrom + Math.floor((at * leaves) / length),
    );
    return [...new Set([from, ...starts, ...(innerEnd < end ? [innerEnd] : [])])];
  }

  #writeRootHeads(): void {
    const [root, last] = [this.#root, this.#leaves.length - 1];
    this.#prefix = this.#firstKey(last).slice(0, this.#commonBytes(Math.min(1, last), last));
    root.setHead(0, -1);
    for (let shelf = 1; shelf < root.count - 1; shelf++) {
      root.setHead(shelf, headOf(this.#firstKey(root.nextAt(shelf)), this.#prefix.length));
    }
  }

  /** In all keys from one leaf's first to another's, or to +inf behind the last. */
  #commonBytes(from: number, to: number): number {
    return to < this.#leaves.length ? commonLength(this.#firstKey(from), this.#firstKey(to)) : 0;
  }

  #firstKey(at: number): Bytes {
    return keyAt(this.#leaves[at] as Block, 0);
  }
}

/** As few as there can be, and of the same length but for one item. */
export function evenParts<T>(items: readonly T[], lengthMax: number): T[][] {
  const count = Math.ceil(items.length / lengthMax);
  const bound = (part: number): number => Math.floor((part * items.length) / count);
  return Array.from({ length: count }, (_, part) => items.slice(bound(part), bound(part + 1)));
}

function spliceAll<T>(items: T[], from: number, count: number, made: readonly T[]): void {
  for (let at = 0; at < made.length; at += SPREAD_ARGUMENTS_MAX) {
    items.splice(from + at, at === 0 ? count : 0, ...made.slice(at, at + SPREAD_ARGUMENTS_MAX));
  }
}

function startsWith(key: Bytes, prefix: Bytes): boolean {
  if (key.length < prefix.length) return false;
  let difference = 0;
  for (let at = 0; at < prefix.length; at++)
    difference |= (key[at] as number) ^ (prefix[at] as number);
  return difference === 0;
}
