/**
 * The clock that all threads of a process have in common: CLOCK_MONOTONIC. Unlike the readings of
 * `performance.now`, which begin anew in each thread.
 */

import type { MonotonicMs } from "../../../common/base/brands.ts";
import type { Clock } from "../../client/ports.ts";

export const commonClock: Clock = {
  nowMs: () => (Number(process.hrtime.bigint()) / 1e6) as MonotonicMs,
};
