/**
 * One seed in which one of three nodes hangs or fails for ever at one point (law 50). An operator
 * then drains nodes and splits a range, so that the node meets every point.
 *
 *   npm run sim -- --waits --seeds 200                              every point, at least once
 *   npm run sim -- --waits --fault node:NodeEvents.lost:hangs --seed 1
 */

import { crc32c } from "../../../../src/common/base/crc32c.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { there } from "../../../kit/there.ts";
import type { DataRun } from "../../data/run-data-seed.ts";
import { must } from "../../properties/must.ts";
import { SeedFailure } from "../../runner/seed-failure.ts";
import { Fault } from "./fault.ts";
import { type Wait, WAITS } from "./points.ts";
import { type Outage, Scene } from "./scene.ts";

const FAULTY = "faulty";
const MINUTE_MS = 60_000;
/** The verdict is asked this often while a key is unserved. */
const VERDICT_EVERY_MS = 10_000;
/** A node that still interrupts keys is watched for so long. */
const WATCH_MS = 120 * MINUTE_MS;
const QUIET_MS = 6 * MINUTE_MS;

export interface WaitOptions {
  /** The wait's id. By default consecutive seeds take the waits in turn. */
  readonly fault?: string | undefined;
  readonly print?: ((line: string) => void) | undefined;
  /** Does harm behind the run's back when the fault begins, which must accuse it then. */
  readonly plant?: ((scene: Scene) => void) | undefined;
}

export async function runWaitSeed(seed: number, options: WaitOptions = {}): Promise<DataRun> {
  const { fault: id, plant, print } = options;
  const wait = there(WAITS.find((one) => one.id === id) ?? WAITS[seed % WAITS.length]);
  const scene = new Scene(wait.kind, { seed });
  const lines = (): string[] => scene.outages.map(textOf);
  try {
    await new WaitRun(scene, wait, Prng.fromSeed(seed)).run(plant);
  } catch (error) {
    const { message, stack } = error instanceof Error ? error : new Error(String(error));
    const what = `${wait.id}: ${message.split("\n")[0]}`;
    const log = [...lines().slice(-20), ...new Set(scene.fleet.warnings.slice(-5)), stack, what];
    throw new SeedFailure({ seed, what, troubles: [] }, log.join("\n"), error);
  }
  for (const line of lines()) print?.(line);
  const hash = crc32c(Buffer.from(lines().join())).toString(16);
  const events = scene.cluster.clock.eventCount;
  return { hash, events, virtualMs: scene.nowMs, coverage: { [wait.id]: 1 } };
}

class WaitRun {
  readonly #scene: Scene;
  readonly #wait: Wait;
  readonly #prng: Prng;
  readonly #fault: Fault;
  readonly #captive = new WeakSet<Outage>();
  #askedAtMs = -Infinity;

  constructor(scene: Scene, wait: Wait, prng: Prng) {
    this.#scene = scene;
    this.#wait = wait;
    this.#prng = prng;
    this.#fault = new Fault(wait);
  }

  async run(plant: WaitOptions["plant"]): Promise<void> {
    const scene = this.#scene;
    const fault = this.#fault;
    await scene.create();
    for (const id of ["a", "b"]) await scene.start(id);
    await scene.pass(MINUTE_MS);
    must(scene.open.size === 0, 24, "sound nodes do not serve every key");
    scene.outages.length = 0;
    scene.onLook = () => this.#judgeNow();
    // Half of the faults are there from the start. A reset comes at no other time.
    fault.isOn = this.#wait.name === "hook.reset";
    const isBorn = fault.isOn || this.#prng.chance(0.5);
    await scene.start(FAULTY, fault);
    if (!isBorn) await scene.pass(MINUTE_MS + 10_000 * this.#prng.nextFraction());
    fault.isOn = true;
    plant?.(scene);
    await this.#provoke();
    await this.#watch();
    must(fault.hitCount > 0 || isBorn, 0, "the run never reached the point of its fault");
  }

  /** The faulty node splits a range, gives its ranges up, gets them back, and gets more. */
  async #provoke(): Promise<void> {
    const scene = this.#scene;
    await scene.pass(MINUTE_MS / 2);
    const [key] = scene.keysOf(FAULTY);
    if (key !== undefined) await scene.askSplit(key);
    await this.#untilServed();
    for (const nodeId of ["a", FAULTY]) {
      // A node that has exited may have been forgotten.
      await scene.drain(nodeId).catch(() => {});
      await this.#untilServed();
      await scene.drain(nodeId, true).catch(() => {});
      await this.#untilServed();
    }
  }

  async #untilServed(): Promise<void> {
    await this.#scene.pass(MINUTE_MS / 2);
    await this.#scene.pass(this.#wait.withinMs, () => this.#scene.open.size === 0);
  }

  /** Once the operator has stopped, the node must interrupt keys ever more rarely. */
  async #watch(): Promise<void> {
    const scene = this.#scene;
    const beganMs = scene.nowMs;
    const own = (): Outage[] =>
      scene.outages.filter((one) => one.toMs > beganMs && !this.#captive.has(one));
    await scene.pass(QUIET_MS);
    const isTried = (await scene.verdict()).problems.some(({ kind }) => kind === "nodeUnready");
    if (own().length === 0 && !isTried) return;
    await scene.pass(WATCH_MS - QUIET_MS);
    const ages = own().map(({ fromMs }) => fromMs - beganMs);
    const earlier = ages.filter((ms) => ms >= WATCH_MS / 4 && ms < WATCH_MS / 2).length;
    const later = ages.filter((ms) => ms >= WATCH_MS / 2).length;
    // At a steady rate there would be twice as many.
    const counts = `${earlier} interruptions in half an hour, and ${later} in the next hour`;
    must(later <= Math.max(earlier + 1, 3), 62, counts);
  }

  async #judgeNow(): Promise<void> {
    const scene = this.#scene;
    const { step, withinMs } = this.#wait;
    for (const outage of scene.open.values()) {
      if (this.#isCaptive(outage)) this.#captive.add(outage);
      const isInTime = outage.toMs - outage.fromMs <= withinMs || this.#captive.has(outage);
      must(isInTime, 62, `${textOf(outage)}, although a sound node could serve it`);
    }
    const long = [...scene.open.values()].find(({ fromMs, toMs }) => toMs - fromMs > MINUTE_MS);
    if (long === undefined || scene.nowMs - this.#askedAtMs < VERDICT_EVERY_MS) return;
    this.#askedAtMs = scene.nowMs;
    const { problems, verdict } = await scene.verdict();
    const texts = problems.map(({ cause, summary }) => `${summary}: ${cause}`);
    must(verdict !== "healthy", 63, `the verdict is healthy, but ${textOf(long)}`);
    const isNamed = texts.some((text) => text.includes(FAULTY) && text.includes(step));
    const isLost = texts.some((text) => text.includes(FAULTY) && /no owner|is silent/.test(text));
    must(isNamed || isLost, 63, `the verdict names no "${step}" of the node: ${texts.join("; ")}`);
  }

  /** Whether the faulty node has the only copy of the key, and its fault lets none be made. */
  #isCaptive({ key }: Outage): boolean {
    const { kind, name } = this.#wait;
    const copies = this.#scene.rangeOf(key).replicas.filter(({ inSync }) => inSync);
    const isSole = copies.length > 0 && copies.every(({ nodeId }) => nodeId === FAULTY);
    return kind !== "node" && isSole && !name.startsWith("NodeEvents");
  }
}

function textOf({ fromMs, key, ownerIds, toMs }: Outage): string {
  const seconds = (ms: number): string => `${Math.round(ms / 1_000)} s`;
  const owners = [...ownerIds].map((id) => id || "no owner").join(", ");
  return `key ${key} is unserved for ${seconds(toMs - fromMs)} from ${seconds(fromMs)} (${owners})`;
}
