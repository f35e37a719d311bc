/** When the duty runner starts work, in virtual time. */

import { expect, test } from "vitest";
import {
  type Duty,
  DutyRunner,
  type Schedule,
} from "../../../src/directory/server/groups/duty-runner.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";

/** Work on the subject "slow" takes 250 ms, and a tick comes every 50 ms. */
function start(subjects: string[], settings: Partial<Duty<string>>) {
  const clock = new VirtualClock();
  const [runner, startMs] = [new DutyRunner(clock), clock.nowMs()];
  const [runs, schedules]: [string[], Schedule[]] = [[], []];
  const next: Duty<string>["next"] = (subject, schedule) => {
    runs.push(`${subject} ${clock.nowMs() - startMs}`);
    schedules.push(schedule);
    return subject === "slow" ? new Promise<void>((end) => clock.after(250, end)) : undefined;
  };
  runner.add({ where: () => subjects, next, ...settings });
  const pass = async (ms: number): Promise<string[]> => {
    for (let passedMs = 0; passedMs < ms; passedMs += 50) {
      runner.tick();
      await clock.advance(50);
    }
    return runs.splice(0);
  };
  return { pass, runner, schedules };
}

test("a busy subject delays no other, and stays busy if it goes and comes back", async () => {
  const subjects = ["quick", "slow"];
  const { pass } = start(subjects, { everyMs: 100 });
  expect(await pass(150)).toEqual(["quick 0", "slow 0", "quick 100"]);
  subjects.pop();
  await pass(50);
  subjects.push("slow");
  expect(await pass(100)).toEqual(["quick 200", "slow 250"]);
});

test("a change during the work, or a new due time, wakes a subject early", async () => {
  let revision = 1;
  const { pass, schedules } = start(["slow"], { everyMs: 5_000, wakesOn: () => revision });
  await pass(50);
  revision++;
  expect(await pass(950)).toEqual(["slow 250"]);
  schedules[0]?.dueIn(100);
  expect(await pass(1_000)).toEqual(["slow 1100"]);
});

test("runNow waits for the work under way, and ignores a subject that has gone", async () => {
  const subjects = ["slow"];
  const { pass, schedules } = start(subjects, { everyMs: 5_000 });
  await pass(50);
  schedules[0]?.runNow();
  expect(await pass(950)).toEqual(["slow 250"]);
  subjects.pop();
  schedules[0]?.runNow();
  expect(await pass(100)).toEqual([]);
});

test.each([true, false])(
  "an entry of the root starts work if followsRoot is: %s",
  async (followsRoot) => {
    const { pass, runner } = start(["quick"], { followsRoot });
    runner.onRootApplied();
    expect(await pass(0)).toEqual(followsRoot ? ["quick 0"] : []);
  },
);
