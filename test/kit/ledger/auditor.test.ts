// The auditor must object to each kind of wrong ledger, or the tests that use it show nothing.
import { expect, test } from "vitest";
import type { Entry } from "./account.ts";
import { Auditor, type Outcome } from "./auditor.ts";

const ALARM = { id: "order-1", atMs: 100, delayMs: 100, followers: 0, failsForMs: 0 };
const PLAIN = { id: "order-1", amount: 5 };
const ARMED = { ...PLAIN, alarm: ALARM };
const PAYING = { ...PLAIN, alarm: { ...ALARM, payee: "a" } };
const FIRED = { id: "order-1 fired", amount: -1, ranAtMs: 100 };
const PAID = { id: "order-1 paid", amount: 1 };

function statementOf(entries: readonly Entry[]) {
  const balance = entries.reduce((sum, { amount }) => sum + amount, 0);
  const lastIds = entries.slice(-1).map(({ id }) => id);
  return { count: entries.length, entries, balance, lastIds };
}

/** One order for account "a", and then one read of it. */
function audit(outcome: Outcome, entries: readonly Entry[], ending: 200 | 500 = 200) {
  const auditor = new Auditor();
  auditor.settle(auditor.begin("a", { amount: 5, ending }), outcome);
  auditor.observe("a", auditor.floorOf("a"), statementOf(entries));
  auditor.close();
  return auditor;
}

test("a right ledger passes, and an order with an unknown outcome may be there or not", () => {
  expect(audit(1, [PAYING, FIRED, PAID]).summary()).toMatchObject({ alarm: 1, payment: 1 });
  expect(() => audit("unknown", [PLAIN])).not.toThrow();
  expect(() => audit("unknown", [])).not.toThrow();
});

test.for<[string, Outcome, Entry[]]>([
  ["after entry 1 was answered", 1, []],
  ["was acknowledged as entry 2, but is entry 1", 2, [ARMED, FIRED]],
  ["has taken effect twice", 1, [PLAIN, PLAIN]],
  ["was not applied, but is entry 1", "not applied", [PLAIN]],
  ["1 alarms have not fired", 1, [ARMED]],
  ["an alarm that had fired or was deleted", 1, [PLAIN, FIRED]],
  ["ran 1 ms early", 1, [ARMED, { ...FIRED, ranAtMs: 99 }]],
  ["a failed run", 1, [{ ...PLAIN, alarm: { ...ALARM, failsForMs: 1 } }, FIRED]],
  ["is missing, although its alarm has fired", 1, [PAYING, FIRED]],
  ["nobody has sent", "unknown", [PAID]],
])("it objects: %s", ([message, outcome, entries]) => {
  expect(() => audit(outcome, entries)).toThrow(message);
});

test("it objects to an order that has failed and is there, whatever its caller has heard", () => {
  expect(() => audit("unknown", [PLAIN], 500)).toThrow("ended with 500, but is entry 1");
});

test("it objects to a torn read, and to an entry that changes after it was read", () => {
  const auditor = audit("unknown", [PLAIN]);
  const torn = { ...statementOf([PLAIN]), balance: 0 };
  expect(() => auditor.observe("a", 0, torn)).toThrow("but the entries");
  expect(() => auditor.observe("a", 0, statementOf([PAID]))).toThrow("entry 1 was");
});
