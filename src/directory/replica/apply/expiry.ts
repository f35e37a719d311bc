/**
 * Proposes Expire when something is due (law 9), never on a schedule: one at a time, by a leader
 * whose commit index is current.
 */

import type { LogTimeMs, MonotonicMs } from "../../../common/base/brands.ts";
import type { Manner } from "../requests/proposals.ts";

/** How long one Expire may be under way before another is proposed. */
const EXPIRE_TIMEOUT_MS = 2_000;

interface DueMachine<Request> {
  nextDueMs(): LogTimeMs | undefined;
  expireRequest(): Request | undefined;
}

interface LeaderClock {
  readonly isLeaderReady: boolean;
  readonly leaderTimeMs: LogTimeMs | undefined;
}

type Propose<Request> = (
  request: Request,
  deadlineMs: MonotonicMs,
  manner: Manner,
) => Promise<unknown>;

export class Expiry<Request> {
  readonly #machine: DueMachine<Request>;
  readonly #core: LeaderClock;
  readonly #propose: Propose<Request>;
  #isUnderWay = false;

  constructor(machine: DueMachine<Request>, core: LeaderClock, propose: Propose<Request>) {
    this.#machine = machine;
    this.#core = core;
    this.#propose = propose;
  }

  /** A lease, a session or a move of its group waits for log time. */
  get hasDeadline(): boolean {
    return this.#machine.nextDueMs() !== undefined;
  }

  /** How a leader may rest, if its cluster allows any rest: with a deadline, it keeps ticking. */
  rest(isAllowed: boolean): { readonly mayCalm: boolean; readonly mayIdle: boolean } {
    const mayRest = isAllowed && this.#core.isLeaderReady;
    const mayCalm = mayRest && this.hasDeadline;
    return { mayCalm, mayIdle: mayRest && !mayCalm };
  }

  tick(nowMs: MonotonicMs): void {
    if (this.#isUnderWay || !this.#core.isLeaderReady) return;
    const dueMs = this.#machine.nextDueMs();
    const request = this.#machine.expireRequest();
    const nowInLogMs = this.#core.leaderTimeMs ?? 0;
    if (dueMs === undefined || request === undefined || dueMs > nowInLogMs) return;
    this.#isUnderWay = true;
    const done = (): void => {
      this.#isUnderWay = false;
    };
    const deadlineMs = (nowMs + EXPIRE_TIMEOUT_MS) as MonotonicMs;
    // A failed attempt needs no care: the next tick sees what is still due.
    this.#propose(request, deadlineMs, { isUrgent: true }).then(done, done);
  }
}
