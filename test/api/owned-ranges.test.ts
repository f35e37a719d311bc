// Splits and merges that a node sees only in part, fed to the range tracker as the seat tells them.
import { expect, test } from "vitest";
import { OwnedRanges } from "../../src/api/node/owned-ranges.ts";
import { bytesToUtf8, EMPTY_BYTES, utf8ToBytes } from "../../src/base/bytes.ts";
import type { Span } from "../../src/base/span.ts";
import type { EventRange, SeatEvent } from "../../src/fence/seat-events.ts";
import { VirtualClock } from "../../src/testing/index.ts";

/** "a-c" is the range from a to c. Its start serves as its id. */
function range(text: string): EventRange {
  const [start = "", end = ""] = text.split("-");
  const span = { startKey: utf8ToBytes(start), endKey: utf8ToBytes(end) };
  return { keyspace: "kv", rangeId: start, span, epoch: 5, group: 1 } as EventRange;
}

function spanText({ endKey = EMPTY_BYTES, startKey }: Span): string {
  return `${bytesToUtf8(startKey)}-${bytesToUtf8(endKey)}`;
}

const UNUSED = {
  drainMs: 1,
  releaseMs: 1,
  hasListeners: () => false,
  warn() {},
  probe() {},
  onReadiness() {},
};
const held = (text: string): object => ({ kind: "held", ...range(text) });
const reshaped = (before: string[], after: string[]): object => ({
  kind: "reshaped",
  before: before.map(range),
  after: after.map(range),
});

test.each([
  {
    name: "the parts of a split that went elsewhere are lost",
    events: [held("a-z"), reshaped(["a-z"], ["c-f"])],
    told: ["acquired a-z", "lost a-c", "lost f-z", "reshaped"],
    served: ["c-f"],
  },
  {
    name: "a merge of served ranges that has to be accepted again loses nothing",
    events: [held("a-m"), held("m-z"), reshaped(["a-m", "m-z"], ["a-z"]), held("a-z")],
    told: ["acquired a-m", "acquired m-z", "reshaped"],
    served: ["a-z"],
  },
  {
    name: "a merge with a range that was not served yet is acquired as a whole",
    events: [held("a-m"), reshaped(["a-m", "m-z"], ["a-z"]), held("a-z")],
    told: ["acquired a-m", "lost a-m", "acquired a-z"],
    served: ["a-z"],
  },
])("$name", async ({ events, served, told }) => {
  const [timers, heard] = [new VirtualClock(), [] as string[]];
  const ranges = new OwnedRanges({
    keyspaces: { refresh: () => {}, whenFresh: () => Promise.resolve() },
    timers,
    clock: timers,
    ...UNUSED,
    stopped: new AbortController().signal,
    notify: async (name, ...[about]) => {
      heard.push(about !== undefined && "span" in about ? `${name} ${spanText(about.span)}` : name);
      return undefined;
    },
  });
  for (const event of events) ranges.onEvent(event as SeatEvent);
  await timers.settle();
  expect([heard, ranges.list().map(({ span }) => spanText(span))]).toEqual([told, served]);
});

test("a range waits for the unfinished losses of its keys, and for no others", async () => {
  const [timers, heard] = [new VirtualClock(), [] as string[]];
  const ranges = new OwnedRanges({
    keyspaces: { refresh: () => {}, whenFresh: () => Promise.resolve() },
    timers,
    clock: timers,
    ...UNUSED,
    stopped: new AbortController().signal,
    notify: async (name, ...[about]) => {
      if (name === "lost") await new Promise<void>((done) => timers.after(100, done));
      if (about !== undefined && "span" in about) heard.push(`${name} ${spanText(about.span)}`);
      return undefined;
    },
  });
  const expired = (text: string): object => ({ kind: "expired", ...range(text) });
  const events = [
    held("a-m"),
    expired("a-m"),
    held("a-c"),
    expired("a-c"),
    held("f-g"),
    held("m-z"),
  ];
  for (const event of events) ranges.onEvent(event as SeatEvent);
  await timers.advance(50);
  expect(heard.splice(0)).toEqual(["acquired a-m", "acquired m-z"]);
  await timers.advance(200);
  expect(heard).toEqual(["lost a-m", "acquired a-c", "lost a-c", "acquired f-g"]);
});
