/**
 * Divides the time that a sidecar's supervisor allows for a stop (--stop-timeout) among the steps
 * of the stop: the ranges leave, the port drains, and the service stops.
 */

import { LEAVE_MS } from "../../library/node/join-options.ts";

/** A stopping node waits so long for its `lost` hooks and its open requests. */
const LAST_HOOKS_MS = 5_000;
/** In drain times: the requests and the flush of the last hand-over. */
const HAND_OVER_DRAINS = 2;
/** In drain times: the wait for the load balancer, and then for the port's own requests. */
const PORT_DRAINS = 1.5;
/** In drain times: from the service's SIGTERM to its SIGKILL, with a start script's delay. */
const SERVICE_DRAINS = 1.5;

export interface StopTimes {
  readonly drainMs: number;
  /** From SIGTERM to SIGKILL. undefined: the user has not said. */
  readonly stopTimeoutMs?: number | undefined;
}

/** How long the ranges may wait for other instances. They get half of a time that is too short. */
export function leaveMsOf({ drainMs, stopTimeoutMs }: StopTimes): number {
  if (stopTimeoutMs === undefined) return Math.max(LEAVE_MS, 2 * drainMs);
  const laterMs = LAST_HOOKS_MS + (HAND_OVER_DRAINS + PORT_DRAINS + SERVICE_DRAINS) * drainMs;
  return Math.ceil(Math.max(stopTimeoutMs - laterMs, stopTimeoutMs / 2));
}

/** How long after the signal the port may still relay requests that other instances serve. */
export function relayMsOf({ drainMs, stopTimeoutMs = Infinity }: StopTimes): number {
  return stopTimeoutMs - SERVICE_DRAINS * drainMs;
}
