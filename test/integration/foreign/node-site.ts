// A real cluster for the example nodes of docs/build/other-languages.md: the guide's keyspace, the
// nodes' shared store, and a client of the library.
import { once } from "node:events";
import { cpSync } from "node:fs";
import type { AddressInfo, Server } from "node:net";
import path from "node:path";
import { isDeepStrictEqual } from "node:util";
import { expect, onTestFinished } from "vitest";
import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { connect } from "../../../src/index.ts";
import { readPage } from "../../docs/pages.ts";
import { BINARY, ROOT } from "../../kit/processes/builds.ts";
import { outputOf, type Running, startProgram } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import type { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";

/** A node's program and its first arguments. */
export type Command = readonly [string, ...string[]];
export type ExampleNode = Running & { readonly port: number };
type Env = Record<string, string | undefined>;
type Cadastre = ReturnType<typeof connect>;

const KEYS = ["a b+c/ü%", ...Array.from({ length: 23 }, (_, at) => `key-${at}`)];

function guideLine(part: string): string {
  const lines = readPage("build/other-languages.md").split("\n");
  return there(lines.find((line) => line.includes(part)));
}

/** Copies an example to a folder that also suits a GOPATH, and generates its messages there. */
export async function copyExample(language: "go" | "python"): Promise<string> {
  const folder = freshFolder();
  const cwd = path.join(folder, "example/src/cadastre");
  cpSync(path.join(ROOT, `docs/examples/${language}-node`), cwd, { recursive: true });
  const env = { PROTO: path.join(ROOT, "proto") };
  await outputOf(startProgram("bash", ["-c", guideLine(`--${language}_out`)], { cwd, env }));
  return cwd;
}

export function tlsEnv(tls: TlsOptions | undefined): Env {
  return { CADASTRE_TLS_CA: tls?.ca, CADASTRE_TLS_CERT: tls?.cert, CADASTRE_TLS_KEY: tls?.key };
}

export async function listen(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export class Site {
  readonly verbs: Verbs;
  readonly cadastre: Cadastre;
  readonly #command: Command;
  readonly #cwd = freshFolder();

  constructor(command: Command, cluster: RealCluster, tls?: TlsOptions) {
    this.#command = command;
    this.verbs = new Verbs(BINARY, cluster.endpoints, { env: tlsEnv(tls) });
    this.cadastre = connect(cluster.endpoints, { tls, timeoutMs: WAIT_MS });
    onTestFinished(() => this.cadastre.close());
  }

  async createKeyspace(...options: string[]): Promise<void> {
    await this.verbs.must(guideLine("keyspace create").replace("npx cadastre ", ""), ...options);
  }

  async start(id: string, more: Env = {}, keyspace = "fruit"): Promise<ExampleNode> {
    const [[port = 0], [program, ...args]] = [await freePorts(1), this.#command];
    const env = { CADASTRE_ENDPOINTS: this.verbs.endpoints.join(), ...more };
    const node = startProgram(program, [...args, id, `${port}`, keyspace], { cwd: this.#cwd, env });
    onTestFinished(async () => void (await node.stop("SIGKILL")));
    await node.says("listens on");
    return { ...node, port };
  }

  async rangeOf(key: string): Promise<{ owner: string | undefined; epoch: number; group: number }> {
    const request = { keyspace: "fruit", key, hashKey: true };
    const { route } = await this.cadastre.client.directory.lookup(request);
    const { epoch, group, owner } = route.descriptor;
    return { owner: owner?.nodeId, epoch, group };
  }

  /** The range of each key of the load. */
  ranges(): Promise<Awaited<ReturnType<Site["rangeOf"]>>[]> {
    return Promise.all(KEYS.map((key) => this.rangeOf(key)));
  }

  async ownersAre(...ids: string[]): Promise<void> {
    const owners = async () => new Set((await this.ranges()).map(({ owner }) => owner));
    const areThey = async () => isDeepStrictEqual(await owners(), new Set(ids));
    await until(areThey, `${ids.join()} own all`, WAIT_MS);
  }

  /** A grant is rejected until the node has opened its session. */
  async grant(options: string): Promise<void> {
    const line = `grant --keyspace fruit ${options}`;
    await until(async () => (await this.verbs.run(line)).exit === 0, line, WAIT_MS);
  }

  /** Runs SQL on the nodes' store. A transaction stays open until the process is stopped. */
  async sql(text: string): Promise<Running> {
    const program = `import sqlite3, sys
db = sqlite3.connect("fruit.sqlite", timeout=60)
db.executescript(sys.argv[1])
input("executed")`;
    const shell = startProgram("python3", ["-c", program, text], {
      cwd: this.#cwd,
      hasInput: true,
    });
    await shell.says("executed");
    return shell;
  }

  /** Writes and reads until the test ends. The result waits for more rounds without a failure. */
  async startLoad(): Promise<() => Promise<void>> {
    const routes = await this.cadastre.routes("fruit");
    const state = { isRunning: true, rounds: 0, failure: undefined as unknown };
    const visit = async (key: string): Promise<void> => {
      const options = { deadlineMs: WAIT_MS };
      const before = await (await routes.fetch(key, options)).text();
      expect(before).toBe(state.rounds > 0 ? `${state.rounds - 1}` : "");
      const put = await routes.fetch(key, { ...options, method: "PUT", body: `${state.rounds}` });
      expect(put.status).toBe(200);
    };
    (async () => {
      for (; state.isRunning; state.rounds++) await Promise.all([...KEYS.map(visit), pace(100)]);
    })().catch((error: unknown) => (state.failure = error));
    onTestFinished(() => void (state.isRunning = false));
    return async () => {
      const wanted = state.rounds + 2;
      const isOver = (): boolean => state.failure !== undefined || state.rounds >= wanted;
      await until(isOver, "all keys are served", WAIT_MS);
      expect(state.failure).toBeUndefined();
    };
  }
}
