/**
 * Automatic placement in one seed's run: set up beside the manual keyspaces, disturbed while faults
 * last, and then required to come to rest (property 30).
 */

import { STEP_WAITS } from "../../src/common/base/time/step-waits.ts";
import { TUNING } from "../../src/directory/balancer/tuning.ts";
import { AUTO } from "./actors/keyspaces.ts";
import type { Healed } from "./properties/healing.ts";
import { must } from "./properties/must.ts";
import type { SimWorld } from "./world.ts";

const ACT_EVERY_MS = 700;
/** Longer than anything that balancing waits for, except a sick node's trial. */
const QUIET_MS = TUNING.residenceMs + 2_000;
const REST_WITHIN_MS = 40_000;

export class PlacementRun {
  /** Its keyspaces are there. */
  isSetUp: boolean;
  readonly #isOn: boolean;
  #isUndrained = false;
  readonly #world: SimWorld;

  constructor(world: SimWorld) {
    this.#world = world;
    this.#isOn = world.shape.placement === true;
    this.isSetUp = !this.#isOn;
  }

  start(): void {
    const { onBug, steward } = this.#world;
    if (this.isSetUp) return;
    steward.createKeyspaces().then(() => {
      this.isSetUp = true;
    }, onBug);
    steward.repeat(ACT_EVERY_MS, () => (this.#world.isHealed ? Promise.resolve() : steward.act()));
  }

  heal({ working }: Healed): void {
    const { onBug, servers, steward } = this.#world;
    if (!this.#isOn) return;
    // The version is raised only when all servers answer, and some of them may never again.
    steward.mayGiveUp = working.length < servers.all.length;
    steward.undrainAll().then(() => {
      this.#isUndrained = true;
    }, onBug);
  }

  async demandRest(): Promise<void> {
    const { clock, shardOracle } = this.#world;
    if (!this.#isOn) return;
    await this.#untilRest();
    if (!this.#world.steward.hasKeyspace) return;
    const { placement } = shardOracle;
    const keyspaceId = shardOracle.keyspaceIds.get(AUTO) ?? 0;
    const isTried = (): boolean => !placement.awaitsTrial(shardOracle.shard.state, keyspaceId);
    if (!isTried()) {
      await this.#world.runUntil(clock.nowMs() + STEP_WAITS.sickTrial.maxMs, isTried);
      await this.#untilRest();
    }
    placement.checkEven(shardOracle.shard.state, keyspaceId);
  }

  async #untilRest(): Promise<void> {
    const { clock, shardOracle } = this.#world;
    const { placement } = shardOracle;
    let [seenCount, sinceMs] = [placement.moveCount, clock.nowMs()];
    const rests = await this.#world.runUntil(clock.nowMs() + REST_WITHIN_MS, () => {
      const isBusy = !this.#isUndrained || shardOracle.shard.state.succeeding.size > 0;
      if (isBusy || placement.moveCount !== seenCount) {
        [seenCount, sinceMs] = [placement.moveCount, clock.nowMs()];
      }
      return clock.nowMs() - sinceMs >= QUIET_MS;
    });
    must(rests, 30, "the planner does not come to rest");
  }
}
