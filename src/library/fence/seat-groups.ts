/**
 * A seat's parts in the metadata shards: one for each shard that its registration named, and one
 * for each that a split has made since. The parent's watch tells of a split, and the ranges then
 * change parts without a break in service.
 */

import type { GroupId } from "../../common/base/brands.ts";
import { linkAborts } from "../client/wait.ts";
import type { WatchFrame } from "../../common/wire/api.ts";
import { GroupSeat, type GroupSeatContext } from "./group/group-seat.ts";
import { Lateness } from "./renewal/lateness.ts";
import { SeatWatch } from "./seat-watch.ts";

type Context = Omit<GroupSeatContext, "group" | "lateness" | "restartWatch">;

interface Part {
  readonly parent: GroupSeat | undefined;
  /** The generation in which the parent told of the split. */
  readonly generation: number;
  readonly ended: AbortSignal;
  end(): void;
}

export class SeatGroups {
  /** Changes in place. */
  readonly all: GroupSeat[] = [];
  readonly #parts = new Map<GroupSeat, Part>();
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
  async run(): Promise<void> {
    const { fail, lineage, stopped, timers } = this.#with;
    const recording = lineage?.run(timers, stopped).catch((error: unknown) => {
      fail("INTERNAL", `the epoch store failed, so this node has stopped: ${String(error)}`);
    });
    await Promise.all([this.#runParts(), recording]);
  }

  #runParts(): Promise<void> {
    return new Promise((resolve, reject) => {
      let running = 0;
      this.#start = (seat) => {
        running++;
        Promise.all([seat.run(), this.#watch.follow(seat, this.#parts.get(seat)?.ended)]).then(
          () => {
            if (--running === 0) resolve();
          },
          reject,
        );
      };
      for (const seat of this.all) this.#start(seat);
      if (running === 0) resolve();
    });
  }

  #add(group: GroupId, parent: GroupSeat | undefined, generation = 0): GroupSeat {
    const restartWatch = (): void => this.#watch.restart(group);
    const links = [linkAborts(this.#with.stopped), linkAborts(this.#with.ended)] as const;
    const [{ signal: stopped }, { signal: ended }] = links;
    const own = { prng: this.#with.prng.clone(), lateness: new Lateness(this.#with) };
    const context = { ...this.#with, ...own, group, restartWatch, stopped, ended };
    const seat = new GroupSeat(context, parent);
    this.all.push(seat);
    this.#parts.set(seat, {
      parent,
      generation,
      ended,
      end: () => links.forEach((link) => link.abort()),
    });
    return seat;
  }

  /**
   * Ends the parts in shards that a restored cluster does not have. Their ranges are back in the
   * parent, whose snapshot names every split that it still knows.
   */
  async #dropUndone(parent: GroupSeat, snapshot: WatchFrame): Promise<void> {
    for (const [seat, part] of this.#parts) {
      const isKept = snapshot.handedOn?.some(({ group }) => group === seat.keeper.group);
      if (part.parent !== parent || part.generation >= snapshot.header.generation || isKept)
        continue;
      await this.#dropUndone(seat, snapshot);
      await seat.endHolds();
      part.end();
      if (this.#parts.delete(seat)) this.all.splice(this.all.indexOf(seat), 1);
    }
  }

  /**
   * Ranges that were handed on must leave before the view passes the split: a renewal with that
   * view would extend them here, and the parent no longer does (law 8).
   */
  async #onFrame(seat: GroupSeat, frame: WatchFrame): Promise<void> {
    if (frame.kind === "snapshot" && frame.header.generation > 0)
      await this.#dropUndone(seat, frame);
    for (const handedOn of frame.handedOn ?? []) {
      // If the registration named the new shard, this process held nothing before the split.
      if (this.get(handedOn.group) !== undefined) continue;
      if (frame.kind === "changes") {
        const revisions = frame.revisions.filter(({ revision }) => revision < handedOn.revision);
        await seat.onFrame({ ...frame, revisions, handedOn: [] });
      }
      const child = this.#add(handedOn.group, seat, frame.header.generation);
      await seat.handOn(child, handedOn);
      this.#start(child);
    }
    if (!this.#with.ended.aborted) await seat.onFrame(frame);
  }
}
