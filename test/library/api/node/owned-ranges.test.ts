// Splits and merges that a node sees only in part, fed to the range tracker as the seat tells them.
import { expect, test } from "vitest";
import { Participants } from "../../../../src/library/node/ranges/participants.ts";
import { RangeTable } from "../../../../src/library/node/ranges/range-table.ts";
import { bytesToUtf8, EMPTY_BYTES, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { Span } from "../../../../src/common/base/span.ts";
import type { Hold } from "../../../../src/library/fence/leases/hold.ts";
import type { LeaseEvent } from "../../../../src/library/fence/leases/lease-steps.ts";
import type { OwnedRange } from "../../../../src/index.ts";
import { VirtualClock } from "../../../../src/testing/index.ts";

function spanText({ endKey = EMPTY_BYTES, startKey }: Span): string {
  return `${bytesToUtf8(startKey)}-${bytesToUtf8(endKey)}`;
}

/** A table whose seat sends these events. `hear` gets the listeners' calls. */
function tableAfter(events: Sent[], timers: VirtualClock, hear: (line: string) => unknown) {
  const on = (name: string) => (range: OwnedRange) => hear(`${name} ${spanText(range.span)}`);
  const ranges = new RangeTable({
    keyspaces: { onGranted: () => {}, whenFresh: () => Promise.resolve() },
    timers,
    clock: timers,
    client: { clusterId: "c" },
    drainMs: 1,
    releaseMs: 1,
    stopped: new AbortController().signal,
    participants: new Participants({
      node: () => undefined,
      observe: (_, __, run) => run(),
      warn() {},
    }),
    warn() {},
    probe() {},
    takePrepared: () => 0,
    onReadiness() {},
  });
  ranges.add({ acquired: on("acquired"), lost: on("lost"), reshaped: () => hear("reshaped") });
  const holds = new Map<string, Hold>();
  /** "a-c" is the range from a to c. Its start serves as its id. */
  const holdOf = (text: string): Hold => {
    const [start = "", end = ""] = text.split("-");
    const span = { startKey: utf8ToBytes(start), endKey: utf8ToBytes(end) };
    const record = { descriptor: { keyspace: "kv", rangeId: start, span, epoch: 5 } } as never;
    if (!holds.has(text)) holds.set(text, { record, entry: ranges.newEntry(record) } as never);
    return holds.get(text) as Hold;
  };
  ranges.shards = [{ keeper: { holds: () => [...holds.values()] } as never }];
  for (const event of events) ranges.onLeaseEvent(event(holdOf) as LeaseEvent);
  return ranges;
}

type Sent = (holdOf: (text: string) => Hold) => object;
const held =
  (text: string): Sent =>
  (holdOf) => ({ kind: "held", hold: holdOf(text) });
const expired =
  (text: string): Sent =>
  (holdOf) => ({ kind: "expired", hold: holdOf(text) });
const reshaped =
  (before: string[], after: string[]): Sent =>
  (holdOf) => ({
    kind: "reshaped",
    before: before.map(holdOf),
    after: after.map(holdOf),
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
  const ranges = tableAfter(events, timers, (line) => heard.push(line));
  await timers.settle();
  expect([heard, ranges.list().map(({ span }) => spanText(span))]).toEqual([told, served]);
});

test("a range waits for the unfinished losses of its keys, and for no others", async () => {
  const [timers, heard] = [new VirtualClock(), [] as string[]];
  const events = [
    held("a-m"),
    expired("a-m"),
    held("a-c"),
    expired("a-c"),
    held("f-g"),
    held("m-z"),
  ];
  tableAfter(events, timers, async (line) => {
    if (line.startsWith("lost")) await new Promise<void>((done) => timers.after(100, done));
    heard.push(line);
  });
  await timers.advance(50);
  expect(heard.splice(0)).toEqual(["acquired a-m", "acquired m-z"]);
  await timers.advance(200);
  // The lease on a-c has ended while it waited, so it is never loaded.
  expect(heard).toEqual(["lost a-m", "acquired f-g"]);
});
