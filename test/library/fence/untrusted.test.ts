// What an owner must remember before it serves (law 17): ranges whose data are not here, or are of
// an earlier day, are given up by name and never served.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { Seat } from "../../../src/library/fence/seat.ts";
import type * as api from "../../../src/common/wire/api.ts";
import { refuse, span } from "../client/support.ts";
import { FakeDirectory } from "./fake-directory.ts";
import { epoch } from "./support.ts";

const KEY = utf8ToBytes("a");
/** Of the last owner that accepted it. */
const ACCEPTED = 30;

/** A seat that remembers this of range r0, which was served under ACCEPTED before. */
async function grantedWith(
  ...known: readonly (readonly [start: string, end: string, epoch: number])[]
): Promise<{ readonly directory: FakeDirectory; readonly seat: Seat }> {
  const directory = new FakeDirectory();
  directory.model.revision = 100;
  await directory.epochs.remember(
    known.map(([start, end, held]) => {
      return { keyspace: "k", span: span(start, end), epoch: epoch(held) };
    }),
  );
  const [range] = directory.model.ranges;
  if (range !== undefined) range.mustHold = ACCEPTED;
  const seat = await directory.seat();
  await directory.clock.settle();
  return { directory, seat };
}

function reports(directory: FakeDirectory): api.ReleaseRequest[] {
  return directory.network.callsOf("release").map((call) => call.request as api.ReleaseRequest);
}

test.each([
  ["nothing", []],
  ["an older epoch", [["", "m", ACCEPTED - 1]]],
  ["a part of it", [["", "f", ACCEPTED]]],
  [
    "a newer epoch of one part, and an older one of another",
    [
      ["", "f", 40],
      ["f", "m", 20],
    ],
  ],
] as const)("a node that remembers %s gives the range up, and serves nothing", async (_, known) => {
  const { directory, seat } = await grantedWith(...known);
  await directory.grant(0);
  expect(directory.network.callsOf("accept")).toEqual([]);
  expect(reports(directory)).toMatchObject([{ ranges: [{ rangeId: "r0" }], untrusted: true }]);
  expect(seat.holds()).toEqual([]);
  expect(directory.model.ranges[0]?.node).toBeUndefined();
  expect(directory.kinds()).not.toContain("held");
  const refused = directory.events.find((event) => event.kind === "refused");
  expect(refused).toMatchObject({ what: "accept", rangeId: "r0", reason: "UNTRUSTED" });
  expect(directory.events.at(-1)).toMatchObject({ kind: "ended", why: "untrusted" });
});

test.each([
  ["that epoch", [["", "m", ACCEPTED]]],
  [
    "it by its parts",
    [
      ["", "f", ACCEPTED],
      ["f", "m", 40],
    ],
  ],
  ["it as a part of a larger range", [["", "", ACCEPTED]]],
] as const)("a node that remembers %s takes the range over", async (_, known) => {
  const { directory, seat } = await grantedWith(...known);
  await directory.grant(0);
  expect(seat.isHeld("k", KEY)).toBe(true);
  expect(reports(directory)).toEqual([]);
});

test("where nothing must be held, nothing has to be remembered", async () => {
  const { directory, seat } = await grantedWith();
  await directory.grant(1);
  expect(seat.isHeld("k", utf8ToBytes("z"))).toBe(true);
});

test("until the directory is told, the guard answers UNTRUSTED and the report is repeated", async () => {
  const { directory, seat } = await grantedWith();
  directory.override = (method) => (method === "release" ? refuse("DENIED") : undefined);
  await directory.grant(0);
  await directory.pass(2_000);
  const [hold] = seat.holds();
  expect(hold).toMatchObject({ kind: "untrusted" });
  const request = { keyspace: "k", key: KEY, epoch: hold?.epoch ?? epoch(0) };
  expect(seat.guard(request)).toMatchObject({ ok: false, error: { reason: "UNTRUSTED" } });
  expect(reports(directory).length).toBeGreaterThan(1);
  directory.override = undefined;
  await directory.pass(3_000);
  expect(seat.holds()).toEqual([]);
});

test("a process that has not renewed yet gives up nothing: another may hold it (law 13)", async () => {
  const directory = new FakeDirectory();
  directory.override = (method) => (method === "renew" ? refuse("TRANSIENT") : undefined);
  const [range] = directory.model.ranges;
  if (range !== undefined) range.mustHold = 5;
  const seat = await directory.seat();
  await directory.grant(0);
  await directory.clock.advance(1_000);
  expect(seat.holds()).toMatchObject([{ kind: "untrusted" }]);
  expect(reports(directory)).toEqual([]);
  directory.override = undefined;
  await directory.pass(2_000);
  expect(reports(directory)).toHaveLength(1);
});

test("a node that lost its memory refuses everything until it is granted something", async () => {
  const directory = new FakeDirectory();
  directory.model.revision = 100;
  const seat = await directory.seat();
  await directory.clock.settle();
  for (const old of [5, 30, 99, 101]) {
    const refused = seat.guard({ keyspace: "k", key: KEY, epoch: epoch(old) });
    expect(refused.ok).toBe(false);
  }
  await directory.grant(0);
  const [hold] = seat.holds();
  expect(hold?.epoch).toBeGreaterThan(100);
  expect(seat.guard({ keyspace: "k", key: KEY, epoch: hold?.epoch ?? epoch(0) }).ok).toBe(true);
  expect(seat.guard({ keyspace: "k", key: KEY, epoch: epoch(30) })).toMatchObject({
    error: { reason: "STALE_EPOCH" },
  });
});

test("who served both sides of a merge has their data, though it remembers another epoch of one", async () => {
  const directory = new FakeDirectory();
  const seat = await directory.seat();
  await directory.grant(0);
  await directory.grant(1);
  await directory.act(() => directory.model.merge());
  await directory.clock.advance(100);
  const [merged, ...others] = seat.holds();
  expect([merged?.kind, others]).toEqual(["held", []]);
  expect(reports(directory)).toEqual([]);
  const { epoch: larger } = directory.model.ranges[0] ?? { epoch: 0 };
  expect(directory.epochs.lowWater("k", span("", ""))).toBe(larger);
});
