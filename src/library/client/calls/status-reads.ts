/**
 * The status reads that come before a call, for a recent revision or the cluster's version. A burst
 * of calls shares one, because a unary read for each would cost the servers more than the calls do.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { ClusterStatus } from "../../../common/wire/api.ts";
import type { CallOptions } from "./call.ts";
import type { Clock, Timers } from "../ports.ts";
import { limited } from "../wait.ts";

/** A deadline may be longer than a timer can hold. */
const WAIT_MS_MAX = 60_000;

export type ReadStatus = (group: GroupId, options: CallOptions) => Promise<ClusterStatus>;

/** A caller keeps half of its time for a read of its own, so its error is never another's. */
export function shareStatusReads(
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  defaultDeadlineMs: number,
  read: ReadStatus,
): ReadStatus {
  const running = new Map<GroupId, Promise<ClusterStatus | undefined>>();
  return async (group, options) => {
    const shared = running.get(group);
    if (shared === undefined) {
      const own = read(group, options).finally(() => running.delete(group));
      const settled = own.catch(() => undefined);
      running.set(group, settled);
      return own;
    }
    const { deadlineMs = defaultDeadlineMs, signal } = options;
    const endMs = clock.nowMs() + deadlineMs;
    const joined = await limited(shared, timers, Math.min(deadlineMs / 2, WAIT_MS_MAX), signal);
    if (joined.kind === "answered" && joined.value !== undefined) return joined.value;
    return read(group, { ...options, deadlineMs: Math.max(0, endMs - clock.nowMs()) });
  };
}
