import { expect, test } from "vitest";
import { KeyHistory, type Write } from "./key-history.ts";

/** The key is "p1,a2,", and then the client gives up on some writes, numbered from 3. */
function givenUp(...kinds: Write["kind"][]): KeyHistory {
  const history = new KeyHistory("k");
  const run = (kind: Write["kind"], id: number): Write =>
    Object.assign(history.begin(kind, id), { allowed: 1 });
  history.acknowledge(run("put", 1), "");
  history.acknowledge(run("append", 2), "p1,");
  kinds.forEach((kind, at) => run(kind, 3 + at));
  return history;
}

test.each(["", "p1,", "p1,a2,a2,", "p1,a2,a3,a3,", "a3,"])(
  "a read of %j shows a write that was lost or applied twice",
  (value) => expect(() => givenUp("append").observe(value)).toThrow("property 31"),
);

test.each(["p1,a2,a3,", "p4,", "p4,a3,", "", "a3,"])(
  "writes that were given up may lead to %j, and cannot be undone once that was read",
  (value) => {
    const history = givenUp("append", "put", "delete");
    history.observe("p1,a2,");
    history.observe(value);
    expect(history.permits("p1,a2,")).toBe(false);
  },
);

test("a repeat must get the first result", () => {
  const history = givenUp();
  const write = Object.assign(history.begin("put", 3), { allowed: 1 });
  history.acknowledge(write, "p1,a2,");
  history.acknowledge(write, "p1,a2,");
  expect(() => history.acknowledge(write, "p3,")).toThrow("another result");
});
