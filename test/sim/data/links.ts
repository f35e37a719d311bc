/** The network between storage nodes, and its faults. It treats all kinds of frame alike. */

import type { Prng } from "../../../src/common/base/prng.ts";
import { type Frame, fromFrame, REPLY } from "../../../src/library/replication/messages.ts";
import type { Delivery } from "../../../src/testing/replication/memory-transfers.ts";
import { type Events, show } from "./events.ts";

/** Stands for all servers, as one end of a cut. */
export const SERVERS = "servers";
export const MISHAPS = ["lost", "reset", "late", "repeated", "damaged"] as const;

/** Nothing gets from any of `from` to any of `to`. The other direction is unaffected. */
export interface Cut {
  readonly from: readonly string[];
  readonly to: readonly string[];
}

/** Befalls this share of the frames to and from some nodes. */
export interface Noise {
  readonly nodeIds: readonly string[];
  readonly mishap: (typeof MISHAPS)[number];
  readonly share: number;
}

interface Surroundings {
  readonly prng: Prng;
  readonly events: Events;
  pass(ms: number): Promise<void>;
}

export class Links {
  readonly cuts = new Set<Cut>();
  readonly noises = new Set<Noise>();
  /** Added to every request for this node. */
  readonly slowMs = new Map<string, number>();
  /** Added to every frame, in either direction. */
  delayMs: (from: string, to: string) => number = () => 0;
  readonly #world: Surroundings;
  readonly #onBatch = new Map<string, () => void>();

  constructor(world: Surroundings) {
    this.#world = world;
  }

  isCut(from: string, to: string): boolean {
    return [...this.cuts].some((cut) => cut.from.includes(from) && cut.to.includes(to));
  }

  /** Resolves when a batch of a catch-up from this node arrives, which may be never. */
  nextBatchFrom(id: string): Promise<void> {
    return new Promise((resolve) => void this.#onBatch.set(id, resolve));
  }

  async carry({ deliver, frame, from, request, to }: Delivery): Promise<Frame> {
    const { events, prng } = this.#world;
    await this.#world.pass(prng.nextInteger(0, 4) + (this.slowMs.get(to) ?? 0));
    const arrived = await this.#cross(from, to, frame);
    if (this.befalls("repeated", from, to)) {
      void Promise.allSettled([this.#delay().then(() => deliver())]);
    }
    events.detail(() => `frame ${from}>${to} ${show(request)}`);
    if (request.kind === "batch" && request.catchUp) this.#onBatch.get(from)?.();
    const reply = await deliver(arrived);
    const returned = await this.#cross(to, from, reply);
    events.detail(() => `reply ${from}>${to} ${show(fromFrame(REPLY, reply))} to ${show(request)}`);
    return returned;
  }

  async #cross(from: string, to: string, frame: Frame): Promise<Frame> {
    if (this.isCut(from, to) || this.befalls("lost", from, to)) return new Promise(() => {});
    const delayMs = this.delayMs(from, to);
    if (delayMs > 0) await this.#world.pass(delayMs);
    if (this.befalls("reset", from, to)) throw new Error("the connection was reset");
    if (this.befalls("late", from, to)) await this.#delay();
    if (!this.befalls("damaged", from, to)) return frame;
    return { ...frame, payload: frame.payload.map((byte, at) => (at === 0 ? byte ^ 1 : byte)) };
  }

  #delay(): Promise<void> {
    return this.#world.pass(this.#world.prng.pick([20, 200, 700, 4_000]));
  }

  befalls(wanted: Noise["mishap"], from: string, to: string): boolean {
    const { events, prng } = this.#world;
    for (const { mishap, nodeIds, share } of this.noises) {
      const applies = mishap === wanted && (nodeIds.includes(from) || nodeIds.includes(to));
      if (!applies || !prng.chance(share)) continue;
      events.count(`frame ${mishap}`);
      events.detail(() => `frame ${from}>${to} is ${mishap}`);
      return true;
    }
    return false;
  }
}
