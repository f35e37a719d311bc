/**
 * The time that a service has for a call.
 */

import type { Deadline } from "@grpc/grpc-js";
import { DEADLINE_MS_DEFAULT, DEADLINE_MS_MAX } from "../../../../common/wire/limits.ts";

/** The client's deadline as time left, else the default; capped. May be negative. */
export function timeLeftMs(deadline: Deadline, nowMs: number): number {
  const endMs = Number(deadline);
  return Number.isFinite(endMs) ? Math.min(endMs - nowMs, DEADLINE_MS_MAX) : DEADLINE_MS_DEFAULT;
}
