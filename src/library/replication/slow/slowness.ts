/**
 * Decides whether this node, or one of its links, is much slower than the others (law 43). A node
 * judges itself, because only it can tell its disk from its event loop and from its network.
 */

import { PHRASES } from "../../../common/base/text/faults.ts";
import type { Times } from "../messages.ts";
import type { Delays, Heard } from "./delays.ts";
import type { RoundTrips } from "./round-trips.ts";
import { Suspicion } from "./suspicion.ts";

/** How many times longer than the others is "much slower". */
const FACTOR = 4;
/** A single pause of the process must not count as a long time of evidence. */
const PERIOD_MS_MAX = 3_000;

/** For so long after a peer gave up its ranges for its event loop, they may block this one. */
const LOAD_MEMORY_MS = 1_800_000;

const WORDS = {
  storeMs: "a write to its store takes",
  pauseMs: "its event loop holds work up for",
  linkMs: "its fastest round trip to another node takes",
} as const;
type Kind = keyof typeof WORDS;

export interface TimedLink {
  readonly nodeId: string;
  readonly trips: RoundTrips;
}

export class Slowness {
  readonly #delays: Delays;
  readonly #warn: (error: Error) => void;
  readonly #suspicion = new Suspicion();
  /** When a peer was last out of service with a blocked event loop. */
  #peerPausedAtMs = -Infinity;

  constructor(delays: Delays, warn: (error: Error) => void) {
    this.#delays = delays;
    this.#warn = warn;
  }

  /** undefined: this node is not slow. */
  get why(): string | undefined {
    return this.#suspicion.why;
  }

  /** Call it about once a second. Returns whether the verdict on this node has changed. */
  review(all: readonly TimedLink[], periodMs: number): boolean {
    const delays = this.#delays;
    const { pause, peers, probeMs, store } = delays;
    delays.sample(periodMs);
    const forMs = Math.min(periodMs, PERIOD_MS_MAX);
    const links = all.filter(({ trips }) => trips.isFresh);
    const isPaused = ({ times }: Heard): boolean =>
      times.isUnfit && times.pauseMs >= delays.harmlessMs;
    if ([...peers.values()].some(isPaused)) this.#peerPausedAtMs = delays.runningMs;
    // One link cannot show which of its ends is slow.
    const fastest = (of: "lowMs" | "highMs"): number | undefined =>
      links.length < 2 ? undefined : Math.min(...links.map(({ trips }) => trips.samples[of]()));
    const finding =
      this.#finding("storeMs", store.lowMs(probeMs)) ??
      this.#finding("pauseMs", pause.lowMs()) ??
      this.#finding("linkMs", fastest("lowMs") ?? 0);
    // A slow node is better than none.
    const isLast = peers.size > 0 && [...peers.values()].every(({ times }) => times.isUnfit);
    const hasChanged = isLast ? this.#suspicion.lift() : this.#suspicion.note(finding, forMs);
    const linkMs = fastest("highMs");
    const latest = links.map(
      ({ nodeId, trips }) => trips.samples.lastMs + (peers.get(nodeId)?.times.storeMs ?? 0),
    );
    delays.quickestPeerMs = latest.length < 2 ? 0 : Math.min(...latest);
    delays.own = {
      storeMs: Math.round(store.highMs(probeMs)),
      pauseMs: Math.round(pause.highMs()),
      linkMs: linkMs && Math.round(linkMs),
      isUnfit: this.why !== undefined || delays.isStoreFailing,
    };
    if (hasChanged && this.why !== undefined) {
      const effect = "it gives up its replicated ranges and copies until it keeps up again";
      this.#warn(
        new Error(`this node is slow${this.why.slice(PHRASES.slowNode.length)}; ${effect}`),
      );
    }
    this.#reviewLinks(all, links, forMs);
    return hasChanged;
  }

  /** The node must be much slower than most of its peers, whatever it is that delays them. */
  #finding(kind: Kind, ownMs: number): string | undefined {
    if (ownMs < this.#limitMs(kind, this.#suspicion)) return undefined;
    const peers = [...this.#delays.peers.values()]
      .map(({ times }) => times)
      .filter((times) => times[kind] !== undefined)
      .toSorted((a, b) => Number(a.isUnfit) - Number(b.isUnfit) || totalMs(a) - totalMs(b));
    // A range that overloads its owner must not take one node after another out of service.
    const mayBeLoad = this.#delays.runningMs - this.#peerPausedAtMs < LOAD_MEMORY_MS;
    if (kind === "pauseMs" && (mayBeLoad || peers.some(({ isUnfit }) => isUnfit))) return undefined;
    const usual = peers[Math.floor(peers.length / 2)];
    if (usual === undefined || usual.isUnfit || ownMs < FACTOR * totalMs(usual)) return undefined;
    const times = `${Math.round(ownMs)} ms, against ${usual[kind]} ms on its peers`;
    return `${PHRASES.slowNode}: ${WORDS[kind]} ${times}`;
  }

  /** A link is compared with what a write would take over the best other one. */
  #reviewLinks(all: readonly TimedLink[], fresh: readonly TimedLink[], forMs: number): void {
    const { own, peers } = this.#delays;
    const costs = fresh.map((link) => {
      const { isUnfit = false, pauseMs = 0, storeMs = 0 } = peers.get(link.nodeId)?.times ?? {};
      const tripMs = link.trips.samples.highMs();
      return { link, tripMs, ms: isUnfit ? Infinity : tripMs + pauseMs + storeMs };
    });
    const [best] = costs.toSorted((a, b) => a.ms - b.ms);
    const usualMs = (best?.ms ?? Infinity) + own.storeMs + own.pauseMs;
    for (const { nodeId, trips } of all) {
      const { isFresh, samples, suspicion } = trips;
      const ms = isFresh ? samples.lowMs() : 0;
      const isBad = ms >= Math.max(this.#limitMs("linkMs", suspicion), FACTOR * usualMs);
      const finding =
        isBad && best !== undefined
          ? `a round trip to ${nodeId} takes ${Math.round(ms)} ms, ` +
            `against ${Math.round(best.tripMs)} ms to ${best.link.nodeId}`
          : undefined;
      if (!suspicion.note(finding, forMs) || suspicion.why === undefined) continue;
      this.#warn(new Error(`${suspicion.why}; writes go on without its copies where they may`));
    }
  }

  /** A delay that hovers around the limit should not end the verdict again and again. */
  #limitMs(kind: Kind, { why }: Suspicion): number {
    const { distantMs, harmlessMs } = this.#delays;
    if (kind === "linkMs") return distantMs + (why === undefined ? harmlessMs / 2 : 0);
    return harmlessMs / (why === undefined ? 1 : 2);
  }
}

function totalMs({ linkMs = 0, pauseMs, storeMs }: Times): number {
  return storeMs + pauseMs + linkMs;
}
