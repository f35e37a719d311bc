// The machines of a drill. Machine N is 10.0.0.N in the guides, and here a loopback address with a
// folder for its /etc and /var. Linux only: other systems have a single loopback address.
import { randomInt } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { onTestFailed, onTestFinished } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { outputOf, type Running, startProgram } from "../../kit/processes/child.ts";
import { Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { InProcessVerbs } from "../../kit/processes/verbs.ts";
import { there } from "../../kit/there.ts";
import { manualCommand } from "./manual.ts";

export type Env = Readonly<Record<string, string>>;
export type TlsFiles = Readonly<Record<"ca" | "cert" | "key", string>>;
/** How a process is started: without a certificate, or with one and this `tls.mode`. */
export type TlsStage = "off" | "accept" | "prefer" | "require";

/** The machine at which the operator types. */
export const DESK = 100;
const SHOWN_CHARS = 3_000;

/** Create it inside a test. Its processes and files end with that test. */
export class Site {
  readonly cleanups: Cleanups = new Cleanups();
  readonly #folder = temporaryFolder("drill", this.cleanups);
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(255)}.`;
  readonly #latest = new Map<number, Running>();
  /** The name and the role in the certificate of each machine that has one. */
  readonly certified: Map<number, readonly [string, string]> = new Map();

  constructor() {
    onTestFailed(() => {
      for (const [machine, { output }] of this.#latest) {
        process.stderr.write(`--- machine ${machine}\n${output().slice(-SHOWN_CHARS)}\n`);
      }
    });
    onTestFinished(() => this.cleanups.run());
  }

  address(machine: number, port: number): string {
    return `${this.#network}${machine}:${port}`;
  }

  /** Puts this site's addresses, and the machine's folders, in place of the guides'. */
  translate(machine: number, text: string): string {
    return text
      .replaceAll("10.0.0.", this.#network)
      .replaceAll(/(?<![\w/])\/(?:etc|var)\//g, (top) => `${this.#folder}/${machine}${top}`);
  }

  /** Replaces the file by a rename, so that no process reads half of it. */
  write(machine: number, file: string, text: string): void {
    const target = this.translate(machine, file);
    mkdirSync(path.dirname(target), { recursive: true });
    writeFileSync(`${target}.new`, text);
    renameSync(`${target}.new`, target);
  }

  /** All machines share one working folder, for the files that an operator would copy around. */
  start(machine: number, program: readonly string[], line: string, env: Env = {}): Running {
    const words = line.split(" ").map((word) => this.translate(machine, word));
    const options = { cwd: this.#folder, env, cleanups: this.cleanups };
    const running = startProgram(there(program[0]), [...program.slice(1), ...words], options);
    this.#latest.set(machine, running);
    return running;
  }

  cadastre(machine: number, line: string, env?: Env, binary: string = BINARY): Running {
    return this.start(machine, [process.execPath, binary], line, env);
  }

  async createCa(ca: string): Promise<void> {
    // The drill issues each certificate when its machine needs it.
    const line = manualCommand("certs init", { certs: ca }).replace(/ --servers .*/, "");
    await outputOf(this.cadastre(DESK, line));
  }

  trust(machine: number, ...cas: string[]): void {
    const pems = cas.map((ca) => readFileSync(path.join(this.#folder, ca, "ca.pem"), "utf8"));
    this.write(machine, "/etc/cadastre/tls/ca.pem", pems.join(""));
  }

  /** The machine's TLS files. At the first call, it gets them from the CA "certs". */
  async tlsFiles(machine: number, name: string, role: string): Promise<TlsFiles> {
    if (!this.certified.has(machine)) {
      this.certified.set(machine, [name, role]);
      this.trust(machine, "certs");
      await this.issue(machine, "certs");
    }
    const at = (file: string) => this.translate(machine, `/etc/cadastre/tls/${file}.pem`);
    return { ca: at("ca"), cert: at(name), key: at(`${name}-key`) };
  }

  /** Replaces the machine's certificate with one from this CA. */
  async issue(machine: number, ca: string): Promise<void> {
    const [name, role] = there(this.certified.get(machine));
    const dir = path.join(this.#folder, ca);
    const line = manualCommand("certs issue n4", { n4: name, node: role, certs: dir });
    const host = /peer|node|router/.test(role) ? ` --host ${this.#network}${machine}` : "";
    await new InProcessVerbs([]).must(`${line} --yes${host}`);
    for (const file of [`${name}.pem`, `${name}-key.pem`]) {
      this.write(machine, `/etc/cadastre/tls/${file}`, readFileSync(path.join(dir, file), "utf8"));
    }
  }
}

export function tlsVariables({ ca, cert, key }: TlsFiles): Env {
  return { CADASTRE_TLS_CA: ca, CADASTRE_TLS_CERT: cert, CADASTRE_TLS_KEY: key };
}
