/**
 * Six hours of one steady load and one lasting fault (laws 50 and 59).
 *
 *   npm run sim -- --planner --seeds 72       every pair of a load and a fault once
 */

import { crc32c } from "../../../src/common/base/crc32c.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { nodeOfProblem } from "../../../src/directory/health/subjects.ts";
import { there } from "../../kit/there.ts";
import type { DataRun } from "../data/run-data-seed.ts";
import { must } from "../properties/must.ts";
import { SeedFailure } from "../runner/seed-failure.ts";
import { type Load, LOADS } from "./loads.ts";
import { Stage } from "./stage.ts";
import { type Culprit, MINUTE_MS, TROUBLES } from "./troubles.ts";

const LEVELS_OFF = 75;
const VERDICT_TELLS = 76;
const HOURS = 6;
/** Callers ask this often while requests fail, and for a while after any step. */
const ASK_EVERY_S = 5;
const CALM_ASK_EVERY_S = 120;
/** In each of the last three hours. A stuck range is tried every ten minutes. */
const STEPS_MAX = 30;
const NEW_RANGES_MAX = 4;

export interface PlannerOptions {
  readonly print?: ((line: string) => void) | undefined;
  /** Does harm behind the run's back once a minute, and must be accused. */
  readonly plant?: ((stage: Stage) => Promise<unknown>) | undefined;
}

interface Hour {
  readonly rangeCount: number;
  readonly stepCount: number;
  readonly failedShare: number;
}

export async function runPlannerSeed(seed: number, options: PlannerOptions = {}): Promise<DataRun> {
  const pick = <T>(table: Record<string, T>): [string, T] =>
    there(Object.entries(table)[seed % Object.keys(table).length]);
  const [loadName, loadOf] = pick(LOADS);
  const [troubleName, trouble] = pick(TROUBLES);
  const prng = Prng.fromSeed(seed);
  const stage = new Stage(seed);
  const lines = [`load: ${loadName}; trouble: ${troubleName}`];
  try {
    const { hasStore } = trouble;
    const balanceBy = troubleName === "none" || prng.chance(0.7) ? "load" : "count";
    await stage.create(hasStore ? { data: "local", replicas: 1 } : { data: "shared" }, balanceBy);
    for (const id of "abcd".slice(0, prng.pick([2, 2, 3, 4]))) await stage.start(id, hasStore);
    lines.push(`${stage.nodes.size} sound nodes, balanced by ${balanceBy}`);
    await stage.cluster.clock.advance(30_000);
    const culprit = await trouble.begin(stage, prng);
    await new PlannerRun(stage, loadOf(stage, prng), culprit, lines).run(options.plant);
  } catch (error) {
    const { message, stack } = error instanceof Error ? error : new Error(String(error));
    const what = `${loadName}, ${troubleName}: ${message.split("\n")[0]}`;
    throw new SeedFailure({ seed, what, troubles: [] }, [...lines, stack, what].join("\n"), error);
  }
  for (const line of lines) options.print?.(line);
  const hash = crc32c(Buffer.from(lines.join())).toString(16);
  const coverage = { [`load ${loadName}`]: 1, [`trouble ${troubleName}`]: 1 };
  return { hash, events: stage.cluster.clock.eventCount, virtualMs: stage.nowMs, coverage };
}

class PlannerRun {
  readonly #stage: Stage;
  readonly #load: Load;
  readonly #culprit: Culprit;
  readonly #lines: string[];
  /** The share of failed requests in the last round that has ended. */
  #failedShare = 0;
  /** Since when a tenth of the requests of every round have failed. */
  #failingSinceMs = Infinity;
  #lastStep = { count: 0, atMs: 0 };

  constructor(stage: Stage, load: Load, culprit: Culprit, lines: string[]) {
    this.#stage = stage;
    this.#load = load;
    this.#culprit = culprit;
    this.#lines = lines;
  }

  async run(plant: PlannerOptions["plant"]): Promise<void> {
    const hours: Hour[] = [];
    while (hours.length < HOURS) {
      const hour = await this.#passHour(plant);
      const { failedShare, rangeCount, stepCount } = hour;
      const failed = `${(100 * failedShare).toFixed(1)} % of requests failed`;
      this.#lines.push(
        `hour ${hours.push(hour)}: ${rangeCount} ranges, ${stepCount} steps, ${failed}`,
      );
    }
    const late = hours.slice(HOURS / 2);
    const newCount = there(hours.at(-1)).rangeCount - there(hours[HOURS / 2 - 1]).rangeCount;
    must(newCount <= NEW_RANGES_MAX, LEVELS_OFF, `${newCount} more ranges in the last three hours`);
    for (const { failedShare, stepCount } of late) {
      must(stepCount <= STEPS_MAX, LEVELS_OFF, `${stepCount} steps in one of the last three hours`);
      const isServed = failedShare < 0.05 || this.#culprit.isLasting === true;
      must(isServed, LEVELS_OFF, "a twentieth of the requests still fail after three hours");
    }
  }

  async #passHour(plant: PlannerOptions["plant"]): Promise<Hour> {
    const stage = this.#stage;
    const before = stage.stepCount;
    let failedShare = 0;
    for (let second = 0; second < 3_600; second++) {
      this.#load();
      if (second % ASK_EVERY_S === 0) await this.#look(second);
      if (second % 60 === 0) await plant?.(stage);
      await stage.cluster.clock.advance(1_000);
      failedShare += this.#failedShare / 3_600;
    }
    return { rangeCount: stage.rangeCount, stepCount: stage.stepCount - before, failedShare };
  }

  async #look(second: number): Promise<void> {
    const stage = this.#stage;
    const { nowMs, stepCount } = stage;
    if (stepCount !== this.#lastStep.count) this.#lastStep = { count: stepCount, atMs: nowMs };
    if (nowMs - this.#failingSinceMs >= MINUTE_MS) await this.#judgeVerdict(true);
    else if (second % CALM_ASK_EVERY_S === 0) await this.#judgeVerdict(false);
    const isCalm = this.#failedShare === 0 && nowMs - this.#lastStep.atMs > MINUTE_MS;
    if (isCalm && second % CALM_ASK_EVERY_S !== 0) return;
    void stage.ask().then((share) => {
      this.#failedShare = share;
      this.#failingSinceMs = share >= 0.1 ? Math.min(this.#failingSinceMs, nowMs) : Infinity;
    });
  }

  async #judgeVerdict(isFailing: boolean): Promise<void> {
    const { problems, verdict } = await this.#stage.verdict();
    const listed = problems.filter(({ severity }) => severity !== "notice");
    const texts = listed.map(({ cause, summary }) => `${summary}: ${cause}`);
    const all = `at minute ${Math.floor(this.#stage.nowMs / MINUTE_MS)}: ${texts.join("; ")}`;
    const sound = listed.map(nodeOfProblem).find((id) => id && !this.#culprit.isFaulty(id));
    must(sound === undefined, VERDICT_TELLS, `the verdict blames node ${sound} ${all}`);
    // The requests of the last round may have ended after the fault.
    if (!isFailing || (verdict === "healthy" && (await this.#stage.run(this.#stage.ask())) < 0.1))
      return;
    must(verdict !== "healthy", VERDICT_TELLS, `requests fail, but the verdict is healthy ${all}`);
    const isNamed = texts.some((text) => this.#culprit.named.test(text));
    must(isNamed, VERDICT_TELLS, `the verdict does not name the fault ${all}`);
  }
}
