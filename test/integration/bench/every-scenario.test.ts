// The whole benchmark, each scenario for a moment.
import { expect, test } from "vitest";
import { SCENARIOS } from "../../bench/options.ts";
import { libraryOf } from "../../bench/outages/contestants.ts";
import { leftOutOf } from "../../chaos/host/instruments.ts";
import { LAST_RELEASE, releasedBuild } from "../../kit/processes/builds.ts";
import { expectMeasured } from "./measured.ts";

// The short form below leaves the release out.
test("the last release has what the hand-over scenarios load", { timeout: 600_000 }, async () => {
  const { connect, Fleet, LocalFleet } = await libraryOf((await releasedBuild(LAST_RELEASE)).root);
  expect([connect, Fleet, LocalFleet]).toEqual(Array(3).fill(expect.any(Function)));
});

// As in the chaos runs, a host may forbid attaching strace to a running process.
const LEFT_OUT = await leftOutOf([{ name: "gray-failures", instrument: "strace" }]);

test.each(SCENARIOS.filter(({ name }) => !(name in LEFT_OUT)))(
  "$name is measured without a failed call, and nothing is left behind",
  (scenario) => expectMeasured([scenario]),
);
