/**
 * Property 28: who leads and gets nothing on its disk gives up its office within a bound, counted
 * in its own ticks. (Whose loop stands still has none: convergence.ts sees that nobody follows it.)
 *
 * A majority that needs the stalled disk can elect nobody else, so the leader may then wait two of
 * that majority's syncs longer. The checker sees for itself whether the others could take over.
 */

import type { LogIndex, ReplicaId, ServerId } from "../../../src/common/base/brands.ts";
import type { RaftStatus } from "../../../src/directory/raft/inspect/status.ts";
import { isQuorum } from "../../../src/directory/raft/quorum.ts";
import type { Step } from "../properties/group-history.ts";
import { must } from "../properties/must.ts";

/** A peer that has sent nothing for so many of the leader's ticks may be gone. */
const SILENT_TICKS = 10;

interface Waiting {
  readonly persistedIndex: LogIndex;
  ticks: number;
  /** Those of the ticks at which the others were a working majority. */
  replaceableTicks: number;
  readonly heardAtTick: Map<ReplicaId, number>;
}

export class StalledLeadersChecker {
  readonly #ticksMax: number;
  /** Leaders with entries on the way to the disk, and since when none of them has got there. */
  readonly #waiting = new Map<ServerId, Waiting>();

  constructor(ticksMax: number) {
    this.#ticksMax = ticksMax;
  }

  onStep({ server, input, after }: Step): void {
    const { lastIndex, persistedIndex, role, term } = after;
    if (role !== "leader" || persistedIndex === lastIndex) {
      this.#waiting.delete(server);
      return;
    }
    const known = this.#waiting.get(server);
    if (known?.persistedIndex !== persistedIndex) {
      const heardAtTick = new Map<ReplicaId, number>();
      this.#waiting.set(server, { persistedIndex, ticks: 0, replaceableTicks: 0, heardAtTick });
    } else if (input.kind === "message") {
      known.heardAtTick.set(input.from, known.ticks);
    } else if (input.kind === "tick") {
      const ticks = ++known.ticks;
      if (isReplaceable(after, known)) known.replaceableTicks++;
      const ownTicks = ticks - 2 * (input.pace?.syncTicks ?? 0);
      const isInTime = Math.max(ownTicks, known.replaceableTicks) <= this.#ticksMax;
      must(isInTime, 28, `server ${server} leads term ${term}, its disk stands for ${ticks} ticks`);
    }
  }
}

function isReplaceable(leader: RaftStatus, { ticks, heardAtTick }: Waiting): boolean {
  const working = leader.progress.filter(
    ({ peer, matchIndex }) =>
      matchIndex === leader.lastIndex &&
      ticks - (heardAtTick.get(peer) ?? -Infinity) < SILENT_TICKS,
  );
  return isQuorum(leader.configuration, (voter) => working.some(({ peer }) => peer === voter));
}
