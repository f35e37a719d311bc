/**
 * Denials that carry no mark of Cadastre, such as a bare HTTP 401. One may come from the owner's
 * middleware, or from another program that has taken a dead owner's address. Only a live owner
 * answers other requests or renews its lease, so we wait for that or for the failover.
 */

import { GRACE_MS } from "../../../../common/base/time/lease-timing.ts";
import type { Descriptor, GetRangeAnswer } from "../../../../common/wire/api.ts";
import { sleep } from "../../wait.ts";
import type { Knowledge } from "../knowledge.ts";
import type { Target } from "../map/targets.ts";

const LOOK_MS = 50;
const READ_EVERY_MS = 500;

export class Denials {
  readonly #known: Knowledge;
  readonly #checks = new WeakMap<Target, { isFinal: Promise<boolean>; untilMs: number }>();

  constructor(known: Knowledge) {
    this.#known = known;
  }

  /**
   * False: the node has lost a range, so the route must be refreshed. All operations share one
   * check of a node, and "true" holds for a lease. If the cluster cannot tell, the denial stands.
   */
  isFinal(target: Target, descriptor: Descriptor): Promise<boolean> {
    const { terms, world } = this.#known;
    const last = this.#checks.get(target);
    if (last !== undefined && world.clock.nowMs() < last.untilMs) return last.isFinal;
    const isFinal = this.#isAlive(target, descriptor)
      .catch(() => true)
      .then((isAlive) => {
        check.untilMs = world.clock.nowMs() + (isAlive ? terms.leaseDurationMs : READ_EVERY_MS);
        return isAlive;
      });
    const check = { isFinal, untilMs: Infinity };
    this.#checks.set(target, check);
    return isFinal;
  }

  async #isAlive(target: Target, { epoch, rangeId }: Descriptor): Promise<boolean> {
    const { client, clock, closed: signal, timers } = this.#known.world;
    const { address = "" } = target;
    const deniedMs = clock.nowMs();
    const endMs = deniedMs + this.#known.terms.leaseDurationMs + 2 * GRACE_MS;
    let last: GetRangeAnswer | undefined;
    for (let readMs = -Infinity; !signal.aborted; await sleep(timers, LOOK_MS, signal)) {
      if (target.answeredAtMs > deniedMs || clock.nowMs() > endMs) break;
      if (clock.nowMs() - readMs < READ_EVERY_MS) continue;
      readMs = clock.nowMs();
      const read = await client.directory.getRange({ rangeId }, { signal });
      if (read.range.descriptor.epoch !== epoch || !read.addresses.includes(address)) return false;
      if (last !== undefined && wasRenewed(last, read)) break;
      last = read;
    }
    return true;
  }
}

/**
 * The remaining time is counted from the shard's last entry, so a dead owner's falls with every
 * entry. The exception is the grace that a new leader gives to all owners.
 */
function wasRenewed(before: GetRangeAnswer, after: GetRangeAnswer): boolean {
  return (
    after.header.leaderServerId === before.header.leaderServerId &&
    after.header.revision > before.header.revision &&
    after.leaseRemainingMs >= Math.max(1, before.leaseRemainingMs)
  );
}
