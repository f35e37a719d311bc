/**
 * The connections under faulty channels. Each keeps the order of its messages, as TCP does, so one
 * slow message holds up those behind it. A connection that was forgotten carries nothing more.
 */

import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";

/** "out": from the client to the server. */
type Direction = "out" | "back";

export type SlowChannels = (party: string, address: string, direction: Direction) => number;

/** The connection of one channel. It is made when the channel is first used. */
export interface ChannelWay {
  readonly address: string;
  /** Wraps the arrival of a message, which then comes at once, later or never. */
  carrying(direction: Direction, arrive: () => void): () => void;
}

export class ChannelWays {
  readonly #world: VirtualClock;
  readonly #slowMs: () => SlowChannels | undefined;
  /** By party, how often its connections were forgotten. */
  readonly #losses = new Map<string, number>();

  constructor(world: VirtualClock, slowMs: () => SlowChannels | undefined) {
    this.#world = world;
    this.#slowMs = slowMs;
  }

  forget(party: string): void {
    this.#losses.set(party, this.#lossesOf(party) + 1);
  }

  open(party: string, address: string): ChannelWay {
    const world = this.#world;
    const lastMs = { out: 0, back: 0 };
    let madeAfter: number | undefined;
    const carry = (direction: Direction, arrive: () => void): void => {
      const delayMs = (way: Direction): number => this.#slowMs()?.(party, address, way) ?? 0;
      // A new connection takes a round trip before it carries anything.
      const dialMs = madeAfter === undefined ? delayMs("out") + delayMs("back") : 0;
      madeAfter ??= this.#lossesOf(party);
      const atMs = Math.max(lastMs[direction], world.nowMs() + dialMs + delayMs(direction));
      if (madeAfter !== this.#lossesOf(party) || atMs === Number.POSITIVE_INFINITY) return;
      lastMs[direction] = atMs;
      if (atMs > world.nowMs()) world.after(atMs - world.nowMs(), arrive);
      else arrive();
    };
    return { address, carrying: (direction, arrive) => () => carry(direction, arrive) };
  }

  #lossesOf(party: string): number {
    return this.#losses.get(party) ?? 0;
  }
}
