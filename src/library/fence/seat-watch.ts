/**
 * A seat's watches, one per group, so that a shard without a leader does not hold up the others.
 * Each resumes by itself, and is begun again when it can't, or when its group finds it stuck
 * (group/watch-repair.ts). One that keeps ending waits for a renewal, or for its share (law 51).
 */

import type { GroupId } from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { CoordinationError } from "../client/errors.ts";
import { DELAYS, Retry } from "../client/retry.ts";
import { type LinkedAbort, linkAborts } from "../client/wait.ts";
import { BEFORE_RESUMING, type PacedWatchOptions } from "../client/watch/watch.ts";
import type { WatchFrame } from "../../common/wire/api.ts";
import type { GroupContext } from "./group/group-context.ts";
import type { GroupSeat } from "./group/group-seat.ts";
import { refusedEvent } from "./seat-events.ts";

/** A larger view is resumed from its token: a snapshot of it could take longer than a lease. */
const SNAPSHOT_RANGES_MAX = 10_000;

type Context = Pick<
  GroupContext,
  "client" | "clock" | "timers" | "prng" | "owner" | "ended" | "emit"
>;
type OnFrame = (seat: GroupSeat, frame: WatchFrame) => Promise<void>;

export class SeatWatch {
  readonly #with: Context;
  readonly #onFrame: OnFrame;
  readonly #watching = new Map<GroupId, LinkedAbort>();

  constructor(context: Context, onFrame: OnFrame) {
    this.#onFrame = onFrame;
    this.#with = context;
  }

  restart(group: GroupId): void {
    this.#watching.get(group)?.abort();
  }

  /** Runs until the seat has ended. */
  async follow(seat: GroupSeat, ended: AbortSignal = this.#with.ended): Promise<void> {
    const { group } = seat.keeper;
    const { client, clock, emit, owner } = this.#with;
    const retry = new Retry(DELAYS.directory, this.#with, ended);
    const onPart = (part: WatchFrame): void => seat.repair.onFrame(part);
    const { lateness } = seat;
    let resumedAtMs = -Infinity;
    const untilTurn = async (signal: AbortSignal): Promise<void> => {
      if (clock.nowMs() - resumedAtMs < lateness.shareMs) lateness.expect();
      await lateness.untilTurn(resumedAtMs, signal);
      resumedAtMs = clock.nowMs();
    };
    let token: Bytes | undefined;
    while (!ended.aborted) {
      const watching = linkAborts(ended);
      this.#watching.set(group, watching);
      const isLarge = seat.keeper.size > SNAPSHOT_RANGES_MAX;
      // Each end has a cause, and what was held in between may have been lost for good.
      const input = {
        nodeId: owner.nodeId,
        ownerIncarnation: owner.incarnation,
        everyRevision: true,
        sparseProgress: true,
        group,
      };
      try {
        const resumed = isLarge ? { ...input, resumeToken: token } : input;
        const { signal } = watching;
        const options: PacedWatchOptions = { signal, onPart, [BEFORE_RESUMING]: untilTurn };
        for await (const frame of client.watch(resumed, options)) {
          if (ended.aborted) return;
          retry.reset();
          await this.#onFrame(seat, frame);
          token = frame.resumeToken;
        }
        // Begun anew, or the client was closed under us: renewals say what that means.
        await retry.wait();
      } catch (error) {
        if (!(error instanceof CoordinationError)) throw error;
        if (ended.aborted) return;
        token = undefined;
        emit(refusedEvent("watch", error));
        await retry.wait(error.refusal.retryAfterMs);
      } finally {
        watching.release();
      }
    }
  }
}
