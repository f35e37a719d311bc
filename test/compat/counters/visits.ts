/**
 * Counters in a keyspace with state, on the nodes of node.mjs. Each increment also leaves a row.
 * Every other key has an alarm that is overdue, and the rest have one in the far future.
 */

import assert from "node:assert/strict";
import type { Routes } from "../../../src/index.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { COUNTER_KEYS, type Increment, newOperation, throughRoutes } from "./counters.ts";

export const VISITS = "visits";
const FAR_MS = Date.UTC(9000, 0);

type Rows = Readonly<Record<string, string>>;

function isOverdue(key: string): boolean {
  return COUNTER_KEYS.indexOf(key) % 2 === 0;
}

/** The nodes must have no handler for alarms, so that the overdue ones stay. */
export async function setAlarms(routes: Routes): Promise<void> {
  const send = throughRoutes(routes);
  for (const key of COUNTER_KEYS)
    await send("PUT", newOperation(key), String(isOverdue(key) ? 1_000 : FAR_MS));
}

/** Waits for the overdue alarms. Each must have run once, and all else be as it was written. */
export async function assertStateWhole(
  routes: Routes,
  increments: readonly Increment[],
): Promise<void> {
  const read = async (key: string): Promise<Rows> => {
    const answer = await routes.fetch(key, { headers: { "x-all": "1" }, deadlineMs: WAIT_MS });
    return (await answer.json()) as Rows;
  };
  for (const key of COUNTER_KEYS) {
    if (isOverdue(key))
      await until(async () => "rung" in (await read(key)), `${key} has rung`, WAIT_MS);
    const counts = increments.filter((one) => one.key === key).map(({ count }) => count);
    const rows = {
      count: String(counts.length),
      ...Object.fromEntries(counts.map((count) => [`visit/${count} é`, key])),
      ...(isOverdue(key) && { rung: "1" }),
    };
    assert.deepEqual(await read(key), rows);
  }
}
