/**
 * The delayed stop of the last server that clients know (decision 0106). If all other members have
 * only just been added or moved, an idle client may know none of their addresses. The server then
 * names them until all clients have polled. It does so even as a member, because it may be about to
 * move too, or be stopped before it has heard of its removal.
 */

import { MEMBERSHIP_POLL_MS } from "../../common/base/time/request-timing.ts";
import type { AdminStatus } from "../../directory/admin/port.ts";

const NOTICE_MS = MEMBERSHIP_POLL_MS + 1_000;

export class Successors {
  #knownSinceMs: ReadonlyMap<string, number> | undefined;

  /** Returns how long a stop should wait now. The servers of the first call count as long known. */
  observe({ serverId, servers }: AdminStatus, nowMs: number): number {
    const known = this.#knownSinceMs;
    const others = servers
      .filter((one) => one.serverId !== serverId)
      .map((one) => `${one.serverId} at ${one.grpcAddress}`);
    const sinceMs = (one: string): number => (known ? (known.get(one) ?? nowMs) : -Infinity);
    this.#knownSinceMs = new Map(others.map((one) => [one, sinceMs(one)]));
    if (others.length === 0) return 0;
    return Math.max(0, Math.ceil(Math.min(...others.map(sinceMs)) + NOTICE_MS - nowMs));
  }
}
