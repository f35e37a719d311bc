/**
 * The start of a range whose data has not been compared since the process began (law 38). The
 * followers bring the other members' positions, comparison.ts decides, and this acts on the result.
 */

import { expectedOf } from "../../client/expected-range.ts";
import { Waker } from "../../client/wait.ts";
import type { Descriptor } from "../../../common/wire/api.ts";
import type { HeldRange } from "../holdings/holding.ts";
import { ignoreRefusal } from "../ports.ts";
import { type Answer, judgeAnswers, type Standing } from "./comparison.ts";
import type { OwnerContext } from "./context.ts";
import type { Follower } from "./copies/follower.ts";
import type { Members } from "./members.ts";

const LOOK_MS = 200;
const ASK_AGAIN_MS = 1_000;
/** With `minInSync` 1, an owner that reaches no other member serves after this time. */
const ALONE_AFTER_MS = 30_000;

interface Verified {
  readonly descriptor: Descriptor;
  readonly range: HeldRange;
  readonly members: Members;
}

export class Verification {
  readonly #with: OwnerContext;
  readonly #of: Verified;
  readonly #waker = new Waker();
  readonly #standings = new Map<Follower, Standing>();
  readonly #unfit = new Set<Follower>();

  constructor(context: OwnerContext, replicated: Verified) {
    this.#with = context;
    this.#of = replicated;
  }

  note(follower: Follower, standing: Standing): void {
    this.#standings.set(follower, standing);
    this.#waker.wake();
  }

  /**
   * Resolves when the owner may serve or has ended, with whether it has every acknowledged write.
   * `isProven`: that is known already, so it waits only for the members that it can reach.
   */
  async run(ended: AbortSignal, isProven = false): Promise<boolean> {
    const { clock, holdings, minInSync, timers } = this.#with;
    const { members, range } = this.#of;
    let askAtMs = 0;
    for (let waitedMs = 0; !ended.aborted; waitedMs += LOOK_MS) {
      const answers = members.fellows.map((one) => this.#answerOf(one));
      if (isProven) answers.push("notAhead");
      const own = holdings.overlapping(range);
      if (answers.includes("ahead")) for (const one of own) one.isBehind = true;
      const isImpatient = minInSync(range.keyspace) === 1 && waitedMs >= ALONE_AFTER_MS;
      const verdict = judgeAnswers(answers, isImpatient && !own.some((one) => one.isBehind));
      if (verdict !== "wait") return verdict === "proven";
      if (clock.nowMs() >= askAtMs && (await this.#giveWay()))
        askAtMs = clock.nowMs() + ASK_AGAIN_MS;
      await this.#waker.pause(timers, LOOK_MS, ended);
    }
    return false;
  }

  /** Whether the member has become the successor. undefined: that is not known yet. */
  async stepDownTo(follower: Follower): Promise<boolean | undefined> {
    const why = `${follower.name.nodeId} has newer data than ${this.#with.owner.nodeId}`;
    return this.#of.members.stepDown([follower], { event: "stepDown", why });
  }

  #answerOf(follower: Follower): Answer {
    if (this.#unfit.has(follower)) return "unfit";
    const isSilent = follower.link.downMs !== undefined || follower.error !== undefined;
    return this.#standings.get(follower)?.kind ?? (isSilent ? "silent" : "pending");
  }

  /** Returns whether the directory was asked for anything. */
  async #giveWay(): Promise<boolean> {
    const { client, stopped: signal } = this.#with;
    const { descriptor, members } = this.#of;
    const { group } = members;
    for (const follower of members.fellows) {
      const standing = this.#standings.get(follower);
      if (standing?.kind === "crossed") {
        const split = { group, range: expectedOf(descriptor), splitKey: standing.splitKey };
        await client.ownership
          .splitRange({ ...split, atOnce: true }, { signal })
          .catch(ignoreRefusal);
      } else if (standing?.kind !== "ahead") continue;
      else if ((await this.stepDownTo(follower)) === false) {
        this.#unfit.add(follower);
        continue;
      }
      return true;
    }
    if (members.isIsolated) await members.stepDownIsolated();
    return members.isIsolated || this.#unfit.size > 0;
  }
}
