/**
 * The conformance suite for RangeMover. It runs against any test framework, because it only throws.
 * It cannot see a missing fsync or a batch that a power failure would tear.
 */

import assert from "node:assert/strict";
import { type Bytes, bytesToHex, compareBytes } from "../../common/base/bytes.ts";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import { Prng } from "../../common/base/prng.ts";
import { spanContains, WHOLE_SPAN } from "../../common/base/span.ts";
import { messageOf } from "../../library/replication/ports.ts";
import {
  type Change,
  type DataRange,
  type Entry,
  type LoggedChange,
  type RangeMover,
  type Receipt,
  type ReceiptTable,
  voidReceipt,
} from "../../library/replication/range-mover.ts";
import { wholeBytes } from "../../library/replication/store/space.ts";

export interface MoverUnderTest {
  readonly mover: RangeMover;
  /** The store's own write, as a handler would make it. */
  write(change: Change): void | Promise<void>;
  /** Closes the store and opens its data again. Without it, restarts are not checked. */
  reopen?(): Promise<MoverUnderTest>;
  close?(): void | Promise<void>;
}

/** Opens a new, empty store. */
export type OpenMover = () => MoverUnderTest | Promise<MoverUnderTest>;

const ALL: DataRange = { namespace: "kv", span: WHOLE_SPAN };
const MIDDLE: DataRange = { namespace: "kv", span: { startKey: of(2), endKey: of(4) } };
/** The empty key, prefixes of each other, both bounds of MIDDLE, and bytes that are not UTF-8. */
const KEYS = [[], [1], [1, 255], [2], [2, 0], [2, 47], [3, 200], [4], [4, 0], [255, 255]].map(
  (key) => of(...key),
);
const OTHER_NAMESPACES = ["k", "kv2", "kv@7", "#holdings"];
const BIG = 1024 * 1024;
const END = Number.MAX_SAFE_INTEGER;
const PAGES_MAX = 1_000;

type Check = (store: MoverUnderTest, open: OpenMover) => Promise<void>;

const CHECKS: Readonly<Record<string, Check>> = {
  "snapshot returns exactly the range, in key order": async (store) => {
    await fill(store);
    same(await snapshotOf(store, ALL, BIG), entriesIn(ALL));
    same(await snapshotOf(store, MIDDLE, BIG), entriesIn(MIDDLE));
  },

  "snapshot keeps to its page size, and its pages miss nothing": async (store) => {
    await fill(store);
    const { entries } = await store.mover.snapshot(ALL, 1);
    assert(entries.length >= 1 && entries.length <= 2, `1 byte gave ${entries.length} entries`);
    same(await snapshotOf(store, ALL, 1), entriesIn(ALL));
  },

  "changes returns the range's writes and deletions, in order and page by page": async (store) => {
    await fill(store);
    const deletion = { key: of(2), value: undefined };
    await store.write({ namespace: "kv", entries: [deletion] });
    const page = await store.mover.changes(MIDDLE, 0, 1);
    assert(page.changes.length <= 2 && page.backlogBytes > 0, "a page of 1 byte has no backlog");
    for (const maxBytes of [1, BIG]) {
      const { changes } = await changesOf(store, MIDDLE, 0, maxBytes);
      same(entriesOf(changes), [...entriesIn(MIDDLE), deletion]);
    }
  },

  "changes ends at the store's latest position, whichever range was written": async (store) => {
    await fill(store);
    const { position } = await changesOf(store, MIDDLE, 0, BIG);
    await store.write({ namespace: "kv2", entries: [{ key: of(9), value: of(9) }] });
    const later = await changesOf(store, MIDDLE, position, BIG);
    assert(later.changes.length === 0 && later.position > position, "the position stood still");
    assert.equal((await store.mover.changes(MIDDLE, END, 1)).position, later.position);
  },

  "a write of several keys is one change, cut to the range with its receipt": async (store) => {
    const receipt = { id: "one", key: of(1), result: of(7) };
    await store.write({ namespace: "kv", entries: entriesIn(ALL), receipt });
    const [whole, ...more] = (await changesOf(store, ALL, 0, 1)).changes;
    same([whole?.entries, whole?.receipt, more], [entriesIn(ALL), receipt, []]);
    const [part] = (await changesOf(store, MIDDLE, 0, 1)).changes;
    same([part?.entries, part?.receipt], [entriesIn(MIDDLE), undefined]);
    same([await store.mover.receipt("one"), await store.mover.receipt("o")], [receipt, undefined]);
  },

  "changes says when the log no longer reaches back": async (store) => {
    await overrunLog(store);
    const { changes, isTruncated } = await store.mover.changes(ALL, 0, BIG);
    assert.equal(isTruncated, changes.length < 32, `${changes.length} of 32 changes are left`);
  },

  "freeBytes, if the store has it, is a number of bytes": async ({ mover }) => {
    if (typeof mover.freeBytes !== "function") return;
    const bytes: unknown = await mover.freeBytes();
    assert(wholeBytes(bytes) !== undefined, `it gave the ${typeof bytes} ${String(bytes)}`);
  },

  "apply writes in order, deletes, and keeps empty values": async (store) => {
    const set = (key: number, value?: Bytes): Change => {
      return { namespace: "kv", entries: [{ key: of(key), value }] };
    };
    await store.mover.apply([set(1, of(1)), set(2, of(2)), set(3), set(1), set(2, of())]);
    same(await snapshotOf(store, ALL, BIG), set(2, of()).entries);
  },

  "apply keeps receipts, and passes them on to the next copy": async (store) => {
    const receipt = { id: "one", key: of(3), result: of(7) };
    await store.mover.apply([{ namespace: "kv", entries: [], receipt }]);
    same(await store.mover.receipt("one"), receipt);
    same((await changesOf(store, MIDDLE, 0, BIG)).changes[0]?.receipt, receipt);
  },

  "drop removes the range with its receipts, and nothing else": async (store) => {
    await fill(store);
    const [inside, outside] = [2, 4].map((key) => ({ id: `r${key}`, key: of(key), result: of() }));
    for (const receipt of [inside, outside]) {
      await store.write({ namespace: "kv", entries: [], receipt });
    }
    for (let times = 0; times < 2; times++) await store.mover.drop(MIDDLE);
    const rest = entriesIn(ALL).filter(({ key }) => !spanContains(MIDDLE.span, key));
    same(await snapshotOf(store, ALL, BIG), rest);
    same([await store.mover.receipt("r2"), await store.mover.receipt("r4")], [undefined, outside]);
    const { changes } = await changesOf(store, ALL, 0, BIG);
    same(
      changes.flatMap(({ receipt }) => receipt ?? []),
      [outside],
    );
    await store.mover.drop(ALL);
    for (const namespace of OTHER_NAMESPACES) {
      same(await snapshotOf(store, { ...ALL, namespace }, BIG), entriesIn(ALL));
    }
  },

  "a receipt table takes over from the log, until its range is dropped": async (store) => {
    const table = store.mover.receiptTable;
    if (typeof table?.reachMs !== "function") return;
    const all = KEYS.map((key, at) => ({ id: `r${at}`, key, result: of(at) }));
    const voided = { id: "voided", key: of(2), result: of(7) };
    for (const receipt of [...all, voided]) {
      await store.write({ namespace: "kv", entries: [], receipt });
    }
    await store.mover.apply([{ namespace: "kv", entries: [], receipt: voidReceipt(voided) }]);
    await overrunLog(store);
    // The log is too large for this check.
    if ((await store.mover.receipt("voided")) !== undefined) return;
    const isInside = ({ key }: Receipt): boolean => spanContains(MIDDLE.span, key);
    for (const one of all) same((await table.get("kv", one))?.result, one.result);
    same(await receiptsOf(table, MIDDLE), all.filter(isInside));
    await store.mover.drop(MIDDLE);
    same(
      await receiptsOf(table, ALL),
      all.filter((one) => !isInside(one)),
    );
  },

  "a copy that is made during writes ends up equal": async (source, open) => {
    const copy = await open();
    try {
      await copyDuringWrites(source, copy);
      same(await snapshotOf(copy, ALL, BIG), await snapshotOf(source, ALL, BIG));
    } finally {
      await copy.close?.();
    }
  },
};

/**
 * Checks a store, and throws an AggregateError that names every rule it breaks. Give the store a
 * change log of 64 to 256 KiB, so that the checks see it truncated.
 */
export async function checkRangeMover(open: OpenMover): Promise<void> {
  const failures: Error[] = [];
  const run = async (rule: string, check: (held: { store: MoverUnderTest }) => Promise<void>) => {
    const held = { store: await open() };
    await check(held).catch((cause: unknown) => {
      failures.push(new Error(`${rule}: ${messageOf(cause)}`, { cause }));
    });
    await held.store.close?.();
  };
  for (const [rule, check] of Object.entries(CHECKS)) {
    await run(rule, ({ store }) => check(store, open));
  }
  await run("data, receipts and the log survive a restart", checkRestart);
  if (failures.length === 0) return;
  const lines = failures.map(({ message }) => `- ${message.split("\n")[0]}`);
  throw new AggregateError(failures, ["the store breaks these rules:", ...lines].join("\n"));
}

async function checkRestart(held: { store: MoverUnderTest }): Promise<void> {
  const before = held.store;
  if (before.reopen === undefined) return;
  const receipt = { id: "one", key: of(1), result: of(7) };
  await before.mover.apply([{ namespace: "kv", entries: entriesIn(ALL), receipt }]);
  const { position } = await changesOf(before, ALL, 0, BIG);
  await before.write({ namespace: "kv", entries: entriesIn(MIDDLE) });
  const store = (held.store = await before.reopen());
  same(await snapshotOf(store, ALL, BIG), entriesIn(ALL));
  same(await store.mover.receipt("one"), receipt);
  await store.write({ namespace: "kv", entries: entriesIn(ALL) });
  const { changes } = await changesOf(store, ALL, position, BIG);
  same(entriesOf(changes), [...entriesIn(MIDDLE), ...entriesIn(ALL)]);
}

/** As the library does it: changes and pages in turn, while writes race with both. */
async function copyDuringWrites(source: MoverUnderTest, copy: MoverUnderTest): Promise<void> {
  const prng = Prng.fromSeed(1);
  const writeOne = async (count: number): Promise<void> => {
    const key = KEYS[Math.floor(prng.nextFraction() * KEYS.length)] ?? of();
    const value = prng.nextFraction() < 0.3 ? undefined : of(count);
    await source.write({ namespace: "kv", entries: [{ key, value }] });
  };
  await fill(source);
  let { position } = await source.mover.changes(ALL, END, 1);
  let startKey: Bytes | undefined = of();
  for (let round = 0; round <= KEYS.length; round++) {
    const writing =
      round < KEYS.length && Promise.all([0, 1, 2].map((n) => writeOne(3 * round + n)));
    const logged = await changesOf(source, ALL, position, 1);
    await copy.mover.apply(logged.changes);
    position = logged.position;
    if (startKey !== undefined) {
      const span = { startKey, endKey: undefined };
      const { entries, nextKey } = await source.mover.snapshot({ ...ALL, span }, 1);
      await copy.mover.apply([{ namespace: "kv", entries }]);
      startKey = nextKey;
    }
    await writing;
  }
}

async function fill(store: MoverUnderTest): Promise<void> {
  for (const entry of entriesIn(ALL)) await store.write({ namespace: "kv", entries: [entry] });
  for (const namespace of OTHER_NAMESPACES) {
    await store.mover.apply([{ namespace, entries: entriesIn(ALL) }]);
  }
}

async function overrunLog(store: MoverUnderTest): Promise<void> {
  const entries = [{ key: of(2), value: new Uint8Array(16 * 1024) }];
  for (let count = 0; count < 32; count++) await store.write({ namespace: "kv", entries });
}

async function receiptsOf(table: ReceiptTable, range: DataRange): Promise<Receipt[]> {
  const all: Receipt[] = [];
  while (all.length < PAGES_MAX) {
    const page = await table.page(range, all.at(-1), 1);
    if (page.length === 0) return all;
    all.push(...page.map(({ id, key, result }) => ({ id, key, result })));
  }
  throw new Error("the table's pages do not advance");
}

async function snapshotOf(store: MoverUnderTest, range: DataRange, max: number): Promise<Entry[]> {
  const entries: Entry[] = [];
  let { span } = range;
  for (;;) {
    const page = await store.mover.snapshot({ ...range, span }, max);
    entries.push(...page.entries);
    if (page.nextKey === undefined) return entries;
    assert(compareBytes(page.nextKey, span.startKey) > 0, "nextKey does not advance");
    span = { ...span, startKey: page.nextKey };
  }
}

async function changesOf(
  store: MoverUnderTest,
  range: DataRange,
  after: number,
  maxBytes: number,
): Promise<{ changes: LoggedChange[]; position: number }> {
  const changes: LoggedChange[] = [];
  let position = after;
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const page = await store.mover.changes(range, position, maxBytes);
    assert(!page.isTruncated, "the log is truncated after a few small writes");
    for (const change of page.changes) {
      assert(change.position > position, `position ${change.position} follows ${position}`);
      position = change.position;
      changes.push(change);
    }
    assert(page.position >= position, "the page's position lies before one of its changes");
    position = page.position;
    if (page.backlogBytes === 0) return { changes, position };
  }
  throw new Error("the backlog never reaches 0");
}

function entriesIn({ span }: DataRange): Entry[] {
  return KEYS.filter((key) => spanContains(span, key)).map((key) => ({
    key,
    value: of(0, ...key),
  }));
}

function entriesOf(changes: readonly Change[]): Entry[] {
  return changes.flatMap(({ entries }) => entries);
}

function of(...bytes: number[]): Bytes {
  return Uint8Array.from(bytes);
}

/** Compares as text, so that a Buffer equals a Uint8Array and the message shows both sides. */
function same(actual: unknown, expected: unknown): void {
  const [found, wanted] = [actual, expected].map(toText);
  assert(found === wanted, `found ${found}, expected ${wanted}`);
}

function toText(value: unknown): string {
  if (value instanceof Uint8Array) return `0x${bytesToHex(value)}`;
  if (Array.isArray(value)) return `[${value.map(toText).join(" ")}]`;
  if (typeof value !== "object" || value === null) return String(value);
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  const texts = fields.map(([name, field]) => `${name}=${toText(field)}`);
  return `{${texts.toSorted(compareStrings).join(" ")}}`;
}
