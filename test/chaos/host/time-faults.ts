/**
 * Faults of a server's time: its wall clock steps, which must decide nothing (law 7), or its event
 * loop stands still (stall.cjs).
 */

import { existsSync, rmSync, writeFileSync } from "node:fs";
import type { Prng } from "../../../src/common/base/prng.ts";
import { comesTrue } from "../../kit/processes/waiting.ts";
import { setWallClock } from "../../kit/processes/wall-clock.ts";
import { type Disturbance, drawReady, type Field, type Injected } from "../faults/disturbance.ts";

/** A minute, an hour, a year: each is longer than any lease or deadline of a run. */
const STEPS_SECONDS = [60, 3_600, 31_536_000] as const;
/** The clock's file is read once a second, and the date of HTTP answers is kept for as long. */
const SHOWS_MS = 3_000;
/** That date is in whole seconds, and its answer may be two more on the way. */
const DATE_SLACK_SECONDS = 5;

export const TIME_FAULTS: readonly Disturbance[] = [
  { name: "clock-stepped", kind: "fault", instrument: "faketime", inject: stepClock },
  { name: "loop-stalled", kind: "fault", inject: stallLoop },
];

/** Ahead or back; the healing is the step the other way. */
async function stepClock(field: Field, prng: Prng): Promise<Injected | undefined> {
  const server = await drawReady(field, prng);
  if (server === undefined) return undefined;
  const seconds = prng.pick(STEPS_SECONDS) * prng.pick([1, -1]);
  setWallClock(server.clockFile, seconds);
  const hasShown = await comesTrue(async () => {
    const answer = await field.cluster.processes.get(server.id, "/livez");
    const aheadMs = Date.parse(answer?.headers.get("date") ?? "") - Date.now();
    return Math.abs(aheadMs / 1_000 - seconds) < DATE_SLACK_SECONDS;
  }, SHOWS_MS);
  const heal = (): void => {
    if (!server.isRetired) setWallClock(server.clockFile, 0);
  };
  return { what: `server ${server.id}, by ${seconds} s`, heal, hasBitten: () => hasShown };
}

async function stallLoop(field: Field, prng: Prng): Promise<Injected | undefined> {
  const server = await drawReady(field, prng);
  if (server === undefined) return undefined;
  const taken = `${server.stallFile}.taken`;
  writeFileSync(server.stallFile, "");
  let wasTaken = false;
  const heal = (): void => {
    rmSync(server.stallFile, { force: true });
    wasTaken = existsSync(taken);
    rmSync(taken, { force: true });
  };
  return { what: `server ${server.id}`, servers: [server.id], heal, hasBitten: () => wasTaken };
}
