// The short form of the benchmark: one scenario each of writes, reads and watches.
import { expect, test } from "vitest";
import { SCENARIOS } from "../../bench/options.ts";
import { expectMeasured } from "./measured.ts";

test("grants, look-ups and watches are measured without a failed call", async () => {
  const names = ["grant-1", "lookups-256-grpcjs", "watch-fanout"];
  const scenarios = SCENARIOS.filter(({ name }) => names.includes(name));
  expect(scenarios).toHaveLength(names.length);
  await expectMeasured(scenarios);
});
