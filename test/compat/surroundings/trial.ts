/** One run in one of the surroundings: it starts processes there, and collects what goes wrong. */

import path from "node:path";
import { type Running, startProgram } from "../../kit/processes/child.ts";
import { Cleanups, freshFolder } from "../../kit/processes/cleanups.ts";
import { comesTrue, UNTIL_MS } from "../../kit/processes/waiting.ts";
import { USER_ENV } from "./projects.ts";

export interface TrialOptions {
  readonly project: string;
  /** A program and its arguments that run every command in their turn. */
  readonly by: readonly string[];
  readonly nodeOptions: string;
  /** A cluster of the same build, which runs outside the surroundings. */
  readonly endpoint: string;
  /** The symptom of each check that is known to fail. */
  readonly faults: Readonly<Record<string, RegExp>>;
}

/** A check that is known to hang gets this long. A slow machine can only hide its recovery. */
const KNOWN_HANG_MS = 2_000;

export class Trial {
  /** The symptom of each check that has failed. */
  readonly symptoms: Record<string, string> = {};
  readonly folder: string = freshFolder();
  readonly cleanups: Cleanups = new Cleanups();
  readonly endpoint: string;
  readonly #options: TrialOptions;
  readonly #started: Running[] = [];

  constructor(options: TrialOptions) {
    this.endpoint = options.endpoint;
    this.#options = options;
  }

  /** What all processes have printed. */
  get output(): string {
    return this.#started.map((running) => running.output()).join("\n");
  }

  /** Starts a command in the project. It leads a process group, which ends with the trial. */
  start([program = "", ...args]: readonly string[], more: Record<string, string> = {}): Running {
    const { project: cwd, by, nodeOptions } = this.#options;
    const PATH = [path.join(cwd, "node_modules/.bin"), USER_ENV["PATH"]].join(path.delimiter);
    const env = { ...USER_ENV, PATH, NODE_OPTIONS: nodeOptions, ...more };
    const options = { cwd, by, env, isEnvWhole: true, detached: true, hasInput: true };
    const running = startProgram(program, args, options);
    this.#started.push(running);
    this.cleanups.add(() => kill(-running.pid));
    return running;
  }

  /** Records a symptom if the work rejects, or has not ended in time. */
  async check(name: string, work: () => Promise<unknown>, ifLate = "it hangs"): Promise<void> {
    let isOver = false;
    let symptom: string | undefined = ifLate;
    void work()
      .then(() => (symptom = undefined))
      .catch((error: unknown) => (symptom = error instanceof Error ? error.message : String(error)))
      .finally(() => (isOver = true));
    const isKnownToHang = this.#options.faults[name]?.test(ifLate) === true;
    await comesTrue(() => isOver, isKnownToHang ? KNOWN_HANG_MS : UNTIL_MS);
    if (symptom !== undefined) this.symptoms[name] = symptom;
  }
}

/** A negative id names a process group. The servers of `dev` and a sidecar's service follow. */
export function kill(pid: number): void {
  try {
    if (pid !== 0) process.kill(pid, "SIGKILL");
  } catch {
    // It has ended already.
  }
}

/** The text of an answer, or undefined while nothing listens. */
export async function textAt(port: number, url: string): Promise<string | undefined> {
  try {
    return await (await fetch(`http://127.0.0.1:${port}${url}`)).text();
  } catch {
    return undefined;
  }
}
