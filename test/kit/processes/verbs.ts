/** The CLI of one build, against given servers. */

import { readFileSync } from "node:fs";
import path from "node:path";
import { tmpdir } from "node:os";
import type * as loaders from "../../../src/cli/command-loaders.ts";
import type * as program from "../../../src/cli/program.ts";
import { BINARY, moduleOf, TODAY } from "./builds.ts";
import { type Finished, type Running, start, type StartOptions } from "./child.ts";

export class Verbs {
  readonly endpoints: readonly string[];
  readonly #binary: string;
  readonly #options: StartOptions;

  constructor(binary: string, endpoints: readonly string[], options: StartOptions = {}) {
    this.#binary = binary;
    this.endpoints = endpoints;
    this.#options = options;
  }

  /** Starts a process. `line` is split at spaces; `more` are further words, such as paths. */
  spawn(line: string, ...more: string[]): Running {
    const env = { ...this.#options.env, CADASTRE_ENDPOINTS: this.endpoints.join() };
    return start(this.#binary, wordsOf(line, more), { ...this.#options, env });
  }

  /** Runs a verb to its end. */
  async run(line: string, ...more: string[]): Promise<Finished> {
    const running = this.spawn(line, ...more);
    return { exit: (await running.ended).code, stdout: running.stdout(), stderr: running.stderr() };
  }

  /** The output of a verb that must succeed. */
  async must(line: string, ...more: string[]): Promise<string> {
    const { exit, stderr, stdout } = await this.run(line, ...more);
    if (exit !== 0) throw new Error(`"${line}" exited with ${exit}: ${stderr}${stdout}`);
    return stdout;
  }

  /** Starts `node run` or `demo node`, and waits until it can be granted ranges. */
  async startNode(line: string, dataDir: string, ...more: string[]): Promise<Running> {
    const isNamed = /--keyspace\b/.test([line, ...more].join(" "));
    const all = isNamed || !hasAllKeyspaces(this.#binary) ? [] : ["--all-keyspaces"];
    const node = this.spawn(line, "--data-dir", dataDir, ...all, ...more);
    await node.says("session open");
    return node;
  }
}

/** Releases up to 0.6.0 lack the flag `--all-keyspaces`, and serve all keyspaces without it. */
function hasAllKeyspaces(binary: string): boolean {
  const manifest = readFileSync(path.join(binary, "../../../package.json"), "utf8");
  return !/"version": "0\.[0-6]\./.test(manifest);
}

/**
 * Today's CLI, whose verbs run in this process and so save most of a second each. A verb then
 * follows the test's last step at once, so the test must wait for whatever the verb is to see.
 */
export class InProcessVerbs extends Verbs {
  constructor(endpoints: readonly string[]) {
    super(BINARY, endpoints);
  }

  override async run(line: string, ...more: string[]): Promise<Finished> {
    const { loadCommands } = moduleOf<typeof loaders>(TODAY, "cli/command-loaders.js");
    const { runCli } = moduleOf<typeof program>(TODAY, "cli/program.js");
    const words = wordsOf(line, more);
    const said = { stdout: "", stderr: "" };
    const sinkOf = (name: keyof typeof said) => ({
      write: (text: string) => void (said[name] += text),
      columns: undefined,
    });
    const exit = await runCli(words, {
      stdout: sinkOf("stdout"),
      stderr: sinkOf("stderr"),
      env: { CADASTRE_ENDPOINTS: this.endpoints.join() },
      cwd: tmpdir(),
      commands: await loadCommands(words),
    });
    return { exit, ...said };
  }
}

function wordsOf(line: string, more: readonly string[]): string[] {
  return [...line.split(" "), ...more, ...(more.includes("--timeout") ? [] : ["--timeout", "30s"])];
}
