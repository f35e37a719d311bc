/**
 * Ticks for all groups of a server. A tick that comes late counts once, and each runs only after
 * the sockets were read: a stalled loop must not stand for election against a leader whose
 * heartbeats lie unread (a due timer can beat a heartbeat already in the socket).
 *
 * While all groups are idle, the one timer is set several intervals ahead (decision 0109). If a
 * group gets work meanwhile, the next tick comes when it would have come without the sleep.
 */

import type { Clock, Timers } from "./ports.ts";

export interface Ticker {
  readonly stop: () => void;
}

export interface Sleeper {
  /** The tick intervals from the last tick to the next, as things stand now. */
  readonly sleepTicks: number;
  /** Set by the ticker. */
  onSleepChange: (() => void) | undefined;
}

export function startTicker(options: {
  readonly tickMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Is told how long after the last tick this one was due. */
  readonly onTick: (plannedMs: number) => void;
  /** Without it, no tick is skipped. */
  readonly sleeper?: Sleeper | undefined;
}): Ticker {
  const { tickMs, clock, timers, onTick, sleeper } = options;
  let isStopped = false;
  /** undefined from when the timer fires until its tick has run. */
  let cancel: (() => void) | undefined;
  let lastMs: number = clock.nowMs();
  let plannedTicks = 1;
  const run = (): void => {
    if (isStopped) return;
    onTick(plannedTicks * tickMs);
    // Keep the phase when on time; after a stall start anew instead of catching up.
    const [nowMs, dueMs] = [clock.nowMs(), lastMs + plannedTicks * tickMs];
    lastMs = dueMs + tickMs > nowMs ? dueMs : nowMs;
    plan(sleeper?.sleepTicks ?? 1);
  };
  const plan = (ticks: number): void => {
    plannedTicks = ticks;
    cancel = timers.after(Math.max(0, lastMs + ticks * tickMs - clock.nowMs()), () => {
      cancel = undefined;
      timers.afterReading(run);
    });
  };
  if (sleeper !== undefined) {
    sleeper.onSleepChange = () => {
      if (isStopped || cancel === undefined) return;
      const nextTicks = Math.ceil((clock.nowMs() - lastMs) / tickMs);
      // A timer that is overdue stays, so that the tick shows the stall.
      const ticks = Math.max(sleeper.sleepTicks, nextTicks);
      if (nextTicks > plannedTicks || ticks === plannedTicks) return;
      cancel();
      plan(ticks);
    };
  }
  plan(1);
  return {
    stop: () => {
      isStopped = true;
      cancel?.();
    },
  };
}
