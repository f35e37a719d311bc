// A scan proves that it has shown every range of the span, or throws.
import { expect, test } from "vitest";
import { ok } from "../../../src/common/base/result.ts";
import type { ScanInput } from "../../../src/library/client/scan.ts";
import type { HashFunction, KeyspaceRecord, RangeRecord } from "../../../src/common/wire/api.ts";
import { FakeNetwork, header, type RecordFields, record, refuse, span } from "./support.ts";

interface Page {
  readonly ranges: readonly RecordFields[];
  readonly revision?: number;
}

/** Answers the ids of what was shown, and why the scan broke off. */
async function scan(
  pages: readonly Page[],
  input: Partial<ScanInput> = {},
  hashFunction?: HashFunction,
): Promise<string[]> {
  const network = new FakeNetwork();
  let at = 0;
  let keyspacePages = 0;
  network.serve(["a:1"], (method) => {
    if (method === "listKeyspaces") {
      // The keyspace is on the second page.
      const isFirst = keyspacePages++ === 0;
      const keyspaces = isFirst ? [] : [{ name: "k", hashFunction } as KeyspaceRecord];
      return ok({
        header: header({ revision: 50 }),
        keyspaces,
        nextPageToken: isFirst ? "more" : "",
      });
    }
    const page = method === "listRanges" ? pages[at++] : undefined;
    if (page === undefined) return refuse("COMPACTED");
    const ranges: RangeRecord[] = page.ranges.map((fields) => record(fields));
    const nextPageToken = at < pages.length ? `page${at}` : "";
    return ok({ header: header({ revision: page.revision ?? 50 }), ranges, nextPageToken });
  });
  const shown: string[] = [];
  try {
    for await (const range of network.client(["a:1"]).scan({ keyspace: "k", ...input })) {
      shown.push(range.descriptor.rangeId);
    }
  } catch (error) {
    shown.push((error as { reason: string }).reason);
  }
  return shown;
}

const A: RecordFields = { id: "a", end: "g" };
const B: RecordFields = { id: "b", start: "g", end: "p" };
const C: RecordFields = { id: "c", start: "p" };

test("pages that tile the span are shown, wherever they were cut", async () => {
  expect(await scan([{ ranges: [A, B, C] }])).toEqual(["a", "b", "c"]);
  expect(await scan([{ ranges: [A] }, { ranges: [] }, { ranges: [B, C] }])).toEqual([
    "a",
    "b",
    "c",
  ]);
  expect(await scan([{ ranges: [B] }], { span: span("h", "p") })).toEqual(["b"]);
});

test("a gap, an overlap, a missing end and another revision are named", async () => {
  expect(await scan([{ ranges: [A, C] }])).toEqual(["INTERNAL"]);
  expect(await scan([{ ranges: [B, C] }])).toEqual(["INTERNAL"]);
  expect(await scan([{ ranges: [A] }, { ranges: [A, B, C] }])).toEqual(["a", "INTERNAL"]);
  expect(await scan([{ ranges: [A, B] }])).toEqual(["a", "b", "INTERNAL"]);
  expect(await scan([{ ranges: [] }])).toEqual(["INTERNAL"]);
  expect(await scan([{ ranges: [A] }, { ranges: [B, C], revision: 51 }])).toEqual([
    "a",
    "INTERNAL",
  ]);
});

test("keys that are not hashed are scanned where they lie", async () => {
  const keys = span("h", "p");
  expect(await scan([{ ranges: [B] }], { keys })).toEqual(["b"]);
  expect(await scan([{ ranges: [B] }], { keys, ifHashed: "fanOut" }, "given")).toEqual(["b"]);
  expect(await scan([{ ranges: [B] }], { keys, span: keys })).toEqual(["INVALID"]);
  expect(await scan([{ ranges: [B] }], { keys, keyspace: "other" })).toEqual(["NOT_FOUND"]);
});

test("a scan of hashed keys is refused, or is content with no less than all ranges", async () => {
  const keys = span("h", "p");
  expect(await scan([{ ranges: [A, B, C] }], { keys }, "xxh64")).toEqual(["INVALID"]);
  const fanOut = { keys, ifHashed: "fanOut" } as const;
  expect(await scan([{ ranges: [A, B, C] }], fanOut, "xxh64")).toEqual(["a", "b", "c"]);
  expect(await scan([{ ranges: [B] }], fanOut, "xxh64")).toEqual(["INTERNAL"]);
});
