/**
 * The checks of what application code runs where and when. The application reports each call of a
 * handler, listener or worker as it begins, and it is compared with the earlier calls for its keys.
 */

import { must } from "../../properties/must.ts";
import type { Events } from "../events.ts";
import { ONE_SIGNAL, ONE_WORKER, RELEASED_FIRST, RUNS_ONCE, SERIAL } from "../checks/properties.ts";

/** A node hears that a drain was called off with its next readiness report. */
const NOTICE_MS = 1_500;

export interface Activity {
  readonly process: {
    readonly id: string;
    readonly clock: { readonly isKilled: boolean; readonly isPaused: boolean };
  };
  /** The sampled keys that it covers, each with its keyspace. */
  readonly keys: readonly string[];
  readonly signal: AbortSignal;
  readonly startMs: number;
  /** An `acquired` listener that throws never gets one. */
  endMs?: number;
  /** When a worker was told to stop. */
  stoppingMs?: number;
  /** A flush has thrown. */
  hasFailed?: boolean;
  /** For a `releasing` listener that is retried: when its first call began. */
  firstMs?: number;
}

export interface Terms {
  /** With faults, only signals and `serial` are checked. */
  readonly hasFaults: boolean;
  readonly drainMs: number;
  readonly workerDrainMs: number;
}

interface Surroundings {
  readonly nowMs: number;
  readonly events: Pick<Events, "count">;
}

export class Activities {
  readonly #world: Surroundings;
  readonly #terms: Terms;
  readonly #drains: { readonly id: string; readonly startMs: number; endMs: number }[] = [];
  readonly #operations = new Map<number, Activity>();
  readonly #tenures = new Map<string, { readonly acquired: Activity; releasing?: Activity }>();
  #signalled: Activity[] = [];
  #serial: Activity[] = [];
  #workers: Activity[] = [];

  constructor(world: Surroundings, terms: Terms) {
    this.#world = world;
    this.#terms = terms;
  }

  /** Notes that the node has to give up its ranges, until the returned function is called. */
  drain(id: string): () => void {
    const drain = { id, startMs: this.#world.nowMs, endMs: Infinity };
    this.#drains.push(drain);
    return () => void (drain.endMs = this.#world.nowMs);
  }

  /** `operation` undefined: the library may run it again. */
  handler(run: Activity, operation: number | undefined, isSerial: boolean): void {
    this.#checkSignals(run);
    if (isSerial) {
      this.#serial = this.#serial.filter(isRunning);
      const other = overlapping(this.#serial, run).find(({ process }) => process === run.process);
      must(other === undefined, SERIAL, `two serial handlers run for ${describe(run)}`);
      this.#serial.push(run);
    }
    if (operation === undefined) return;
    const earlier = this.#operations.get(operation);
    this.#operations.set(operation, run);
    if (earlier === undefined) return;
    const what = `operation ${operation} ran for ${describe(earlier)}, and ${describe(run)}`;
    this.#excuse(this.#outlastsDrain(earlier), RUNS_ONCE, what);
  }

  worker(run: Activity): void {
    this.#checkSignals(run);
    this.#workers = this.#workers.filter(isRunning);
    for (const other of overlapping(this.#workers, run)) {
      const isOverdue = run.startMs - (other.stoppingMs ?? Infinity) >= this.#terms.workerDrainMs;
      this.#excuse(
        isOverdue,
        ONE_WORKER,
        `workers run for ${describe(other)}, and ${describe(run)}`,
      );
    }
    this.#workers.push(run);
  }

  acquired(run: Activity): void {
    this.#checkSignals(run);
    for (const key of run.keys) {
      const { acquired, releasing } = this.#tenures.get(key) ?? {};
      this.#tenures.set(key, { acquired: run });
      // An owner that never finished preparing has nothing to release.
      if (acquired?.endMs === undefined || acquired.process === run.process) continue;
      if (releasing?.endMs !== undefined && releasing.hasFailed !== true) {
        this.#world.events.count("released before acquired");
        continue;
      }
      const isOverdue =
        run.startMs - (releasing?.firstMs ?? releasing?.startMs ?? Infinity) >=
          this.#terms.drainMs ||
        this.#outlastsDrain(releasing ?? { ...run, process: acquired.process });
      const state = releasing === undefined ? "begun" : "finished";
      const what = `${acquired.process.id} has not ${state} releasing ${describe(run)}`;
      this.#excuse(isOverdue, RELEASED_FIRST, what);
    }
  }

  releasing(run: Activity): void {
    for (const key of run.keys) {
      const tenure = this.#tenures.get(key);
      if (tenure?.acquired.process !== run.process) continue;
      const last = tenure.releasing;
      // Retries share the time of the first call.
      if (last?.hasFailed === true && last.signal === run.signal)
        run.firstMs = last.firstMs ?? last.startMs;
      tenure.releasing = run;
    }
  }

  reshaped(run: Activity): void {
    this.#checkSignals(run);
  }

  /** The keys for which a write or a slow read is running in the process. */
  busyKeysOn(id: string): string[] {
    return [...this.#operations.values()]
      .filter((run) => run.process.id === id && isRunning(run))
      .flatMap(({ keys }) => keys);
  }

  /** The ids of the processes whose worker for the key runs, and has not been told to stop. */
  workingOn(key: string): string[] {
    return this.#workers
      .filter((one) => isRunning(one) && one.stoppingMs === undefined && one.keys.includes(key))
      .map(({ process }) => process.id);
  }

  /** A signal counts after its call has returned too, because the application may have kept it. */
  #checkSignals(run: Activity): void {
    if (run.signal.aborted) return;
    this.#signalled = this.#signalled.filter(
      ({ process, signal }) => !signal.aborted && !process.clock.isKilled,
    );
    const others = overlapping(this.#signalled, run);
    for (const other of others) {
      if (other.process === run.process || other.process.clock.isPaused) continue;
      must(false, ONE_SIGNAL, `signals are live for ${describe(other)}, and ${describe(run)}`);
    }
    if (!others.some(({ signal }) => signal === run.signal)) this.#signalled.push(run);
  }

  #outlastsDrain({ endMs = this.#world.nowMs, process, startMs }: Activity): boolean {
    return this.#drains.some(
      (drain) =>
        drain.id === process.id &&
        startMs <= drain.endMs + NOTICE_MS + this.#terms.drainMs &&
        endMs >= drain.startMs + this.#terms.drainMs,
    );
  }

  #excuse(isOverdue: boolean, property: number, what: string): void {
    if (this.#terms.hasFaults) return;
    must(isOverdue, property, what);
    this.#world.events.count("drain time ran out");
  }
}

function isRunning({ endMs, process }: Activity): boolean {
  return endMs === undefined && !process.clock.isKilled;
}

function overlapping(all: readonly Activity[], { keys }: Activity): Activity[] {
  return all.filter((one) => one.keys.some((key) => keys.includes(key)));
}

function describe({ keys, process, startMs }: Activity): string {
  return `${keys.join()} on ${process.id} from ${startMs.toFixed(0)} ms`;
}
