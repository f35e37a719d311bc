/**
 * The owners that feed this node, as their heartbeats show them. One heartbeat vouches for all of
 * an owner's copies here, which is what a read with `maxStalenessMs` relies on.
 */

import { exchange } from "../exchange.ts";
import type { Heartbeat } from "../messages.ts";
import type { MoverContext, Peer } from "../ports.ts";

const FORGET_MS = 60_000;
const OWNERS_MAX = 10_000;
const FAREWELL_MS = 500;

/** The receiving end of one link. */
interface Pulse extends Peer {
  sequence: number;
  repliedAtMs: number;
  currentAtMs: number;
}

export interface Freshness {
  /** The copy has every write that was acknowledged before this time. */
  currentAtMs: number;
  /** The link that keeps that time moving. */
  pulse?: Pulse | undefined;
}

export function currentAtMs(copy: Freshness): number {
  return Math.max(copy.currentAtMs, copy.pulse?.currentAtMs ?? -Infinity);
}

export class Owners {
  readonly #with: MoverContext;
  /** By link. */
  readonly #pulses = new Map<string, Pulse>();

  constructor(context: MoverContext) {
    this.#with = context;
  }

  /** Throws if a later heartbeat has overtaken this one. */
  onHeartbeat(beat: Heartbeat, copyOf: (session: string) => Freshness | undefined): void {
    const pulse = this.#pulseOf(beat);
    if (beat.sequence < pulse.sequence) throw new Error("the heartbeat is out of order");
    if (beat.sequence === pulse.sequence) return;
    for (const { isCurrent, session } of beat.changed) {
      const copy = copyOf(session);
      if (copy === undefined) continue;
      copy.currentAtMs = currentAtMs(copy);
      copy.pulse = isCurrent ? pulse : undefined;
    }
    // The heartbeat may have been delayed, but it was sent after our last reply had arrived.
    if (beat.answered === pulse.sequence) pulse.currentAtMs = pulse.repliedAtMs;
    pulse.sequence = beat.sequence;
    pulse.repliedAtMs = this.#with.clock.nowMs();
  }

  peers(): Peer[] {
    this.#forgetOld();
    return [...new Map([...this.#pulses.values()].map((one) => [one.nodeId, one])).values()];
  }

  /** Tells the owners that this process stops, so that no write waits for it. */
  async sayLeaving(): Promise<void> {
    const { endpoint, owner, timers } = this.#with;
    const request = { kind: "leaving", ...owner } as const;
    await Promise.allSettled(
      this.peers().map((peer) => exchange({ endpoint, timers }, peer, request, FAREWELL_MS)),
    );
  }

  #pulseOf({ address, linkId, ownerId: nodeId }: Heartbeat): Pulse {
    const name = `${nodeId}/${linkId}`;
    const known = this.#pulses.get(name);
    if (known !== undefined) return known;
    this.#forgetOld();
    if (this.#pulses.size >= OWNERS_MAX) throw new Error(`it has ${OWNERS_MAX} links already`);
    const pulse = { nodeId, address, sequence: 0, repliedAtMs: -Infinity, currentAtMs: -Infinity };
    this.#pulses.set(name, pulse);
    return pulse;
  }

  #forgetOld(): void {
    const oldestMs = this.#with.clock.nowMs() - FORGET_MS;
    for (const [name, pulse] of this.#pulses)
      if (pulse.repliedAtMs < oldestMs) this.#pulses.delete(name);
  }
}
