// What is under way under one hold (law 12).
import { expect, test } from "vitest";
import { HoldWork } from "../../../../src/library/fence/leases/work.ts";

test("work is counted until it has ended", () => {
  const work = new HoldWork();
  work.begin();
  work.begin().end();
  expect(work.count).toBe(1);
  work.end();
  expect(work.count).toBe(0);
});

test("who waits for a hold to be idle is called once, when it is", () => {
  const work = new HoldWork();
  const called: string[] = [];
  work.whenIdle(() => called.push("at once"));
  work.begin();
  const later = (): void => void called.push("later");
  work.whenIdle(later);
  work.whenIdle(later);
  work.whenIdle(() => called.push("another"));
  expect(called).toEqual(["at once"]);
  work.end();
  work.begin().end();
  expect(called).toEqual(["at once", "later", "another"]);
});
