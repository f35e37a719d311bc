// Runs the command lines of a deployment as processes of this machine. Each host name becomes a
// loopback address of its own and each volume a temporary folder; nothing else is changed.
// Linux only: other systems have a single loopback address.
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { onTestFailed, onTestFinished } from "vitest";
import { BINARY, ROOT } from "../../kit/processes/builds.ts";
import { type Running, startProgram } from "../../kit/processes/child.ts";
import { Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { type Image, Images } from "./images.ts";

export interface Machine {
  readonly host: string;
  /** The name of the volume at each mount point. */
  readonly mounts: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
  /** Without one, it has this machine's files, and its mount points are rewritten. */
  readonly image?: Image | undefined;
}

export interface Finished {
  readonly exit: number | null;
  readonly output: string;
}

/** Runs a checking tool in the repository, and returns its output. Throws if it fails. */
export function tool(program: string, ...args: string[]): string {
  const { error, status, stdout, stderr } = spawnSync(program, args, {
    cwd: ROOT,
    encoding: "utf8",
  });
  if (error !== undefined)
    throw new Error(`this test needs ${program}; see docs/internals/testing.md`);
  if (status !== 0) throw new Error(`${program} exited with ${status}:\n${stdout}${stderr}`);
  return stdout;
}

/** Create it inside a test. It stops its processes when the test ends. */
export class Stage {
  readonly #cleanups = new Cleanups();
  readonly #dir = temporaryFolder("stage", this.#cleanups);
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  readonly #images = new Images(this.volume("images"));
  readonly #hosts: readonly string[];
  readonly #aliases: Readonly<Record<string, string>>;
  readonly #started: (Running & { readonly host: string })[] = [];

  /** `aliases` gives further names to some hosts, as a Service does. */
  constructor(hosts: readonly string[], aliases: Readonly<Record<string, string>> = {}) {
    this.#hosts = hosts;
    this.#aliases = aliases;
    symlinkSync(BINARY, path.join(this.volume("bin"), "cadastre"));
    onTestFailed(() => {
      for (const { host, output } of this.#started)
        process.stderr.write(`${host}: ${output().slice(-1_500)}\n`);
    });
    onTestFinished(() => this.#cleanups.run());
  }

  addressOf(host: string): string {
    return `${this.#network}.${this.#hosts.indexOf(this.#aliases[host] ?? host) + 1}`;
  }

  volume(name: string): string {
    const folder = path.join(this.#dir, name);
    mkdirSync(folder, { recursive: true });
    return folder;
  }

  /** Writes a file as the machine would see it. */
  write(machine: Machine, file: string, text: string): void {
    const outside = this.translate({ ...machine, image: undefined }, file);
    writeFileSync(outside, this.translate(machine, text));
  }

  translate({ host, image, mounts }: Machine, text: string): string {
    const own = `${this.addressOf(host)}:`;
    let result = text.replaceAll(/(?:0\.0\.0\.0|127\.0\.0\.1):/g, own);
    for (const name of [...this.#hosts, ...Object.keys(this.#aliases)]) {
      const pattern = new RegExp(`(?<![\\w./-])${name.replaceAll(".", "\\.")}(?![\\w./-])`, "g");
      result = result.replaceAll(pattern, this.addressOf(name));
    }
    if (image !== undefined) return result;
    for (const [point, name] of Object.entries(mounts)) {
      result = result.replaceAll(point, `\0${name}\0`);
    }
    return result.replaceAll(/\0([^\0]*)\0/g, (_all, name: string) => this.volume(name));
  }

  /** Starts a command, and resolves when it has ended. */
  async run(machine: Machine, words: readonly string[]): Promise<Finished> {
    const { image, mounts } = machine;
    const own = words.map((word) => this.translate(machine, word));
    const folders = Object.entries(mounts).map(
      ([point, name]) => [point, this.volume(name)] as const,
    );
    const [program = "", ...args] = image
      ? this.#images.command(image, Object.fromEntries(folders), own)
      : own;
    const env = Object.entries(machine.env ?? {}).map(
      ([name, value]) => [name, this.translate(machine, value)] as const,
    );
    const running = startProgram(program, args, {
      cwd: this.#dir,
      env: { PATH: `${this.volume("bin")}:${process.env["PATH"]}`, ...Object.fromEntries(env) },
      isEnvWhole: true,
      cleanups: this.#cleanups,
    });
    this.#started.push({ ...running, host: machine.host });
    return { exit: (await running.ended).code, output: running.output() };
  }

  /** The output of a command that must succeed. */
  async must(machine: Machine, line: string | readonly string[]): Promise<string> {
    const { exit, output } = await this.run(
      machine,
      typeof line === "string" ? line.split(" ") : line,
    );
    if (exit !== 0) throw new Error(`${String(line)} exited with ${exit}: ${output}`);
    return output;
  }

  async kill(host: string, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    for (const one of this.#started) if (one.host === host) await one.stop(signal);
  }
}
