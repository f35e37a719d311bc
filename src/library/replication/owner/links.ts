/**
 * A node's links, and the ticks by which it measures how long another node has been silent. A
 * paused process misses its ticks, so it never counts its own pause against a replica (law 38).
 */

import { compareStrings } from "../../../common/base/collections/ordered-map.ts";
import { Waker } from "../../client/wait.ts";
import { type Heartbeat, TIMED_SUFFIX } from "../messages.ts";
import type { MoverContext, Peer } from "../ports.ts";
import { Slowness } from "../slow/slowness.ts";
import { Link, TICK_MS } from "./link.ts";

/** One failed heartbeat is not worth an entry in the cluster's log. */
const UNREACHABLE_MS = 300;
const PULL_EVERY_TICKS = 5;
const NAMES_MAX = 64;
const REVIEW_EVERY_MS = 1_000;
/** A slow node keeps links to so many peers, to find out when it has recovered. */
const COMPARED_MAX = 8;

export class Links {
  /** What needs a tick: the copies that are being built, or that a request waits for. */
  readonly watched: Set<{ tick(): void }> = new Set();
  /** Numbers the requests to open a session. */
  openCount = 0;
  /** Lets the heirs of a slow node take turns. */
  stepDownCount = 0;
  readonly slowness: Slowness;
  readonly #with: MoverContext;
  readonly #links = new Map<string, Link>();
  readonly #waker = new Waker();
  #linkCount = 0;

  constructor(context: MoverContext) {
    this.#with = context;
    this.slowness = new Slowness(context.delays, context.warn);
    context.delays.onFirstPeer = () => {
      if (this.#links.size === 0) this.#waker.wake();
    };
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
      `${this.#with.owner.incarnation}.${++this.#linkCount}${TIMED_SUFFIX}`,
    );
    if (this.#links.size === 0) this.#waker.wake();
    this.#links.set(nodeId, link);
    link.run(() => this.#links.delete(nodeId)).catch(this.#with.warn);
    return link;
  }

  unreachable(): string[] {
    const down = [...this.#links.values()].filter(
      ({ downMs = 0, isGone, trips }) =>
        !isGone && (downMs >= UNREACHABLE_MS || trips.suspicion.why !== undefined),
    );
    return down
      .map(({ nodeId }) => nodeId)
      .toSorted(compareStrings)
      .slice(0, NAMES_MAX);
  }

  get hasLost(): boolean {
    return [...this.#links.values()].some(({ isLost }) => isLost);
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

  onHeartbeat({ address, ownerId: nodeId, times, witness }: Heartbeat): void {
    const { delays, owner } = this.#with;
    if (times !== undefined) delays.hear({ nodeId, address }, times);
    if (witness !== undefined && witness.nodeId !== owner.nodeId)
      this.probe([{ nodeId, address }, witness]);
  }

  /**
   * Runs until the node stops. `onChange` is called when a node begins or ceases to answer or to be
   * slow, and `onSlow` about once a second while this node is slow.
   */
  async run(onChange: () => void, onSlow: (why: string) => void): Promise<void> {
    const { clock, delays, stopped, tail, timers } = this.#with;
    let [last, reviewedAtMs] = ["", clock.nowMs()];
    for (let ticks = 1; !stopped.aborted; ticks++) {
      // No request reads the log for a long handler's writes, or for those of `node.seat`.
      if (ticks % PULL_EVERY_TICKS === 0) tail?.pull().catch(() => {});
      const links = [...this.#links.values()];
      for (const link of links) link.tick();
      for (const one of this.watched) one.tick();
      const nextInMs = links.length + delays.peers.size > 0 ? TICK_MS : undefined;
      delays.onTick(nextInMs);
      if (clock.nowMs() - reviewedAtMs >= REVIEW_EVERY_MS) {
        if (this.#review(links, clock.nowMs() - reviewedAtMs)) onChange();
        if (this.slowness.why !== undefined) onSlow(this.slowness.why);
        reviewedAtMs = clock.nowMs();
      }
      const now = `${links.filter(({ isUp }) => isUp).length} ${this.unreachable().join()}`;
      if (now !== last) onChange();
      last = now;
      await this.#waker.pause(timers, nextInMs, stopped);
    }
  }

  /** Whatever is slow goes on being measured, although it has lost its ranges. */
  #review(links: readonly Link[], periodMs: number): boolean {
    const hasChanged = this.slowness.review(links, periodMs);
    const isSlow = this.slowness.why !== undefined;
    if (isSlow) this.probe([...this.#with.delays.peers.values()].slice(0, COMPARED_MAX));
    const answering = links.filter(({ trips }) => trips.isFresh);
    for (const link of links) {
      const { isDoubtful, isFresh, suspicion } = link.trips;
      const isBlamed = suspicion.why !== undefined;
      if (isBlamed && isFresh) link.unusedMs = 0;
      // Otherwise the links that only measure would keep each other alive.
      const needsWitness = isDoubtful && (link.hasCopies || isBlamed || isSlow);
      const { address, nodeId = "" } = answering.find((one) => one !== link) ?? {};
      link.witness = needsWitness && address !== undefined ? { nodeId, address } : undefined;
    }
    return hasChanged;
  }
}
