import { expect, test } from "vitest";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import type { RangeMover } from "../../../src/index.ts";
import { checkRangeMover, MemoryStore, type MoverUnderTest } from "../../../src/testing/index.ts";

const LOG_BYTES = 128 * 1024;

type Flaw = (store: MemoryStore) => Partial<RangeMover>;

function openMemory(flaw: Flaw = () => ({})): MoverUnderTest {
  const store = new MemoryStore({ logBytes: LOG_BYTES });
  const mover: RangeMover = {
    snapshot: (range, maxBytes) => store.snapshot(range, maxBytes),
    changes: (range, after, maxBytes) => store.changes(range, after, maxBytes),
    apply: (changes) => store.apply(changes),
    drop: (range) => store.drop(range),
    receipt: (id) => store.receipt(id),
    ...flaw(store),
  };
  return { mover, write: (change) => store.write(change) };
}

test("the store in memory conforms", async () => {
  await expect(checkRangeMover(openMemory)).resolves.toBeUndefined();
});

const FLAWS: [what: string, rule: string, flaw: Flaw][] = [
  [
    "ignores the range's end",
    "snapshot returns exactly",
    (store) => ({
      snapshot: (range, max) =>
        store.snapshot({ ...range, span: { ...range.span, endKey: undefined } }, max),
    }),
  ],
  [
    "returns a range in one page",
    "snapshot keeps to its page size",
    (store) => ({
      snapshot: (range) => store.snapshot(range, Infinity),
    }),
  ],
  [
    "does not log deletions",
    "changes returns the range's writes",
    (store) => ({
      changes: async (...args) => {
        const page = await store.changes(...args);
        return { ...page, changes: page.changes.filter(({ entries }) => entries[0]?.value) };
      },
    }),
  ],
  [
    "repeats the change at the position",
    "changes returns the range's writes",
    (store) => ({
      changes: (range, after, max) => store.changes(range, Math.max(0, after - 1), max),
    }),
  ],
  [
    "hides a truncated log",
    "changes says when the log",
    (store) => ({
      changes: async (...args) => ({ ...(await store.changes(...args)), isTruncated: false }),
    }),
  ],
  [
    "applies changes in reverse",
    "apply writes in order",
    (store) => ({
      apply: (changes) => store.apply(changes.toReversed()),
    }),
  ],
  [
    "loses the receipts of a copy",
    "apply keeps receipts",
    (store) => ({
      apply: (changes) => store.apply(changes.map((one) => ({ ...one, receipt: undefined }))),
    }),
  ],
  [
    "drops the whole namespace",
    "drop removes the range",
    (store) => ({
      drop: (range) => store.drop({ ...range, span: WHOLE_SPAN }),
    }),
  ],
  [
    "keeps the receipts of a dropped range",
    "drop removes the range",
    (store) => ({
      drop: async ({ namespace, span }) => {
        const entries = [...store.entries(namespace, span)].map(({ key }) => ({
          key,
          value: undefined,
        }));
        await store.apply([{ namespace, entries }]);
      },
    }),
  ],
];

test.each(FLAWS)("the suite rejects a store that %s", async (_what, rule, flaw) => {
  await expect(checkRangeMover(() => openMemory(flaw))).rejects.toThrow(`- ${rule}`);
});

test("the suite rejects a store whose log does not survive a restart", async () => {
  const forgetful = (): MoverUnderTest => {
    const before = openMemory();
    const reopen = async (): Promise<MoverUnderTest> => {
      const after = openMemory();
      const { entries } = await before.mover.snapshot({ namespace: "kv", span: WHOLE_SPAN }, 1e6);
      await after.mover.apply([{ namespace: "kv", entries }]);
      return after;
    };
    return { ...before, reopen };
  };
  await expect(checkRangeMover(forgetful)).rejects.toThrow("survive a restart");
});
