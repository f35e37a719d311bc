/**
 * A seat's parts in the metadata shards: one for each shard that its registration named, and one
 * for each that a split has made since. The parent's watch tells of a split, and the ranges then
 * change parts without a break in service.
 */

import type { GroupId } from "../base/brands.ts";
import type { WatchFrame } from "../wire/api.ts";
import { GroupSeat, type GroupSeatContext } from "./group/group-seat.ts";
import { SeatWatch } from "./seat-watch.ts";

type Context = Omit<GroupSeatContext, "group" | "restartWatch">;

export class SeatGroups {
  /** Grows in place. */
  readonly all: GroupSeat[] = [];
  readonly #with: Context;
  readonly #watch: SeatWatch;
  /** Starts a part's background work, as a part of `run`. */
  #start: (seat: GroupSeat) => void = () => {};

  constructor(context: Context, groups: readonly GroupId[]) {
    this.#with = context;
    this.#watch = new SeatWatch({ ...context, prng: context.prng.clone() }, (seat, frame) =>
      this.#onFrame(seat, frame),
    );
    for (const group of groups) this.#add(group, undefined);
  }

  get(group: GroupId): GroupSeat | undefined {
    return this.all.find(({ keeper }) => keeper.group === group);
  }

  /** Runs until the seat has ended. Rejects only for a bug. */
  run(): Promise<void> {
    return new Promise((resolve, reject) => {
      let running = 0;
      this.#start = (seat) => {
        running++;
        Promise.all([seat.run(), this.#watch.follow(seat)]).then(() => {
          if (--running === 0) resolve();
        }, reject);
      };
      for (const seat of this.all) this.#start(seat);
      if (running === 0) resolve();
    });
  }

  #add(group: GroupId, parent: GroupSeat | undefined): GroupSeat {
    const restartWatch = (): void => this.#watch.restart(group);
    const seat = new GroupSeat(
      { ...this.#with, prng: this.#with.prng.clone(), group, restartWatch },
      parent,
    );
    this.all.push(seat);
    return seat;
  }

  /**
   * Ranges that were handed on must leave before the view passes the split: a renewal with that
   * view would extend them here, and the parent no longer does (law 8).
   */
  async #onFrame(seat: GroupSeat, frame: WatchFrame): Promise<void> {
    for (const handedOn of frame.handedOn ?? []) {
      // If the registration named the new shard, this process held nothing before the split.
      if (this.get(handedOn.group) !== undefined) continue;
      if (frame.kind === "changes") {
        const revisions = frame.revisions.filter(({ revision }) => revision < handedOn.revision);
        await seat.onFrame({ ...frame, revisions, handedOn: [] });
      }
      const child = this.#add(handedOn.group, seat);
      await seat.handOn(child, handedOn);
      this.#start(child);
    }
    if (!this.#with.ended.aborted) await seat.onFrame(frame);
  }
}
