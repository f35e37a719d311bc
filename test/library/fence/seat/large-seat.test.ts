// A seat with many ranges: its calls stay within the directory's limits, and a watch that is slow
// because it has much to deliver is left to finish.
import { expect, test } from "vitest";
import { ok } from "../../../../src/common/base/result.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import { ITEMS_MAX } from "../../../../src/common/wire/limits.ts";
import { header, snapshotFrame, token } from "../../client/support.ts";
import { ADDRESSES, FakeDirectory } from "../fake-directory.ts";
import { holdChange, ours, renewAnswer } from "../support.ts";

const [PARTS, PART] = [12, 1_000];
const key = (at: number): string => String(100_000 + at);
const RANGES = Array.from({ length: PARTS * PART }, (_, at) =>
  ours(5, { id: `r${at}`, start: key(at), end: key(at + 1) }),
);

/** The snapshot takes 6 s, and then the watch is silent. */
async function joined() {
  const directory = new FakeDirectory();
  const seen = { watches: [] as api.WatchRequest[], batches: [] as number[] };
  const told: api.HoldChange[] = [];
  for (const address of ADDRESSES) {
    directory.network.watches.set(address, async function* (request) {
      seen.watches.push(request);
      for (let at = 0; at < PARTS && request.resumeToken === undefined; at++) {
        await new Promise<void>((done) => directory.clock.after(500, done));
        const part = { first: at === 0, last: at === PARTS - 1 };
        yield ok(snapshotFrame(10, RANGES.slice(at * PART, (at + 1) * PART), part));
      }
      await new Promise(() => {});
    });
  }
  directory.override = (method, { ranges }: api.AcceptRequest) => {
    if (method === "renew") return ok(renewAnswer(20, told));
    if (method !== "accept" && method !== "release") return undefined;
    seen.batches.push(ranges.length);
    const outcomes = ranges.map(({ epoch, rangeId }) => ({ rangeId, currentEpoch: epoch }));
    return ok({ header: header({ revision: 20 }), outcomes });
  };
  const seat = await directory.seat();
  await directory.clock.advance(7_000);
  return { directory, seat, seen, told };
}

test("it takes over and releases in full batches, from a snapshot that takes its time", async () => {
  const { directory, seat, seen } = await joined();
  expect(seen.watches).toHaveLength(1);
  expect(seat.holds().filter(({ kind }) => kind === "held")).toHaveLength(RANGES.length);
  const drain = async (): Promise<void> => {
    expect(new Set(seat.holds().map(({ kind }) => kind))).toEqual(new Set(["draining"]));
  };
  await Promise.all([seat.release("all", { drain }), directory.clock.advance(100)]);
  expect(seat.holds()).toEqual([]);
  expect(seen.batches).toEqual(Array.from({ length: 2 * PARTS }, () => ITEMS_MAX));
});

test("a stuck watch is resumed from its token instead of a snapshot", async () => {
  const { directory, seen, told } = await joined();
  told.push(holdChange("granted", 15, ours(15, { id: "new", start: "x" })));
  await directory.clock.advance(5_000);
  expect(seen.watches[1]?.resumeToken).toEqual(token("t10"));
});
