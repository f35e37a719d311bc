/**
 * The program of every process in the application profile: a storage node with listeners and a
 * health check, and a worker beside it. They take their time, and they fail while they are sick.
 */

import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { spanContains } from "../../../../src/common/base/span.ts";
import { Waker } from "../../../../src/library/client/wait.ts";
import type {
  Cadastre,
  JoinOptions,
  OwnedRange,
  StorageNode,
  WorkContext,
  Worker,
} from "../../../../src/index.ts";
import { Disk } from "../disk.ts";
import { BOUNDS, JOBS, KEYS, KEYSPACE } from "../layout.ts";
import type { DataWorld, NodeProcess } from "../world.ts";
import type { Activities, Activity, Terms } from "./activities.ts";

/** Every range contains one of these, however it was split. */
export const SAMPLED_KEYS: readonly string[] = [...KEYS, ...BOUNDS];
export const SICKNESSES = ["health check fails", "health check throws", "code throws"] as const;
const WORKER_STEP_MS = 500;

export type Sickness = (typeof SICKNESSES)[number];

export interface Habits extends Terms {
  readonly data: "shared" | "local";
  /** Each call of `acquired` takes one of these times. */
  readonly prepareMs: readonly number[];
  /** Each call of `releasing`, and each worker's last flush, takes one of these times. */
  readonly flushMs: readonly number[];
}

export function workerIdOf(id: string): string {
  return `${id}-w`;
}

export class Application {
  /** By process id. A sickness survives a restart. */
  readonly sick = new Map<string, Sickness>();
  readonly workers = new Map<string, Worker>();
  readonly #world: DataWorld;
  readonly #habits: Habits;
  readonly #activities: Activities;

  constructor(world: DataWorld, habits: Habits, activities: Activities) {
    this.#world = world;
    this.#habits = habits;
    this.#activities = activities;
  }

  async start(cadastre: Cadastre, given: JoinOptions, process: NodeProcess): Promise<StorageNode> {
    const world = this.#world;
    const { data, drainMs, workerDrainMs } = this.#habits;
    const isHealthy = (): boolean => {
      this.#failIf(process, "health check throws");
      return this.sick.get(process.id) !== "health check fails";
    };
    const id = workerIdOf(process.id);
    if (!world.workerDisks.has(id)) world.workerDisks.set(id, new Disk(id, world, {}));
    const decideBounds = () => ({ kind: "agreed" }) as const;
    const options = { id, dataDir: id, drainMs: workerDrainMs, isHealthy, decideBounds };
    const worker = await cadastre.work(JOBS, (context) => this.#work(process, context), options);
    worker.on("warning", (error) => world.onError(`worker ${id} warns`, error));
    this.workers.set(process.id, worker);

    const mover = data === "local" ? given.mover : undefined;
    const node = await cadastre.join({
      ...given,
      keyspaces: [KEYSPACE],
      mover,
      drainMs,
      isHealthy,
    });
    // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
    node.on("acquired", async (range) => {
      const run = this.#begin("acquired", process, range, range.signal);
      await new Waker().pause(process.clock, world.prng.pick(this.#habits.prepareMs), range.signal);
      this.#failIf(process, "code throws");
      if (!range.signal.aborted) this.#end("acquired", run);
    });
    // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
    node.on("releasing", async (range) => {
      await this.#flush(
        "releasing",
        process,
        this.#begin("releasing", process, range, range.signal),
      );
    });
    node.on("reshaped", ({ after }) => {
      for (const range of after) this.#begin("reshaped", process, range, range.signal);
    });
    return node;
  }

  async #work(process: NodeProcess, { range, signal, stopping }: WorkContext): Promise<void> {
    const run = this.#begin("worker", process, range, signal);
    stopping.addEventListener("abort", () => (run.stoppingMs = this.#world.nowMs));
    while (!stopping.aborted && this.sick.get(process.id) !== "code throws") {
      await new Waker().pause(process.clock, WORKER_STEP_MS, stopping);
    }
    if (stopping.aborted) return this.#flush("worker", process, run);
    this.#end("worker", run);
    this.#failIf(process, "code throws");
  }

  /** It ignores its signal, so that a hand-over which does not wait for it shows as an overlap. */
  async #flush(kind: string, { clock }: NodeProcess, run: Activity): Promise<void> {
    const { prng } = this.#world;
    await clock.passing(prng.pick(this.#habits.flushMs));
    this.#end(kind, run);
    run.hasFailed = prng.chance(0.1);
    if (run.hasFailed) throw new Error("the flush has failed");
  }

  #failIf({ id }: NodeProcess, sickness: Sickness): void {
    if (this.sick.get(id) === sickness) throw new Error("the database is down");
  }

  #begin(
    kind: "acquired" | "releasing" | "reshaped" | "worker",
    process: NodeProcess,
    { epoch, keyspace, span }: OwnedRange,
    signal: AbortSignal,
  ): Activity {
    const { events, nowMs, pacer } = this.#world;
    const inside = SAMPLED_KEYS.filter((key) => spanContains(span, utf8ToBytes(key)));
    const run = { process, signal, startMs: nowMs, keys: inside.map((k) => `${keyspace}/${k}`) };
    events.say(`${kind} begins for ${run.keys.join()} on ${process.id}, epoch ${epoch}`);
    pacer.check(() => this.#activities[kind](run));
    return run;
  }

  #end(kind: string, run: Activity): void {
    run.endMs = this.#world.nowMs;
    this.#world.events.say(`${kind} ends for ${run.keys.join()} on ${run.process.id}`);
  }
}
