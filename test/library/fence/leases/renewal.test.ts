// Law 8 by itself: the view that was sent, the changes in the answer, and what follows from them.
import { expect, test } from "vitest";
import type { LeaseEvent, SentRenewal } from "../../../../src/library/fence/leases/lease-steps.ts";
import { deadlineOf } from "../../../../src/library/fence/leases/shared-lease.ts";
import type { HoldChange, KeyspaceSpan, RangeRecord } from "../../../../src/common/wire/api.ts";
import { snapshotFrame, span } from "../../client/support.ts";
import { Bench, extendedIds, holdChange, ms, ours, renewAnswer, revision } from "../support.ts";

const R1 = ours(5, { id: "r1", end: "m" });
const R2 = ours(6, { id: "r2", start: "m" });

type Sent = Partial<Omit<SentRenewal, "view">> & { readonly view?: readonly RangeRecord[] };

/** A renewal of a view as of revision 10, answered at 20. */
function renew(
  { view = [R1, R2], ...fields }: Sent,
  changes: readonly HoldChange[],
  answeredAt = 20,
): { bench: Bench; events: readonly LeaseEvent[] } {
  const bench = new Bench();
  const sent = { firstSentMs: ms(0), asOf: revision(10), except: [], view: new Map(), ...fields };
  bench.step({ kind: "frame", frame: snapshotFrame(sent.asOf, view) });
  const events = bench.step({ kind: "renewed", sent, answer: renewAnswer(answeredAt, changes) });
  return { bench, events };
}

function extendedBy(sent: Sent, changes: readonly HoldChange[] = []): string[] {
  const { bench, events } = renew(sent, changes);
  return extendedIds(events).map((rangeId) => `${rangeId}@${bench.keeper.hold(rangeId)?.epoch}`);
}

test("everything in the view is extended with the duration in force", () => {
  const { bench, events } = renew({}, []);
  expect(events.map(({ kind }) => kind)).toEqual(["extended"]);
  const lease = { deadlineMs: deadlineOf(ms(0), 10_000), suspectAtMs: 6_666 };
  expect(bench.keeper.holds()).toMatchObject([{ lease }, { lease }]);
});

test.each([
  ["the same span", [{ keyspace: "k", span: span("m", "") }], ["r1@5"]],
  ["a span that touches both", [{ keyspace: "k", span: span("l", "n") }], []],
  ["a span that ends where a range starts", [{ keyspace: "k", span: span("", "m") }], ["r2@6"]],
  ["another keyspace", [{ keyspace: "o", span: span("", "") }], ["r1@5", "r2@6"]],
] as [string, KeyspaceSpan[], string[]][])(
  "nothing that touches an exception is extended: %s",
  (_what, except, expected) => {
    expect(extendedBy({ except })).toEqual(expected);
  },
);

test("what ended within the answer is reported and not extended", () => {
  const { events } = renew({}, [holdChange("expired", 11, R1), holdChange("released", 12, R2)]);
  expect(events).toMatchObject([
    { kind: "ended", hold: { epoch: 5 }, why: "expired" },
    { kind: "ended", hold: { epoch: 6 }, why: "released" },
    { kind: "extended", leases: [] },
  ]);
});

test("both sides of a range that was split meanwhile are extended, unless it was left out", () => {
  const changes = [
    holdChange("reshaped", 11, ours(5, { id: "r1", end: "f", revision: 11 })),
    holdChange("reshaped", 11, ours(5, { id: "r3", start: "f", end: "m", revision: 11 })),
  ];
  expect(extendedBy({}, changes)).toEqual(["r1@5", "r2@6", "r3@5"]);
  const except = [{ keyspace: "k", span: span("", "m") }];
  expect(extendedBy({ except }, changes)).toEqual(["r2@6"]);
});

test("what was merged is extended under the larger epoch, if that was granted by then", () => {
  const merged = ours(6, { id: "r1", revision: 11 });
  const changes = [holdChange("retired", 11, R2), holdChange("reshaped", 11, merged)];
  expect(extendedBy({}, changes)).toEqual(["r1@6"]);
  expect(renew({}, changes).events.map(({ kind }) => kind)).not.toContain("ended");
  expect(extendedBy({ asOf: revision(5), view: [R1] }, changes)).toEqual([]);
});

test("the last word on each successor in the answer is told (law 12)", () => {
  const asked = (at: number): HoldChange =>
    holdChange("successorSet", at, ours(5, { end: "m", successor: "n2", handOver: at }));
  const changes = [asked(11), holdChange("successorLifted", 12, R1), asked(13)];
  const asks = renew({}, changes).events.filter(({ kind }) => kind === "handOverAsked");
  expect(asks).toMatchObject([{ hold: { handOver: { revision: 13 } } }]);
});

test("a range that is not in the view and was granted later is not extended", () => {
  const view = [R1];
  const later = holdChange("granted", 15, ours(15, { id: "r2", start: "m" }));
  expect(extendedBy({ view }, [later])).toEqual(["r1@5"]);
});

test("an epoch above as_of is not extended, even if the view should hold it", () => {
  const view = [ours(11, { id: "r1", end: "m" })];
  expect(extendedBy({ view })).toEqual([]);
});

test("changes of several revisions must be in order and within (as_of, revision]", () => {
  const lifted = (at: number): HoldChange => holdChange("successorLifted", at, R1);
  expect(extendedBy({}, [lifted(11), lifted(11)])).toHaveLength(2);
  expect(extendedBy({}, [lifted(20)])).toHaveLength(2);
  expect(renew({}, [lifted(10)]).events).toEqual([]);
  expect(renew({}, [lifted(21)]).events).toEqual([]);
  expect(renew({}, [lifted(12), lifted(11)]).events).toEqual([]);
  expect(renew({}, [], 9).events).toEqual([]);
});
