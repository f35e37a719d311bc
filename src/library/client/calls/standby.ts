/**
 * Connects a storage node to the servers that it does not use, while renewals are fast (law 51).
 * Otherwise a failover would begin with a handshake for each node, and each costs a server as much
 * as dozens of renewals. Random waits spread a fleet's dials to a server that has restarted.
 */

import type { Prng } from "../../../common/base/prng.ts";
import type { Clock } from "../ports.ts";

/** A renewal that takes longer shows that the servers have no time to spare. */
const CALM_MS = 1_000;
/** A server is looked at after a random part of this time, so about every second renewal. */
const SPREAD_MS = 10_000;
/** For a server that stays unreachable, the time doubles up to this. */
const SPREAD_MS_MAX = 80_000;

interface Plan {
  readonly atMs: number;
  readonly spreadMs: number;
}

export interface StandbyOptions {
  readonly clock: Clock;
  readonly prng: Prng;
  /** Returns whether it had to dial. */
  readonly standBy: (address: string) => boolean;
}

export class Standby {
  readonly #with: StandbyOptions;
  #plans = new Map<string, Plan>();

  constructor(options: StandbyOptions) {
    this.#with = options;
  }

  onRenewed(tookMs: number, addresses: readonly string[]): void {
    if (tookMs > CALM_MS) return;
    this.#plans = new Map(addresses.map((address) => [address, this.#follow(address)]));
  }

  #follow(address: string): Plan {
    const { clock, prng, standBy } = this.#with;
    const plan = this.#plans.get(address);
    const nowMs = clock.nowMs();
    if (plan !== undefined && nowMs < plan.atMs) return plan;
    const hasDialled = plan !== undefined && standBy(address);
    const spreadMs = hasDialled ? Math.min(SPREAD_MS_MAX, 2 * plan.spreadMs) : SPREAD_MS;
    return { atMs: nowMs + spreadMs * prng.nextFraction(), spreadMs };
  }
}
