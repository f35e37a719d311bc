/**
 * The processes in which the store runs, with or without a planted fault.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Found } from "./judge.ts";
import type { Program } from "./strace.ts";

/** In a source file, stripped of its types, `from` stands once and becomes `to`. */
export interface Patch {
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

/** A start takes milliseconds; this is for one that never ends. */
const ANSWER_MS_MAX = 60_000;

export function programOf(child: string, args: readonly string[], patch?: Patch): Program {
  const imports = [
    ...(child.endsWith(".ts") ? ["../../typescript.mjs"] : []),
    ...(patch === undefined ? [] : ["children/plant.mjs"]),
  ].map((file) => `--import=${new URL(file, import.meta.url).href}`);
  const main = fileURLToPath(new URL(`children/${child}`, import.meta.url));
  return { args: [...imports, main, ...args], env: { PLANTED: JSON.stringify(patch ?? {}) } };
}

/** Starts stores one after the other, in a process that is replaced when it dies. */
export class Reopener {
  readonly #program: Program;
  #child: ChildProcess | undefined;

  constructor(patch?: Patch) {
    this.#program = programOf("reopen.ts", [], patch);
  }

  reopen(dir: string): Promise<Found> {
    const child = (this.#child ??= spawn(process.execPath, this.#program.args, {
      env: { ...process.env, ...this.#program.env },
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    }));
    return new Promise((resolve) => {
      let lastWords = "";
      const timer = setTimeout(() => child.kill("SIGKILL"), ANSWER_MS_MAX);
      const onWords = (words: Buffer): void => void (lastWords += words.toString());
      const onEnd = (code: number | null, signal: string | null): void => {
        this.#child = undefined;
        onFound({ kind: "failed", what: `ended by ${signal ?? code} ${lastWords.trim()}` });
      };
      const onFound = (found: Found): void => {
        clearTimeout(timer);
        child.off("message", onFound).off("close", onEnd).stderr?.off("data", onWords);
        resolve(found);
      };
      child.on("message", onFound).on("close", onEnd).stderr?.on("data", onWords);
      child.send(dir);
    });
  }

  stop(): void {
    this.#child?.kill("SIGKILL");
  }
}
