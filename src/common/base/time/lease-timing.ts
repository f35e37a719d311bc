/**
 * The numbers that owners and servers agree on. The first two make leases exclusive (laws 7 and
 * 10): a leader's log time never runs ahead of real time by more than they allow. The graces make
 * them survive a change of leaders (law 11), and no safety rests on those.
 */

/** Over one lease, a clock's measure of elapsed time is within this factor of real time. */
export const CLOCK_RATE_ERROR = 0.01;
/**
 * Safety margin: an owner stops serving this long before its lease expires. It must cover the
 * longest time between a lease check and the action that the check allowed, and exceed the most
 * that a leader's log time can jump from one tick to the next.
 */
export const GUARD_MS = 250;
/**
 * How long after the entry that opens a leader's term no lease ends that its owner could still
 * renew. Log time stands still without a leader, so the election itself costs no lease anything;
 * this is for the owners, which have to find the new leader. A whole renewal interval of the
 * default lease fits: three attempts, each at another server. Owners that renew less often have
 * two intervals left when they are in good health, which is more. Not longer than that needs: a
 * dead owner's ranges wait for it, too.
 */
export const GRACE_MS = 4_000;
/**
 * The same after a transfer of leadership. No server has fallen silent then: this is for repeating
 * a renewal that was refused meanwhile (decision 0031).
 */
export const SUCCESSION_GRACE_MS = 500;
/** Long enough for a node to restart, so that it only has to catch up. */
export const REPAIR_AFTER_MS_DEFAULT = 20_000;

/** The longest that a leader holds log time, because dead nodes must still lose their ranges. */
export const HOLD_MS_MAX = 60_000;
