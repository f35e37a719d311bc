/** One run's changes of members: while there are faults, and what is demanded of them then. */

import type { Healed } from "./properties/healing.ts";
import { LastWish } from "./last-wish.ts";
import { must } from "./properties/must.ts";
import type { SimServer } from "./servers/sim-server.ts";
import type { SimWorld } from "./world.ts";

/** Some commands, each of some changes that wait for learners, and for servers that are out. */
const FULFILLED_WITHIN_MS = 30_000;
const TOLD_WITHIN_MS = 10_000;

export class MembershipRun {
  readonly #world: SimWorld;
  readonly #everyMs: number;
  readonly #pass: (ms: number, isEnough?: () => boolean) => Promise<boolean>;
  #healed: Healed | undefined;
  #wish: LastWish | undefined;

  constructor(world: SimWorld, everyMs: number) {
    this.#world = world;
    this.#everyMs = everyMs;
    this.#pass = (ms, isEnough) => world.runUntil(world.clock.nowMs() + ms, isEnough);
  }

  start(): void {
    if (this.#everyMs > 0) this.#operate().catch(this.#world.onBug);
  }

  heal(healed: Healed): void {
    this.#healed = healed;
  }

  /** The last wish comes true, and whoever is removed says so. */
  async demand(): Promise<void> {
    const { isChain = false, working = [] } = this.#healed ?? {};
    if (this.#everyMs === 0 || isChain) return;
    const isDone = await this.#pass(FULFILLED_WITHIN_MS, () => this.#wish?.isFulfilled === true);
    must(isDone, 26, `all has healed, but the operator still waits: ${this.#wish?.open}`);
    const isTold = await this.#pass(TOLD_WITHIN_MS, () => this.#untold(working).length === 0);
    const untold = this.#untold(working).map(({ id }) => `server ${id}`);
    must(isTold, 26, `${untold.join(", ")} was removed, and does not say so`);
    for (const server of working) if (saysRemoved(server)) this.#world.trace.count("toldRemoved");
  }

  /** One command after the other. */
  async #operate(): Promise<void> {
    const { members } = this.#world;
    while (this.#healed === undefined) {
      await members.clock.passing(this.#everyMs * (0.2 + 1.6 * members.prng.nextFraction()));
      if (this.#healed === undefined) await members.act();
    }
    if (this.#healed.isChain) return;
    this.#wish = new LastWish(this.#world, this.#healed);
    await this.#wish.fulfil();
  }

  /** Those that could hear that they are removed, and don't know it. */
  #untold(working: readonly SimServer[]): SimServer[] {
    const { network, properties } = this.#world;
    const members = working.filter(({ id }) => properties.isMember(id));
    return working.filter((server) => {
      const { id } = server;
      if (properties.recordOf(id)?.isRemoved !== true || saysRemoved(server)) return false;
      // Whoever is still talked to, dials somebody, or knocks.
      const calls = (other: SimServer): boolean =>
        network.lists(id, other.id) && (id < other.id || network.knocks(id));
      return members.some((other) => network.arePeers(id, other.id) || calls(other));
    });
  }
}

function saysRemoved({ process }: SimServer): boolean {
  return process?.core?.clusterFacts.abstention()?.reason === "removed";
}
