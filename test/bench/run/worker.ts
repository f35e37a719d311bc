/**
 * A worker process for scenarios. It is also their load generator, so a new one keeps a scenario
 * from inheriting the heap and the compiled code of another. It leads a process group, which lets
 * us end everything that it has started even if it hangs or has crashed.
 */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { failed, type Result } from "../../../src/common/base/result.ts";
import { there } from "../../there.ts";
import type { Finding } from "../bench.ts";
import { type Cleanups, removeFoldersOf } from "../../kit/processes/cleanups.ts";

const PROGRAM = new URL("worker-program.ts", import.meta.url);
const END_TIMEOUT_MS = 20_000;

export type Order = { readonly kind: "run"; readonly name: string } | { readonly kind: "end" };
export type Answer = Result<readonly Finding[], string>;

export class Worker {
  readonly #child: ChildProcess;
  readonly #exited: Promise<Answer>;

  /** `cleanups` ends the worker. */
  constructor(args: readonly string[], cleanups: Cleanups) {
    this.#child = fork(PROGRAM, args, { detached: true, serialization: "advanced" });
    this.#exited = once(this.#child, "exit").then(([code, signal]) =>
      failed(`its process ended with ${signal ?? `code ${code}`}`),
    );
    cleanups.add(() => this.#end());
  }

  run(name: string, timeoutMs: number): Promise<Answer> {
    const answered = once(this.#child, "message").then(([answer]) => answer as Answer);
    return this.#order({ kind: "run", name }, answered, timeoutMs);
  }

  async #order(order: Order, done: Promise<Answer>, timeoutMs: number): Promise<Answer> {
    // Sending fails only if the worker has exited, which the race reports.
    this.#child.send(order, () => {});
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<Answer>((resolve) => {
      const why = `it did not finish within ${timeoutMs / 1_000} s (see --timeout)`;
      timer = setTimeout(() => resolve(failed(why)), timeoutMs);
    });
    return Promise.race([done, this.#exited, late]).finally(() => clearTimeout(timer));
  }

  async #end(): Promise<void> {
    const pid = there(this.#child.pid);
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
