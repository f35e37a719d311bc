/**
 * The availability checker of a fleet. It asks the nodes' own guards which ranges they serve, so a
 * range whose owner is dead counts as unserved, whatever the map says.
 */

import { must } from "../../properties/must.ts";
import { ONE_OWNER } from "../checks/properties.ts";
import { KEYSPACE } from "../layout.ts";
import type { DataWorld } from "../world.ts";

const STEP_MS = 250;

export class Availability {
  /** The first key of each range. */
  readonly keys: readonly string[];
  /** The most ranges that one node has served at a time since `begin`. */
  peak = 0;
  readonly #world: DataWorld;
  #spared: readonly string[] = [];
  #looks = 0;
  #misses = 0;

  constructor(world: DataWorld, keys: readonly string[]) {
    this.#world = world;
    this.keys = keys;
  }

  /** Starts a measurement, which leaves the ranges of these keys out. */
  begin(except: readonly string[] = []): void {
    this.#spared = this.keys.filter((key) => !except.includes(key));
    this.peak = this.#looks = this.#misses = 0;
  }

  /** The share of the time since `begin` for which the ranges were served. */
  get share(): number {
    return 1 - this.#misses / this.#looks;
  }

  /** By key: the node that serves it now. */
  servers(): Map<string, string> {
    const servers = new Map<string, string>();
    for (const [id, { node }] of this.#world.processes) {
      for (const key of node === undefined ? [] : this.keys) {
        if (node?.seat.isHeld(KEYSPACE, key) !== true) continue;
        must(!servers.has(key), ONE_OWNER, `${id} and ${servers.get(key)} both serve ${key}`);
        servers.set(key, id);
      }
    }
    return servers;
  }

  counts(ids: readonly string[]): number[] {
    const servers = [...this.servers().values()];
    return ids.map((id) => servers.filter((one) => one === id).length);
  }

  /** Moves the time on, for at most `ms`. Returns whether the condition has come true. */
  async watch(ms: number, isEnough: () => boolean = () => false): Promise<boolean> {
    const endMs = this.#world.nowMs + ms;
    let isOver = false;
    await this.#world.pacer.until("the time is over", STEP_MS, () => {
      this.#look();
      isOver = isEnough();
      return isOver || this.#world.nowMs >= endMs;
    });
    return isOver;
  }

  async during<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    this.#world.pacer.inBackground(work.then(() => (isDone = true)));
    await this.watch(Infinity, () => isDone);
    return work;
  }

  #look(): void {
    const servers = this.servers();
    this.#looks += this.#spared.length;
    this.#misses += this.#spared.filter((key) => !servers.has(key)).length;
    const counts = new Map<string, number>();
    for (const id of servers.values()) counts.set(id, (counts.get(id) ?? 0) + 1);
    this.peak = Math.max(this.peak, ...counts.values());
  }
}
