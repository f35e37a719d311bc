// The whole benchmark, each scenario for a moment.
import { afterAll, test } from "vitest";
import { SCENARIOS } from "../../bench/options.ts";
import { cleanUp } from "../cli/processes.ts";
import { expectMeasured } from "./measured.ts";

afterAll(cleanUp);

const SLOW = SCENARIOS.filter(({ name }) =>
  /^(shards|sidecar|balance|replicated-.*|rolling-restart)$/.test(name),
);

test("every scenario is measured without a failed call, and nothing is left behind", async () => {
  await expectMeasured(SCENARIOS.filter((scenario) => !SLOW.includes(scenario)));
});

test.each(SLOW)("so is $name, in a run of its own", (scenario) => expectMeasured([scenario]));
