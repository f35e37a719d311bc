// A real bash that takes one command at a time, so that `&`, `%1`, `npm` and `npx` do what they do
// for a reader. Each command writes to a file of its own.

import { existsSync, mkdtempSync, readFileSync } from "node:fs";
import path from "node:path";
import { type Running, startProgram } from "../../kit/processes/child.ts";
import { comesTrue, until } from "../../kit/processes/waiting.ts";

/** A command that has printed nothing for so long is hung. */
export const COMMAND_TIMEOUT_MS = 90_000;

export interface Outcome {
  readonly exitCode: number;
  /** Both streams so far; it grows if the command runs in the background. */
  output(): string;
}

export class Terminal {
  readonly #shell: Running;
  readonly #logs: string;
  #count = 0;

  constructor(cwd: string) {
    this.#logs = mkdtempSync(path.join(cwd, ".terminal-"));
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(npm|CADASTRE)_/.test(name),
    );
    const env = {
      ...Object.fromEntries(inherited),
      // npx must find the command in the checkout, and leave nothing in the user's cache.
      npm_config_cache: path.join(cwd, ".npm"),
      npm_config_offline: "true",
      npm_config_loglevel: "error",
      npm_config_update_notifier: "false",
    };
    const options = { cwd, env, isEnvWhole: true, detached: true, hasInput: true };
    this.#shell = startProgram("bash", [], options);
  }

  async type(command: string): Promise<Outcome> {
    const log = path.join(this.#logs, String(++this.#count));
    const line = command.replace(/ &$|$/, (end) => ` </dev/null >'${log}' 2>&1${end || ";"}`);
    this.#shell.child.stdin?.write(`${line} echo $? >'${log}.exit'\n`);
    const hasEnded = (): boolean => textOf(`${log}.exit`) !== "";
    while (!hasEnded()) {
      const before = textOf(log);
      if (await comesTrue(() => hasEnded() || textOf(log) !== before, COMMAND_TIMEOUT_MS)) continue;
      throw new Error(`${command}: silent for ${COMMAND_TIMEOUT_MS} ms after:\n${before}`);
    }
    return { exitCode: Number(textOf(`${log}.exit`)), output: () => textOf(log) };
  }

  /** Stops the shell's process group, and waits until it is empty. */
  async close(): Promise<void> {
    this.#signal("SIGTERM");
    await until(() => !this.#signal(0), 30_000).catch(() => this.#signal("SIGKILL"));
  }

  #signal(signal: NodeJS.Signals | 0): boolean {
    const { pid } = this.#shell.child;
    try {
      return pid !== undefined && process.kill(-pid, signal);
    } catch {
      return false;
    }
  }
}

function textOf(file: string): string {
  return existsSync(file) ? readFileSync(file, "utf8") : "";
}
