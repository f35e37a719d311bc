// The whole benchmark, each scenario for a moment.
import { expect, test } from "vitest";
import { SCENARIOS } from "../../bench/options.ts";
import { libraryOf } from "../../bench/outages/contestants.ts";
import { leftOutOf } from "../../chaos/host/instruments.ts";
import { LAST_RELEASE, releasedBuild } from "../../kit/processes/builds.ts";
import { expectMeasured } from "./measured.ts";

const SLOW = SCENARIOS.filter(
  ({ name }) =>
    /^(shards|fleet|idle|sidecar|gray-failures|balance|deploy|rolling-restart)$/.test(name) ||
    /^(service|replicated)-/.test(name),
);

test("every scenario is measured without a failed call, and nothing is left behind", async () => {
  await expectMeasured(SCENARIOS.filter((scenario) => !SLOW.includes(scenario)));
});

// The short form above leaves the release out.
test("the last release has what the hand-over scenarios load", { timeout: 600_000 }, async () => {
  const { connect, Fleet, LocalFleet } = await libraryOf((await releasedBuild(LAST_RELEASE)).root);
  expect([connect, Fleet, LocalFleet]).toEqual(Array(3).fill(expect.any(Function)));
});

// As in the chaos runs, a host may forbid attaching strace to a running process.
const LEFT_OUT = await leftOutOf([{ name: "gray-failures", instrument: "strace" }]);

test.each(SLOW.filter(({ name }) => !(name in LEFT_OUT)))(
  "so is $name, in a run of its own",
  (scenario) => expectMeasured([scenario]),
);
