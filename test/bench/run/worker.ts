/**
 * A worker process for scenarios. It is also their load generator, so a new one keeps a scenario
 * from inheriting the heap and the compiled code of another. It leads a process group, which lets
 * us end everything that it has started even if it hangs or has crashed.
 */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { failed, type Result } from "../../../src/common/base/result.ts";
import { there } from "../../kit/there.ts";
import type { Finding } from "../bench.ts";
import type { Build } from "../../kit/processes/builds.ts";
import { RELEASE_VARIABLE } from "../clusters/subject.ts";
import { type Cleanups, removeFoldersOf } from "../../kit/processes/cleanups.ts";

const PROGRAM = new URL("worker-program.ts", import.meta.url);
const END_TIMEOUT_MS = 20_000;

/** `run` starts the scenario, or goes on with it after a pause. */
export type Order = { readonly kind: "run"; readonly name: string } | { readonly kind: "end" };
export type Answer = Result<readonly Finding[], string>;

export class Worker {
  readonly #child: ChildProcess;
  readonly #exited: Promise<Answer>;
  readonly #stop: () => Promise<void>;
  /** What the earlier turns of the scenario have taken of its timeout. */
  #usedMs = 0;

  /** `cleanups` ends the worker. It measures `release`, or else today's build. */
  constructor(args: readonly string[], cleanups: Cleanups, release?: Build) {
    const env = { ...process.env, [RELEASE_VARIABLE]: release?.root };
    this.#child = fork(PROGRAM, args, { detached: true, serialization: "advanced", env });
    this.#exited = once(this.#child, "exit").then(([code, signal]) =>
      failed(`its process ended with ${signal ?? `code ${code}`}`),
    );
    this.#stop = cleanups.add(() => this.#end());
  }

  /** Runs the scenario until it ends, or pauses after a round. A failure ends the worker. */
  async takeTurn(name: string, timeoutMs: number): Promise<Answer | "paused"> {
    const answered = once(this.#child, "message").then(([one]) => one as Answer | "paused");
    const startedAtMs = performance.now();
    const answer = await this.#order({ kind: "run", name }, answered, timeoutMs);
    this.#usedMs = answer === "paused" ? this.#usedMs + performance.now() - startedAtMs : 0;
    if (answer !== "paused" && !answer.ok) await this.#stop();
    return answer;
  }

  async #order<T>(order: Order, done: Promise<T>, timeoutMs: number): Promise<T | Answer> {
    // Sending fails only if the worker has exited, which the race reports.
    this.#child.send(order, () => {});
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<Answer>((resolve) => {
      const why = `it did not finish within ${timeoutMs / 1_000} s (see --timeout)`;
      timer = setTimeout(() => resolve(failed(why)), timeoutMs - this.#usedMs);
    });
    return Promise.race([done, this.#exited, late]).finally(() => clearTimeout(timer));
  }

  async #end(): Promise<void> {
    const pid = there(this.#child.pid);
    this.#usedMs = 0;
    await this.#order({ kind: "end" }, this.#exited, END_TIMEOUT_MS);
    try {
      process.kill(-pid, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
    await this.#exited;
    await removeFoldersOf(pid);
  }
}
