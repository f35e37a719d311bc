/**
 * The CLI of one build, run as real processes against given servers. `cleanUp` of
 * cli/processes.ts ends whatever is started here.
 */

import { type Running, start, until } from "../cli/processes.ts";

/** Far more than anything takes on a busy machine. */
export const WAIT_MS = 60_000;

export interface Finished {
  readonly exit: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export class Verbs {
  readonly endpoints: readonly string[];
  readonly #binary: string;

  constructor(binary: string, endpoints: readonly string[]) {
    this.#binary = binary;
    this.endpoints = endpoints;
  }

  /** `line` is split at spaces; `more` are further words, such as paths. */
  spawn(line: string, ...more: string[]): Running {
    const words = [
      ...line.split(" "),
      ...more,
      ...(more.includes("--timeout") ? [] : ["--timeout", "30s"]),
    ];
    return start(this.#binary, words, { env: { CADASTRE_ENDPOINTS: this.endpoints.join() } });
  }

  async run(line: string, ...more: string[]): Promise<Finished> {
    const running = this.spawn(line, ...more);
    let stdout = "";
    running.child.stdout?.on("data", (text: string) => (stdout += text));
    const { code } = await running.ended;
    return { exit: code, stdout, stderr: running.stderr() };
  }

  /** The output of a verb that must succeed. */
  async must(line: string, ...more: string[]): Promise<string> {
    const { exit, stderr, stdout } = await this.run(line, ...more);
    if (exit !== 0) throw new Error(`"${line}" exited with ${exit}: ${stderr}${stdout}`);
    return stdout;
  }

  /** Starts `node run` or `demo node`, and waits until it can be granted ranges. */
  async startNode(line: string, dataDir: string): Promise<Running> {
    const node = this.spawn(line, "--data-dir", dataDir);
    await untilSaid(node, "session open");
    return node;
  }
}

export async function untilSaid(running: Running, text: string): Promise<void> {
  const hasEnded = (): boolean => running.child.exitCode !== null;
  await until(() => running.output().includes(text) || hasEnded(), `"${text}" is said`, WAIT_MS);
  await running.says(text);
}
