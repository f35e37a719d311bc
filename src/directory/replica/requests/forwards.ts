/**
 * Commands that this server has forwarded and that are not answered yet.
 *
 * A frozen leader neither answers nor closes its connections. Once another leader is known, the
 * commands that went to the old one end as "unknown", so that their callers can repeat them at once
 * instead of waiting for their deadlines.
 */

import type { MonotonicMs, ServerId } from "../../../common/base/brands.ts";
import type { Clock, ForwardAnswer, ForwardCall, Forwarder, Timers } from "../ports.ts";

/** A leader that has handed over its leadership answers what it had appended within this time. */
export const OLD_LEADER_GRACE_MS = 100;

interface Forward {
  /** The leader that this server knew when it sent the command. */
  readonly leader: ServerId | undefined;
  readonly sentAtMs: MonotonicMs;
  readonly settle: (answer: ForwardAnswer) => void;
}

export interface ForwardsOptions {
  readonly forwarder: Forwarder;
  readonly clock: Clock;
  readonly timers: Timers;
}

export class Forwards {
  readonly #options: ForwardsOptions;
  /** Oldest first. */
  readonly #open = new Set<Forward>();

  constructor(options: ForwardsOptions) {
    this.#options = options;
  }

  /** How long the oldest unanswered command has waited; 0 when there is none. */
  delayMs(nowMs: MonotonicMs): number {
    const [oldest] = this.#open;
    return nowMs - (oldest?.sentAtMs ?? nowMs);
  }

  /** `to` is the leader, or a server that relays to it. */
  send(to: ServerId, call: ForwardCall, leader: ServerId | undefined): Promise<ForwardAnswer> {
    const { forwarder, clock } = this.#options;
    return new Promise((settle) => {
      const forward = { leader, sentAtMs: clock.nowMs(), settle };
      this.#open.add(forward);
      void forwarder.forward(to, call).then((answer) => this.#end(forward, answer));
    });
  }

  onLeader(leader: ServerId): void {
    const stale = [...this.#open].filter((one) => (one.leader ?? leader) !== leader);
    if (stale.length === 0) return;
    this.#options.timers.after(OLD_LEADER_GRACE_MS, () => {
      const answer = { kind: "failed", outcome: "unknown", reason: "leaderChanged" } as const;
      for (const forward of stale) this.#end(forward, answer);
    });
  }

  #end(forward: Forward, answer: ForwardAnswer): void {
    if (this.#open.delete(forward)) forward.settle(answer);
  }
}
