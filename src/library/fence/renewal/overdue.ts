/**
 * Tells of a renewal that is still open after each interval. It is awaited for a whole lease, but
 * the application must be warned before that, and the directory then counts as away (law 14).
 */

import { afterListening } from "../../client/calls/own-time.ts";
import type { GroupContext } from "../group/group-context.ts";
import type { RenewalSender } from "./renewal-sender.ts";

/** Returns a function that ends it. */
export function whileOverdue(
  context: Pick<GroupContext, "clock" | "stopped" | "timers">,
  sender: Pick<RenewalSender, "catchUp">,
  intervalMs: number,
  tell: (message: string) => void,
): () => void {
  let cancel: () => void;
  const look = (count: number): void => {
    if (context.stopped.aborted) return;
    // What another thread has heard may end the renewal, so it gets a turn for that.
    if (sender.catchUp()) return void (cancel = context.timers.after(1, () => look(count)));
    cancel = afterListening(context, intervalMs, () => look(count + 1));
    const what = `no server answered the renewal within ${Math.round(count * intervalMs)} ms`;
    tell(`${what}; check that the servers are running and reachable`);
  };
  // A renewal that every server refuses fails by itself at the end of the interval.
  cancel = afterListening(context, intervalMs + 1, () => look(1));
  return () => cancel();
}
