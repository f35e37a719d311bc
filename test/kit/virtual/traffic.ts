// Steady requests to the real storage nodes of a virtual cluster, and the load that they add up to.
import type { KeyspaceOptions } from "../../../src/library/connect/keyspace-terms.ts";
import type { Routes } from "../../../src/library/routes/routes.ts";
import { there } from "../there.ts";
import type { VirtualNodes } from "./nodes.ts";

/** By key: its requests per second. */
export type Rates = ReadonlyMap<string, number>;

export class Traffic {
  readonly placed: VirtualNodes;
  readonly #keyspaces = new Map<string, { routes: Routes; rates: Rates }>();
  #second = 0;

  constructor(placed: VirtualNodes) {
    this.placed = placed;
  }

  async create(name: string, options: KeyspaceOptions = {}, balanceBy: "load" | "count" = "load") {
    const { placed } = this;
    await placed.create({ partitions: 64, leaseMs: 10_000, ...options }, name);
    await placed.run(placed.client.keyspaces.updateBalancing({ keyspace: name, balanceBy }));
    const routes = await placed.run(placed.cadastre.routes(name));
    this.#keyspaces.set(name, { routes, rates: new Map() });
  }

  /** Replaces the keyspace's requests. */
  offer(name: string, rates: Rates): void {
    there(this.#keyspaces.get(name)).rates = rates;
  }

  ownerOf(name: string, key: string): string | undefined {
    return there(this.#keyspaces.get(name)).routes.peek(key)?.descriptor.owner?.nodeId;
  }

  /** Returns the level of the busiest node after each second. */
  async run(seconds: number): Promise<number[]> {
    const levels = [];
    for (let left = seconds; left > 0; left--) {
      this.#send(this.#second++);
      await this.placed.pass(1_000);
      levels.push(this.level());
    }
    return levels;
  }

  /** By node: the requests per second that the map sends to it. */
  loads(only?: string): Record<string, number> {
    const loads = Object.fromEntries([...this.placed.nodes.keys()].map((id) => [id, 0]));
    for (const [name, { rates }] of this.#keyspaces) {
      for (const [key, rate] of (only ?? name) === name ? rates : []) {
        const id = this.ownerOf(name, key) ?? "";
        if (loads[id] !== undefined) loads[id] += rate;
      }
    }
    return loads;
  }

  /** The busiest node's load over an even share of all requests. */
  level(): number {
    const all = [...this.#keyspaces.values()].flatMap(({ rates }) => [...rates.values()]);
    const share = all.reduce((a, b) => a + b, 0) / this.placed.nodes.size;
    return Math.max(...Object.values(this.loads())) / (share || 1);
  }

  /** By node: its ranges in one keyspace. */
  counts(name: string): Record<string, number> {
    const counts = [...this.placed.nodes].map(([id, node]) => {
      return [id, node.ranges().filter(({ keyspace }) => keyspace === name).length] as const;
    });
    return Object.fromEntries(counts);
  }

  /** The ranges that nodes have acquired since the last call. */
  takeMoves(): number {
    return this.placed.events.splice(0).filter((event) => event.endsWith("+")).length;
  }

  /** Keys start at different phases, so that rates below one a second are spread over time. */
  #send(second: number): void {
    for (const [keyspace, { rates, routes }] of this.#keyspaces) {
      let phase = 0;
      for (const [key, rate] of rates) {
        phase = (phase + Math.SQRT2) % 1;
        const count = Math.floor(phase + rate * (second + 1)) - Math.floor(phase + rate * second);
        const { epoch, owner } = (count > 0 && routes.peek(key)?.descriptor) || {};
        const seat = this.placed.nodes.get(owner?.nodeId ?? "")?.seat;
        for (let sent = 0; seat && epoch && sent < count; sent++) {
          const admitted = seat.guard({ keyspace, key, epoch });
          if (admitted.ok) admitted.value.finish();
        }
      }
    }
  }
}

export function evenRates(keyCount: number, total: number): Map<string, number> {
  return new Map(Array.from({ length: keyCount }, (_, at) => [`key-${at}`, total / keyCount]));
}

/** The rates fall with the keys' ranks, as Zipf's law has it. */
export function skewedRates(keyCount: number, total: number, prefix = "key"): Map<string, number> {
  const weights = Array.from({ length: keyCount }, (_, at) => 1 / (at + 1));
  const scale = total / weights.reduce((a, b) => a + b);
  return new Map(weights.map((weight, at) => [`${prefix}-${at}`, scale * weight]));
}
