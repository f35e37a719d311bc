// A `cadastre` command as a child process. It has an IPC channel to its parent, so it ends even
// when the parent is killed, and its own process group, so Ctrl-C reaches only the parent.
import { type ChildProcess, spawn } from "node:child_process";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { CliError } from "../../../messages/failure.ts";
import { PACKAGE_ROOT } from "../../../local-cluster.ts";

const OUTPUT_CHARS_MAX = 8_000;
const START_TIMEOUT_MS = 60_000;
const POLL_MS = 20;

export class Child {
  readonly #name: string;
  readonly #process: ChildProcess;
  readonly #ended: Promise<unknown>;
  #output = "";
  #hasEnded = false;

  constructor(name: string, args: readonly string[]) {
    const binary = path.join(PACKAGE_ROOT, "src/cli/cadastre.cjs");
    this.#name = name;
    this.#process = spawn(process.execPath, [binary, ...args], {
      stdio: ["ignore", "pipe", "pipe", "ipc"],
      detached: true,
    });
    const hear = (text: unknown): void => {
      this.#output = (this.#output + String(text)).slice(-OUTPUT_CHARS_MAX);
    };
    this.#process.stdout?.on("data", hear);
    this.#process.stderr?.on("data", hear);
    this.#process.on("error", hear);
    this.#ended = new Promise((resolve) => this.#process.once("close", resolve));
    void this.#ended.then(() => (this.#hasEnded = true));
  }

  get pid(): number | undefined {
    return this.#process.pid;
  }

  /** Looks at its recent output only. */
  hasSaid(text: string): boolean {
    return this.#output.includes(text);
  }

  /** Throws a CliError with the child's last line if it ends first. */
  async ready(isReady = (): boolean => this.hasSaid(" ready at ")): Promise<void> {
    const endMs = performance.now() + START_TIMEOUT_MS;
    while (!isReady()) {
      if (this.#hasEnded || performance.now() > endMs) {
        const line = this.#output.trim().split("\n").at(-1) ?? "";
        const cause = line.replace(/^cadastre: |\.$/g, "");
        throw new CliError({ message: `${this.#name} did not start: ${cause}` });
      }
      await delay(POLL_MS);
    }
  }

  /** Resolves when the process is gone. */
  async end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.#process.kill(signal);
    await this.#ended;
  }
}
