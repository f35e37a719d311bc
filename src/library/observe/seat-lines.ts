/**
 * The log lines for a node's registration and leases. Each names its fields, because the events
 * also carry range boundaries and messages that quote them.
 */

import type { SeatEvent } from "../fence/seat-events.ts";
import type { Log } from "./log.ts";

const LEASE_TROUBLES = {
  suspect: "lease renewal overdue",
  affine: "serving without a lease",
  expired: "lease expired",
} as const;

export function logSeatEvent(log: Log, nodeId: string, event: SeatEvent): void {
  if (event.kind === "registered") {
    log.write("info", "node registered", { nodeId, incarnation: event.incarnation });
  } else if (event.kind === "suspect" || event.kind === "affine" || event.kind === "expired") {
    const { epoch, keyspace, rangeId } = event;
    log.write("warn", LEASE_TROUBLES[event.kind], { nodeId, keyspace, rangeId, epoch });
  } else if (event.kind === "renewalFailed") {
    const { group, message: detail, reason, remainingMs } = event;
    // A node that has just started often renews before its view has caught up.
    const level = reason === "VIEW_TOO_OLD" ? "debug" : "warn";
    log.write(level, "lease renewal failed", { nodeId, group, reason, detail, remainingMs });
  } else if (event.kind === "pausesTooLong") {
    const { leaseMs, longestPauseMs } = event;
    log.write("warn", "event loop pauses endanger leases", { nodeId, leaseMs, longestPauseMs });
  } else if (event.kind === "refused") {
    const { group, rangeId, reason, what: call } = event;
    log.write("warn", "call to the cluster failed", { nodeId, call, group, rangeId, reason });
  } else if (event.kind === "sessionClosed") {
    log.write("error", "session closed", { nodeId, group: event.group, detail: event.message });
  } else if (event.kind === "stopped") {
    const { message: detail, reason } = event;
    if (reason === undefined) log.write("info", "node stopped", { nodeId });
    else log.write("error", "node failed", { nodeId, reason, detail });
  }
}
