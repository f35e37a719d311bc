// The contract with clients of storage nodes: every reason, and the one thing that follows it.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { type NextStep, nextStep, type UsedMapping } from "../../../src/library/client/signals.ts";
import { type Reason, REASON_NAMES } from "../../../src/common/wire/errors.ts";
import { record, refusal } from "./support.ts";

const USED: UsedMapping = {
  key: utf8ToBytes("k"),
  descriptor: record({ epoch: 10, node: "n1", start: "a", end: "m" }).descriptor,
  failingMs: 0,
  leaseDurationMs: 9_000,
};
const NEWER = record({ id: "r2", epoch: 11, node: "n2", start: "g", end: "m" }).descriptor;

/** The table of errors.proto, spelt out: nothing is derived from the code under test. */
const PRESCRIBED: Partial<Record<Reason, NextStep["kind"]>> = {
  NOT_OWNER: "follow",
  STALE_EPOCH: "refresh",
  TRANSIENT: "sameNode",
  OVERLOADED: "sameNode",
  LOST_AUTHORITY: "refreshLater",
  UNCERTAIN: "sameNode",
  UNTRUSTED: "refreshLater",
  WRONG_NODE: "refresh",
  WRONG_GROUP: "refresh",
  UNOWNED: "refreshLater",
};

test.each(REASON_NAMES)("%s is followed by what the contract prescribes", (reason) => {
  const said = refusal(reason, { descriptors: [NEWER] });
  const step = nextStep({ refusal: said, isAnswered: true }, USED);
  expect(step.kind).toBe(PRESCRIBED[reason] ?? "giveUp");
});

test.each(["TRANSIENT", "OVERLOADED", "UNCERTAIN"] as const)(
  "%s from an owner never leads to the directory, however long it lasts",
  (reason) => {
    const said = refusal(reason, { retryAfterMs: 70, metadata: { currentEpoch: "10" } });
    const step = nextStep({ refusal: said, isAnswered: true }, { ...USED, failingMs: 3_600_000 });
    expect(step).toEqual({ kind: "sameNode", afterMs: 70 });
  },
);

test("a silent owner is asked again, and the directory after a third of the lease", () => {
  const signal = { refusal: refusal("UNCERTAIN"), isAnswered: false };
  expect(nextStep(signal, { ...USED, failingMs: 2_999 }).kind).toBe("sameNode");
  expect(nextStep(signal, { ...USED, failingMs: 3_000 }).kind).toBe("refreshLater");
});

test("an owner that is behind is given one lease to hear of the client's epoch", () => {
  const said = refusal("TRANSIENT", { metadata: { currentEpoch: "9" } });
  const signal = { refusal: said, isAnswered: true };
  expect(nextStep(signal, { ...USED, failingMs: 8_999 }).kind).toBe("sameNode");
  expect(nextStep(signal, { ...USED, failingMs: 9_000 }).kind).toBe("refreshLater");
});

test("a redirect is followed to the child of a split that holds the key", () => {
  const left = record({ epoch: 11, node: "n3", start: "a", end: "g" }).descriptor;
  const said = refusal("NOT_OWNER", { descriptors: [left, NEWER] });
  const step = nextStep({ refusal: said, isAnswered: true }, USED);
  expect(step).toEqual({ kind: "follow", descriptor: NEWER });
});

test("a redirect that is not newer comes from a node that is behind", () => {
  const older = record({ epoch: 7, node: "n3" }).descriptor;
  const asOld = { ...USED.descriptor, owner: older.owner };
  for (const descriptor of [older, asOld]) {
    const signal = {
      refusal: refusal("NOT_OWNER", { descriptors: [descriptor] }),
      isAnswered: true,
    };
    expect(nextStep(signal, USED).kind).toBe("sameNode");
    expect(nextStep(signal, { ...USED, failingMs: 9_000 }).kind).toBe("refreshLater");
  }
});

test("at the same epoch the higher descriptor revision is newer (law 4)", () => {
  const later = record({ epoch: 10, revision: 12, node: "n1", start: "g" }).descriptor;
  const signal = { refusal: refusal("NOT_OWNER", { descriptors: [later] }), isAnswered: true };
  expect(nextStep(signal, USED)).toEqual({ kind: "follow", descriptor: later });
});

test("who knows no owner sends the client to the directory", () => {
  const signal = { refusal: refusal("NOT_OWNER"), isAnswered: true };
  expect(nextStep(signal, USED)).toEqual({ kind: "refresh" });
});
