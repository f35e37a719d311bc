// Leases are renewed by session, and fail by range: what is not healthy is left out (law 8).
import { expect, test } from "vitest";
import { holding } from "./fake-directory.ts";
import { LEASE_MS } from "./service-model.ts";

function throwing(): boolean {
  throw new Error("the disk is gone");
}

test.each([
  ["says no", (): boolean => false],
  ["throws", throwing],
])("a range whose probe %s runs out alone, at its owner first", async (_how, probe) => {
  let isStuck = false;
  const { directory, seat } = await holding({
    isHealthy: ({ rangeId }) => !isStuck || rangeId !== "r0" || probe(),
  });
  await directory.grant(1);
  isStuck = true;
  await directory.pass(2 * LEASE_MS, 10);
  expect(seat.holds()).toMatchObject([{ rangeId: "r1", kind: "held" }]);
  expect(directory.model.ranges).toMatchObject([{ node: undefined }, { node: "n1" }]);
  const ends = directory.kinds().filter((kind) => kind === "expired" || kind === "ended");
  expect(ends).toEqual(["expired", "ended"]);
});

test("a range that recovers within its lease was held all along", async () => {
  let isHealthy = true;
  const { directory, seat } = await holding({ isHealthy: () => isHealthy });
  isHealthy = false;
  await directory.pass(LEASE_MS / 2);
  expect(seat.holds()[0]?.remainingMs).toBeLessThan(LEASE_MS / 2);
  isHealthy = true;
  await directory.pass(2 * LEASE_MS);
  expect(seat.holds()).toMatchObject([{ kind: "held" }]);
  expect(directory.kinds()).not.toContain("expired");
});
