/**
 * Who waits for a change of members. The core takes requests in order and says of each in the same
 * step whether its entry was appended; what becomes of it is seen at the configuration in force.
 */

import { assert } from "../../../common/base/assert.ts";
import type { MonotonicMs } from "../../../common/base/brands.ts";
import {
  changed,
  type Configuration,
  isJoint,
  isMember,
  isVoter,
  left,
  type MembershipChange,
} from "../../raft/configuration.ts";
import type { RaftCore } from "../../raft/core.ts";
import type { MembershipRefused, Output } from "../../raft/output.ts";

/**
 * "changed": a committed configuration, not joint, is as was asked; of a trial, what it would be.
 * "refused": nothing was done.
 * "unknown": it was appended, and may or may not come to be; look again.
 */
export type MembershipOutcome =
  | { readonly kind: "changed"; readonly configuration: Configuration }
  | {
      readonly kind: "refused";
      readonly reason: MembershipRefused["reason"] | "overtaken";
      readonly details: string;
    }
  | { readonly kind: "unknown" };

/** Of a replica that takes no part, or not yet, or has too much waiting. */
export const TAKES_NO_CHANGES: MembershipOutcome = {
  kind: "refused",
  reason: "notLeader",
  details: "this replica is not accepting requests",
};

export interface WantedChange {
  readonly change: MembershipChange;
  /** The change was made for the configuration with this changeCount. */
  readonly asOf: number;
  readonly deadlineMs: MonotonicMs;
  /** Only to be judged. */
  readonly isTrial: boolean;
}

interface Waiter extends WantedChange {
  readonly settle: (outcome: MembershipOutcome) => void;
}

export class Memberships {
  /** Not stepped yet, oldest first. */
  readonly #asked: Waiter[] = [];
  #appended: Waiter[] = [];

  asked(waiter: Waiter): void {
    this.#asked.push(waiter);
  }

  /** The oldest request was stepped. */
  stepped({ refused }: Output, core: Pick<RaftCore, "configuration">): void {
    const waiter = this.#asked.shift();
    if (waiter === undefined) return;
    const refusal = refused.find((each) => each.kind === "membership");
    if (refusal !== undefined) {
      waiter.settle({ kind: "refused", reason: refusal.reason, details: refusal.details });
    } else if (waiter.isTrial)
      waiter.settle(foreseen(core.configuration.configuration, waiter.change));
    else this.#appended.push(waiter);
  }

  /** After every step: answers whose configuration is committed, or overtaken by another one. */
  look(core: Pick<RaftCore, "configuration" | "commitIndex" | "isPast">): void {
    if (this.#appended.length === 0) return;
    const { index, configuration } = core.configuration;
    const isSettled = index <= core.commitIndex && !isJoint(configuration);
    this.#appended = this.#appended.filter(({ change, asOf, settle }) => {
      if (!isSettled || configuration.changeCount <= asOf) {
        // Who is past hears of no commit any more, nor by whose change it was removed.
        if (!core.isPast) return true;
        settle({ kind: "unknown" });
      } else if (isAsAsked(configuration, change)) {
        settle({ kind: "changed", configuration });
      } else if (configuration.changeCount > asOf + stepsOf(change)) {
        // It may have come to be, and been undone since.
        settle({ kind: "unknown" });
      } else {
        const details = `another change came first; this is ${configuration.changeCount}`;
        settle({ kind: "refused", reason: "overtaken", details });
      }
      return false;
    });
  }

  expire(nowMs: MonotonicMs): void {
    this.#appended = this.#appended.filter(({ deadlineMs, settle }) => {
      if (deadlineMs > nowMs) return true;
      settle({ kind: "unknown" });
      return false;
    });
  }

  settleAll(): void {
    const details = "this server is shutting down";
    for (const { settle } of this.#asked.splice(0)) {
      settle({ kind: "refused", reason: "notLeader", details });
    }
    for (const { settle } of this.#appended.splice(0)) settle({ kind: "unknown" });
  }
}

/** What a change comes to that the core would have taken. */
function foreseen(before: Configuration, change: MembershipChange): MembershipOutcome {
  const next = changed(before, change);
  assert(next.ok, "what the core takes can be made");
  return { kind: "changed", configuration: isJoint(next.value) ? left(next.value) : next.value };
}

/** Configurations that a change makes; a joint one is left by a second. */
function stepsOf({ promote, remove }: MembershipChange): number {
  return promote.length + remove.length > 0 ? 2 : 1;
}

/** Later changes may have gone on from it: what was added may be a voter by now. */
function isAsAsked(configuration: Configuration, change: MembershipChange): boolean {
  return (
    change.add.every((replica) => isMember(configuration, replica)) &&
    change.promote.every((replica) => isVoter(configuration, replica)) &&
    change.remove.every((replica) => !isMember(configuration, replica))
  );
}
