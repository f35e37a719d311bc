// The time since the page was opened. A browser's monotonic clock may stand still while the machine
// sleeps, and a night's grants would then seem to have taken a second. So a leap of the wall clock
// forward counts as time that has passed, and a leap backward does not count.

const LEAP_MS_MIN = 1_000;

export function pageClock(read: { monotonicMs(): number; wallMs(): number }): () => number {
  const openedMs = read.monotonicMs();
  let offsetMs = read.wallMs() - openedMs;
  let sleptMs = 0;
  return () => {
    const nowMs = read.monotonicMs();
    const leapMs = read.wallMs() - nowMs - offsetMs;
    offsetMs += leapMs;
    if (leapMs >= LEAP_MS_MIN) sleptMs += leapMs;
    return nowMs - openedMs + sleptMs;
  };
}
