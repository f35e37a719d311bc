import { expect, onTestFinished, test, vi } from "vitest";
import { wallClockEnv } from "../../kit/processes/wall-clock.ts";
import { leftOutOf, proveClockStep } from "./instruments.ts";

test("a clock step that takes the monotonic clock along fails its proof", async () => {
  const envOf = (file: string) => ({ ...wallClockEnv(file), FAKETIME_DONT_FAKE_MONOTONIC: "0" });
  await expect(proveClockStep(envOf)).rejects.toThrow("the monotonic clock is not real");
});

test("where nothing can be mounted, the fault that needs it is left out with the reason", async () => {
  vi.stubEnv("PATH", "/nowhere");
  onTestFinished(() => void vi.unstubAllEnvs());
  const leftOut = await leftOutOf([{ name: "full", instrument: "tmpfs" }, { name: "killed" }]);
  expect(leftOut).toEqual({ full: "tmpfs does not work here (Error: spawnSync mount ENOENT)" });
});
