/**
 * The ways between the servers: a proxy for each ordered pair, because each server dials each other
 * over connections of its own. What is done to the way from one server to another meets the bytes
 * that go there, whoever has dialled.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { OPEN, type Passage, TcpProxy } from "./tcp-proxy.ts";

export interface LinkedServer {
  readonly id: number;
  /** host:port on which it listens for its peers. */
  readonly peer: string;
}

/** From one server to another. */
export interface Way {
  readonly from: number;
  readonly to: number;
}

export class Links {
  readonly #proxies: ReadonlyMap<string, TcpProxy>;
  /** What is done to each way at present, several things at once perhaps. */
  readonly #effects = new Map<string, Set<{ readonly passage: Passage }>>();

  private constructor(proxies: ReadonlyMap<string, TcpProxy>) {
    this.#proxies = proxies;
  }

  static async start(servers: readonly LinkedServer[], prng: Prng): Promise<Links> {
    const proxies = new Map<string, TcpProxy>();
    for (const from of servers) {
      for (const to of servers) {
        if (from === to) continue;
        proxies.set(nameOf({ from: from.id, to: to.id }), await TcpProxy.start(to.peer, prng));
      }
    }
    return new Links(proxies);
  }

  /** Where what `from` dials at `to` has to go. */
  addressFor(way: Way): string {
    return this.#proxy(way).address;
  }

  /** Whether every pair of these has a connection by a way of its own. */
  areUsed(ids: readonly number[]): boolean {
    return ids.every((one) =>
      ids.every((other) => {
        const [there, back] = between(one, other);
        if (one === other || there === undefined || back === undefined) return true;
        return this.#proxy(there).connections + this.#proxy(back).connections > 0;
      }),
    );
  }

  /** Answers how to undo it; the worst of what is done to a way counts. */
  impose(ways: readonly Way[], passage: Passage): () => void {
    const effect = { passage };
    for (const way of ways) {
      const effects = this.#effects.get(nameOf(way)) ?? new Set();
      this.#effects.set(nameOf(way), effects.add(effect));
      this.#update(way);
    }
    return () => {
      for (const way of ways) {
        if (this.#effects.get(nameOf(way))?.delete(effect) === true) this.#update(way);
      }
    };
  }

  /** Breaks the connections by which these ways are gone. Answers how many. */
  reset(ways: readonly Way[]): number {
    return ways.reduce((broken, way) => broken + this.#proxy(way).reset(), 0);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#proxies.values()].map((proxy) => proxy.close()));
  }

  #update(way: Way): void {
    const passages = [...(this.#effects.get(nameOf(way)) ?? [])].map(({ passage }) => passage);
    const worst =
      passages.find(({ kind }) => kind === "swallowed") ??
      passages.find(({ kind }) => kind === "held") ??
      OPEN;
    this.#proxy(way).setPassage("out", worst);
    this.#proxy({ from: way.to, to: way.from }).setPassage("back", worst);
  }

  #proxy(way: Way): TcpProxy {
    const proxy = this.#proxies.get(nameOf(way));
    if (proxy === undefined) throw new Error(`there is no way ${nameOf(way)}`);
    return proxy;
  }
}

/** Both ways between two servers. */
export function between(one: number, other: number): readonly Way[] {
  return [
    { from: one, to: other },
    { from: other, to: one },
  ];
}

function nameOf({ from, to }: Way): string {
  return `${from} -> ${to}`;
}
