/**
 * The copies of one owned range, and what the owner asks the directory to do about them: to remove
 * one that writes wait for in vain, or to give the range to one that is better off (law 38).
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import { sleep } from "../../client/wait.ts";
import type { CopyRef, Descriptor } from "../../../common/wire/api.ts";
import type { OwnerContext, Report } from "./context.ts";
import type { Follower } from "./copies/follower.ts";
import type { Outcome } from "./reports.ts";

/** A stalled member is reported for this long after a request has last needed it. */
const NEEDED_MS = 5_000;
const REPORT_AGAIN_MS = 1_000;
/** The replicas learn from their next check-in that they should try to reach each other. */
const ISOLATION_TRIES = 5;
const ISOLATION_RETRY_MS = 400;
/** A new copy waits for a slow link as long as for one that is down. */
const SLOW_LINK_WAITS = 20;

export class Members {
  /** Changes when a shard split takes the range. */
  group: GroupId;
  /** All copies but the owner's. */
  followers: readonly Follower[] = [];
  /** Those of them that are in sync. */
  fellows: readonly Follower[] = [];
  /** The member to which the owner has asked to step down. */
  heirId: string | undefined;
  /** A copy was removed before it was in sync. */
  hasGivenUpCopy = false;
  readonly #with: OwnerContext;
  readonly #descriptor: Descriptor;
  /** The overdue copies that are being reported, with how often they have been found overdue. */
  readonly #reporting = new Map<Follower, number>();
  #neededAtMs = -Infinity;

  constructor(context: OwnerContext, descriptor: Descriptor) {
    this.#with = context;
    this.#descriptor = descriptor;
    this.group = descriptor.group;
  }

  /** How many members the range could lose and still take writes. */
  get spareCount(): number {
    return this.fellows.length + 1 - this.#with.minInSync(this.#descriptor.keyspace);
  }

  get refusesWrites(): boolean {
    return this.#lost.length > this.spareCount;
  }

  get isIsolated(): boolean {
    return this.fellows.every(({ link }) => link.downMs !== undefined);
  }

  update(replicas: Descriptor["replicas"], follow: (name: CopyRef) => Follower): void {
    const before = this.followers;
    const { rangeId } = this.#descriptor;
    const others = replicas.filter(({ nodeId }) => nodeId !== this.#with.owner.nodeId);
    this.followers = others.map(({ copyId = 0 as Revision, inSync, nodeId }) => {
      const known = before.find(({ name }) => name.nodeId === nodeId && name.copyId === copyId);
      const follower = known ?? follow({ rangeId, nodeId, copyId });
      follower.isMember ||= inSync;
      if (known === undefined) this.#feed(follower).catch(this.#with.warn);
      return follower;
    });
    this.fellows = this.followers.filter(({ isMember }) => isMember);
    for (const follower of before.filter((one) => !this.followers.includes(one))) {
      this.hasGivenUpCopy ||= !follower.isMember;
      follower.end();
    }
  }

  /** Why a write could not be acknowledged now. undefined: it could. */
  obstacleToWrites(): string | undefined {
    const lost = this.#lost;
    if (lost.length <= this.spareCount) return undefined;
    this.#neededAtMs = this.#with.clock.nowMs();
    for (const follower of lost) follower.stall();
    const needed = this.#with.minInSync(this.#descriptor.keyspace);
    const working = this.fellows.length + 1 - lost.length;
    return (
      `has ${working} of the ${needed} working in-sync copies that --min-in-sync asks for, so ` +
      `writes need ${needed} running nodes with a copy`
    );
  }

  onOverdue(follower: Follower): void {
    if (follower.hasWaiters) this.#neededAtMs = this.#with.clock.nowMs();
    if (follower.isMember && this.#with.clock.nowMs() - this.#neededAtMs > NEEDED_MS) return;
    if (follower.isMember && this.spareCount <= 0) follower.stall();
    const count = this.#reporting.get(follower);
    this.#reporting.set(follower, (count ?? 0) + 1);
    if (count !== undefined) return;
    this.#giveUpOn(follower)
      .finally(() => this.#reporting.delete(follower))
      .catch(this.#with.warn);
  }

  /** A request waits for the copy. A slow one leaves, if the others are enough to take writes. */
  onAwaited(follower: Follower): void {
    const why = follower.isMember ? follower.link.whySlow : undefined;
    if (why === undefined || this.#reporting.size > 0 || !this.#canDoWithout(follower)) return;
    this.#reporting.set(follower, 1);
    this.#reportSlow(follower, why)
      .then(() => sleep(this.#with.timers, REPORT_AGAIN_MS, this.#with.stopped))
      .finally(() => this.#reporting.delete(follower))
      .catch(this.#with.warn);
  }

  /** This node is slow. Its ranges go to the members that are not, in turn. */
  stepDownSlow(why: string): Promise<boolean | undefined> {
    const heirs = this.#working.filter(({ link }) => link.whySlow === undefined);
    heirs.push(...heirs.splice(0, this.#with.links.stepDownCount++ % heirs.length));
    const asked = heirs.filter(({ name }) => name.nodeId === this.heirId);
    return this.stepDown(asked.length > 0 ? asked : heirs, { event: "stepDown", why });
  }

  /** Whether one of the heirs has become the successor. undefined: the directory did not answer. */
  async stepDown(heirs: readonly Follower[], report: Report): Promise<boolean | undefined> {
    for (const heir of heirs) {
      // The request to hand over may arrive before the answer does.
      this.heirId = heir.name.nodeId;
      const outcome = await this.report(heir, report);
      if (outcome === undefined) return undefined;
      if (outcome.refused === undefined) {
        // The hand-over waits for the admitted requests.
        for (const follower of this.followers) follower.dismiss();
        return true;
      }
      this.heirId = undefined;
    }
    return false;
  }

  stepDownIsolated(): Promise<boolean | undefined> {
    const why = `${this.#with.owner.nodeId} reaches none of its replicas`;
    const heirs = this.fellows.filter(({ link }) => !link.isGone);
    return this.stepDown(heirs, { event: "isolated", why });
  }

  /** undefined: the directory did not answer. `isRepeated`: try for as long as the copy is fed. */
  async report(
    follower: Follower,
    report: Report,
    isRepeated = false,
  ): Promise<Outcome | undefined> {
    const { reports, stopped } = this.#with;
    const full = { ...report, ...follower.name, epoch: this.#descriptor.epoch };
    const retry = new Retry(DELAYS.urgent, this.#with, stopped);
    for (;;) {
      const outcome = await reports.send(this.group, full);
      if (!isRepeated || (outcome && outcome.refused !== "WRONG_GROUP")) return outcome;
      if (!(await retry.wait()) || follower.hasEnded) return undefined;
    }
  }

  get #lost(): Follower[] {
    return this.fellows.filter(({ isStalled, link }) => isStalled || link.isLost);
  }

  get #working(): Follower[] {
    return this.fellows.filter(({ isStalled, link }) => !isStalled && !link.isLost);
  }

  /** An owner that is unwell itself may need this very copy to take over. */
  #canDoWithout(follower: Follower): boolean {
    const { links, minInSync, storeError } = this.#with;
    if ((links.slowness.why ?? storeError()) !== undefined) return false;
    const others = this.#working.filter((one) => one !== follower && one.link.isUp);
    return others.length + 1 >= minInSync(this.#descriptor.keyspace);
  }

  #reportSlow(follower: Follower, why: string): Promise<unknown> {
    const report = { event: "failed", why: `${follower.name.nodeId} is too slow: ${why}` } as const;
    return this.report(follower, report);
  }

  /** The planner avoids a slow node, but may have no choice other than a slow link. */
  async #feed(follower: Follower): Promise<void> {
    const { replicas, stopped } = this.#with;
    const isSpare = (): boolean =>
      !follower.isMember && replicas(this.#descriptor.keyspace) > 1 && this.#canDoWithout(follower);
    const retry = new Retry(DELAYS.patient, this.#with, stopped);
    while (!follower.hasEnded && !stopped.aborted) {
      const { why } = follower.link.trips.suspicion;
      if (why === undefined || !isSpare()) return follower.run();
      if (retry.failures >= SLOW_LINK_WAITS) await this.#reportSlow(follower, why);
      await retry.wait();
    }
  }

  async #giveUpOn(follower: Follower): Promise<void> {
    const { stopped, storeError, timers } = this.#with;
    for (let tries = 1; follower.isMember && this.isIsolated; tries++) {
      if (await this.stepDownIsolated()) return sleep(timers, ISOLATION_RETRY_MS, stopped);
      const mayReachOthers = this.fellows.filter(({ link }) => !link.isGone).length > 1;
      if (!mayReachOthers || tries === ISOLATION_TRIES) break;
      await sleep(timers, ISOLATION_RETRY_MS / 2, stopped);
      const count = this.#reporting.get(follower);
      await sleep(timers, ISOLATION_RETRY_MS / 2, stopped);
      if (this.#reporting.get(follower) === count) return;
    }
    // An owner whose own store fails may need this very copy to take over.
    if (follower.hasEnded || (follower.isMember && storeError() !== undefined)) return;
    if (await this.report(follower, follower.failure()))
      await sleep(timers, REPORT_AGAIN_MS, stopped);
  }
}
