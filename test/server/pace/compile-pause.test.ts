// The optimizing compiler pauses while a CPU limit stops the process, and only for a while.
import { expect, test } from "vitest";
import {
  CompilePause,
  PAUSE_MS_MAX,
} from "../../../src/directory/server/process/usage/compile-pause.ts";

const TICK_MS = 50;

function start() {
  const state = { nowMs: 0, cpuMs: 0, isOn: true, offMs: 0 };
  const pause = new CompilePause({
    nowMs: () => state.nowMs,
    cpuMs: () => state.cpuMs,
    setCompiling: (isOn) => void (state.isOn = isOn),
  });
  const run = (forMs: number, gapMs = TICK_MS, cpuShare = 0.1): void => {
    for (let ms = 0; ms < forMs; ms += gapMs) {
      if (!state.isOn) state.offMs += gapMs;
      state.nowMs += gapMs;
      state.cpuMs += cpuShare * gapMs;
      pause.tick(TICK_MS);
    }
  };
  return { run, state };
}

test.each([
  { gapMs: 110, cpuShare: 0.29, isOn: false },
  { gapMs: 109, cpuShare: 0.1, isOn: true },
  { gapMs: 500, cpuShare: 0.31, isOn: true },
])("only a late tick that was not spent working pauses it: %j", ({ cpuShare, gapMs, isOn }) => {
  const { run, state } = start();
  run(gapMs, gapMs, cpuShare);
  run(3_900);
  expect(state.isOn).toBe(isOn);
  run(200);
  expect(state.isOn).toBe(true);
});

test("under a lasting limit it runs for most of the time", () => {
  const { run, state } = start();
  run(PAUSE_MS_MAX - 200, 200);
  expect(state.offMs).toBe(PAUSE_MS_MAX - 400);
  state.offMs = 0;
  run(600_000, 200);
  expect(state.offMs / 600_000).toBeCloseTo(1 / 3, 1);
});
