/**
 * A node's links, and the ticks by which it measures how long another node has been silent. A
 * paused process misses its ticks, so it never counts its own pause against a replica (law 38).
 */

import { compareStrings } from "../../base/ordered-map.ts";
import { Waker } from "../../client/wait.ts";
import type { MoverContext, Peer } from "../ports.ts";
import { Link, TICK_MS } from "./link.ts";

/** One failed heartbeat is not worth an entry in the cluster's log. */
const UNREACHABLE_MS = 300;
const PULL_EVERY_TICKS = 5;
const NAMES_MAX = 64;

export class Links {
  /** What needs a tick: the copies that are being built, or that a request waits for. */
  readonly watched: Set<{ tick(): void }> = new Set();
  /** Numbers the requests to open a session. */
  openCount = 0;
  readonly #with: MoverContext;
  readonly #links = new Map<string, Link>();
  readonly #waker = new Waker();
  #linkCount = 0;

  constructor(context: MoverContext) {
    this.#with = context;
  }

  find(nodeId: string): Link | undefined {
    return this.#links.get(nodeId);
  }

  to(nodeId: string): Link {
    const known = this.#links.get(nodeId);
    if (known !== undefined) return known;
    const link = new Link(
      this.#with,
      nodeId,
      `${this.#with.owner.incarnation}.${++this.#linkCount}`,
    );
    if (this.#links.size === 0) this.#waker.wake();
    this.#links.set(nodeId, link);
    link.run(() => this.#links.delete(nodeId)).catch(this.#with.warn);
    return link;
  }

  unreachable(): string[] {
    const down = [...this.#links.values()].filter(
      (one) => !one.isGone && (one.downMs ?? 0) >= UNREACHABLE_MS,
    );
    return down
      .map(({ nodeId }) => nodeId)
      .toSorted(compareStrings)
      .slice(0, NAMES_MAX);
  }

  /** Keeps links to these nodes, and returns the ids of those that answer. */
  probe(peers: readonly Peer[]): string[] {
    return peers.flatMap(({ address, nodeId }) => {
      const link = this.to(nodeId);
      link.unusedMs = 0;
      if (!link.isUp) link.address = address;
      return link.isUp ? [nodeId] : [];
    });
  }

  /** Runs until the node stops. `onChange` is called when a node begins or ceases to answer. */
  async run(onChange: () => void): Promise<void> {
    const { stopped, tail, timers } = this.#with;
    let last = "";
    for (let ticks = 1; !stopped.aborted; ticks++) {
      // No request reads the log for a long handler's writes, or for those of `node.seat`.
      if (ticks % PULL_EVERY_TICKS === 0) tail?.pull().catch(() => {});
      const links = [...this.#links.values()];
      for (const link of links) link.tick();
      for (const one of this.watched) one.tick();
      const now = `${links.filter(({ isUp }) => isUp).length} ${this.unreachable().join()}`;
      if (now !== last) onChange();
      last = now;
      await this.#waker.pause(timers, links.length > 0 ? TICK_MS : undefined, stopped);
    }
  }
}
