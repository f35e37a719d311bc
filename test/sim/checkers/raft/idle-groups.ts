/**
 * The guards of idle groups (R3, R33 and R34 of the Raft core's SPEC.md), for one process of one
 * replica. The simulation of cores and the whole simulation both run it.
 */

import { assert } from "../../../../src/common/base/assert.ts";
import type { ReplicaId } from "../../../../src/common/base/brands.ts";
import { GUARD_MS } from "../../../../src/common/base/time/lease-timing.ts";
import type { Output } from "../../../../src/directory/raft/output.ts";
import type { RaftConfig } from "../../../../src/directory/raft/types.ts";
import type { Step } from "../../properties/group-history.ts";

type Seen = Omit<Step, "server" | "group">;

/** The first ticks after a message can come at once: one that was held up, and the next. */
const EARLY_TICKS = 2;

export function hasIdleHeartbeat({ sendNow }: Output): boolean {
  return sendNow.some(({ message }) => message.kind === "heartbeat" && "idleMs" in message);
}

export class IdleChecker {
  readonly #config: RaftConfig;
  #last = { ownMs: 0, trueMs: 0 };
  /** Log time at the leader's last tick, and the most that it may gain until the next. */
  #ticked: { readonly timeMs: number; readonly gainMsMax: number } | undefined;
  /** Until this reading of its clock, the follower must not campaign. */
  #patientUntilMs = -Infinity;
  /** The followers that have not answered the leader's last idle heartbeat. */
  readonly #unanswered = new Set<ReplicaId>();

  constructor(config: RaftConfig) {
    this.#config = config;
  }

  onStep(step: Seen): void {
    this.#checkLogTime(step);
    this.#checkFollower(step);
    this.#checkLeader(step);
  }

  #checkLogTime({ core, input }: Seen): void {
    const timeMs = core.leaderTimeMs;
    if (timeMs === undefined) return void (this.#ticked = undefined);
    const { timeMs: fromMs = timeMs, gainMsMax = 0 } = this.#ticked ?? {};
    assert(timeMs - fromMs <= gainMsMax, "R3: log time gains little from one tick to the next");
    if (input.kind !== "tick") return;
    const maySleep = input.mayIdle === true && (input.sleepTicks ?? 1) > 1;
    this.#ticked = { timeMs, gainMsMax: maySleep ? GUARD_MS - 1 : 2 * this.#config.tickMs };
  }

  #checkFollower({ after, input, output, trueMs }: Seen): void {
    const { electionTimeoutTicksMin, tickMs } = this.#config;
    const passedMs = trueMs - this.#last.trueMs;
    const hasJumped = Math.abs(input.nowMs - this.#last.ownMs - passedMs) > 1 + passedMs / 50;
    this.#last = { ownMs: input.nowMs, trueMs };
    const message = input.kind === "message" ? input.message : undefined;
    const isNews = message !== undefined && message.kind !== "readIndexReply";
    if (hasJumped || isNews || input.kind === "peerUnreachable") this.#patientUntilMs = -Infinity;
    if (message?.kind === "heartbeat" && message.term === after.term && message.idleMs) {
      const timeoutMs = (electionTimeoutTicksMin - EARLY_TICKS) * tickMs;
      this.#patientUntilMs = input.nowMs + message.idleMs + timeoutMs;
    }
    const campaigns = output.transitions.some(({ kind }) => kind === "becamePreCandidate");
    assert(
      !campaigns || input.nowMs >= this.#patientUntilMs,
      "R33: an election timeout begins after the silence that the leader has announced",
    );
  }

  #checkLeader({ after, core, input, output }: Seen): void {
    const unanswered = this.#unanswered;
    if (after.role !== "leader") return unanswered.clear();
    if (input.kind === "message" && input.message.kind.endsWith("Reply")) {
      unanswered.delete(input.from);
    }
    const sent = output.sendNow.filter(({ message }) => message.kind === "heartbeat");
    if (input.kind === "tick" && this.#config.heartbeatTicks === 1) {
      assert(unanswered.size === 0 || sent.length > 0, "R33: an unanswered heartbeat is repeated");
    }
    if (!hasIdleHeartbeat(output)) {
      if (sent.length > 0 || output.persist !== undefined) unanswered.clear();
      assert(unanswered.size === 0 || !core.isIdle, "R34: a leader that awaits an answer is awake");
      return;
    }
    assert(after.commitIndex === after.lastIndex, "R33: an idle group has committed its whole log");
    for (const { to } of sent) unanswered.add(to);
  }
}
