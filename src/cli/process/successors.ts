/**
 * The delayed stop of a replaced server (decision 0106). If all other members have only just been
 * added, an idle client may know none of them. The server then names them until all have polled.
 * It does so even as a member, because it may be stopped before it has heard of its removal.
 */

import { MEMBERSHIP_POLL_MS } from "../../common/base/time/request-timing.ts";
import type { AdminStatus } from "../../directory/admin/port.ts";

const NOTICE_MS = MEMBERSHIP_POLL_MS + 1_000;

export class Successors {
  #knownSinceMs: ReadonlyMap<number, number> | undefined;

  /** Returns how long a stop should wait now. The servers of the first call count as long known. */
  observe({ serverId, servers }: AdminStatus, nowMs: number): number {
    const known = this.#knownSinceMs;
    const others = servers.map((one) => one.serverId).filter((id) => id !== serverId);
    const sinceMs = (id: number): number => (known ? (known.get(id) ?? nowMs) : -Infinity);
    this.#knownSinceMs = new Map(others.map((id) => [id, sinceMs(id)]));
    if (others.length === 0) return 0;
    return Math.max(0, Math.ceil(Math.min(...others.map(sinceMs)) + NOTICE_MS - nowMs));
  }
}
