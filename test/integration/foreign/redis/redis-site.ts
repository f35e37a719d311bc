// A real cluster with the agents of docs/examples/redis-node, and a load that remembers every
// acknowledged write. Unless a test asks for the plain agent, they run under held_agent.py.
import { cpSync, existsSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, onTestFailed, onTestFinished } from "vitest";
import type { TlsOptions } from "../../../../src/common/tls/tls-files.ts";
import { ROOT } from "../../../kit/processes/builds.ts";
import { outputOf, startProgram } from "../../../kit/processes/child.ts";
import { freshFolder } from "../../../kit/processes/cleanups.ts";
import type { RealCluster } from "../../../kit/processes/cluster.ts";
import { eventually, pace, until, WAIT_MS } from "../../../kit/processes/waiting.ts";
import { there } from "../../../kit/there.ts";
import { type Command, type ExampleNode, Site } from "../node-site.ts";
import { findPython } from "../python.ts";

export interface Example {
  readonly python: string;
  /** A copy of redis-node, with the generated messages. The other Python examples are beside it. */
  readonly folder: string;
}

export interface Load {
  /** Waits for more writes, and fails if any call has failed or has read a wrong value. */
  readonly keepsServing: () => Promise<void>;
  /** Stops the load, and reads every acknowledged write back. */
  readonly readBack: () => Promise<void>;
}

export interface SiteOptions {
  readonly tls?: TlsOptions;
  /** Runs agent.py as a user does. The test then cannot hold it, or look into its Redis. */
  readonly isPlain?: boolean;
  /** Gives each agent a disk of this size, in a mount namespace of its own. */
  readonly diskMiB?: number;
}

export const LEASE_MS = 3_000;
const WRITERS = 3;
const REWRITTEN_KEYS_PER_WRITER = 10;
/** With their receipts, these keys take several of held_agent.py's batches. */
const FIRST_ROUNDS = 15;

export async function copyRedisExample(): Promise<Example> {
  const python = await findPython("grpc, google.protobuf, redis, xxhash");
  const top = freshFolder();
  for (const name of ["python-node", "python-tier", "redis-node"])
    cpSync(path.join(ROOT, "docs/examples", name), path.join(top, name), { recursive: true });
  const folder = path.join(top, "redis-node");
  await generate(folder, "cadastre/v1/{common,heartbeat}.proto");
  return { python, folder };
}

export async function generate(cwd: string, protos: string): Promise<void> {
  const line = `protoc -I "$PROTO" --python_out=. ${protos}`;
  const env = { PROTO: path.join(ROOT, "proto") };
  await outputOf(startProgram("bash", ["-c", line], { cwd, env }));
}

export class RedisSite extends Site {
  readonly #example: Example;
  readonly #holds = freshFolder();
  readonly #agents = new Map<string, ExampleNode>();

  constructor(example: Example, cluster: RealCluster, options: SiteOptions = {}) {
    const { diskMiB, isPlain, tls } = options;
    const held = path.join(import.meta.dirname, "held_agent.py");
    const script = isPlain === true ? path.join(example.folder, "agent.py") : held;
    const agent: Command = [example.python, script];
    super(diskMiB === undefined ? agent : onOwnDisk(agent, diskMiB), cluster, tls);
    this.#example = example;
  }

  override async createKeyspace(...options: string[]): Promise<void> {
    const line = "keyspace create fruit --kind hash --data local --placement auto";
    await this.verbs.must(line, `--lease=${LEASE_MS}ms`, ...options);
  }

  override async start(id: string, more = {}): Promise<ExampleNode> {
    const env = { ...pythonPathOf(this.#example), HOLDS: this.#holds, ...more };
    const agent = await super.start(id, env);
    this.#agents.set(id, agent);
    onTestFailed(() => void process.stderr.write(`${id} said:\n${agent.stderr()}`));
    return agent;
  }

  agent(id: string): ExampleNode {
    return there(this.#agents.get(id));
  }

  redisOf(id: string): { pid: number; port: string; password: string } {
    const [, pid, port, password] = /redis: (\d+) (\d+) (\w+)/.exec(this.agent(id).stdout()) ?? [];
    return { pid: Number(pid), port: there(port), password: there(password) };
  }

  /** The number of values and receipts in a node's Redis, which also has one key for its state. */
  async keyCount(id: string): Promise<number> {
    const { password, port } = this.redisOf(id);
    const env = { REDISCLI_AUTH: password };
    const words = ["-h", "127.0.0.1", "-p", port, "DBSIZE"];
    return Number(await outputOf(startProgram("redis-cli", words, { env }))) - 1;
  }

  /** Makes the agents wait at a step of held_agent.py. */
  hold(step: string): { isReached: () => boolean; release: () => void } {
    const file = path.join(this.#holds, step);
    rmSync(`${file}.reached`, { force: true });
    writeFileSync(file, "");
    return { isReached: () => existsSync(`${file}.reached`), release: () => rmSync(file) };
  }

  /** Moves the range of a key. That is rejected until the destination is ready for it. */
  async startMove(key: string, to: string, settle = "100ms", ...more: string[]) {
    const line = `move start ${key} --keyspace fruit --to ${to} --settle ${settle}`;
    let said = "";
    const isStarted = async (): Promise<boolean> => {
      const { exit, stderr } = await this.verbs.run(line, ...more);
      said = stderr;
      return exit === 0;
    };
    await until(isStarted, WAIT_MS).catch(() => expect.fail(`${line}: ${said}`));
    const { moveId } = there((await this.moves()).at(-1));
    const { moves } = this.cadastre.client;
    return async () => (await moves.getMove({ moveId })).move.step;
  }

  async moves() {
    return (await this.cadastre.client.moves.listMoves({ keyspace: "fruit" })).moves;
  }

  /** Moves the range of a key, and waits until the source has dropped it. */
  async move(key: string, to: string): Promise<void> {
    expect(await endOf(await this.startMove(key, to))).toBe("done");
  }

  /** Each round writes a key that is never written again, and checks and rewrites another. */
  async startWrites(): Promise<Load> {
    const routes = await this.cadastre.routes("fruit");
    const acknowledged = new Map<string, string>();
    const state = { isRunning: true, rounds: 0, failure: undefined as unknown };
    const check = async (key: string): Promise<void> => {
      const response = await routes.fetch(key, { deadlineMs: WAIT_MS });
      expect(await response.text(), key).toBe(acknowledged.get(key) ?? "");
    };
    const put = async (key: string, body: string): Promise<void> => {
      const response = await routes.fetch(key, { method: "PUT", body, deadlineMs: WAIT_MS });
      expect([response.status, await response.text()]).toEqual([200, body]);
      acknowledged.set(key, body);
    };
    const write = async (writer: number): Promise<void> => {
      for (let round = 0; state.isRunning; round++) {
        const rewritten = `a b/ü:${writer}-${round % REWRITTEN_KEYS_PER_WRITER}`;
        await check(rewritten);
        await put(rewritten, `${round}`);
        await put(`once-${writer}-${round}`, `${round}`);
        state.rounds++;
        await pace(30);
      }
    };
    const writers = Array.from({ length: WRITERS }, (_, writer) =>
      write(writer).catch((error: unknown) => void (state.failure ??= error)),
    );
    onTestFinished(() => void (state.isRunning = false));
    const waitForRounds = async (count: number): Promise<void> => {
      const wanted = state.rounds + count * WRITERS;
      await until(() => state.failure !== undefined || state.rounds >= wanted, "writes", WAIT_MS);
      expect(state.failure).toBeUndefined();
    };
    await waitForRounds(FIRST_ROUNDS);
    return {
      keepsServing: () => waitForRounds(3),
      readBack: async () => {
        state.isRunning = false;
        await Promise.all(writers);
        expect(state.failure).toBeUndefined();
        const keys = acknowledged.keys();
        const read = async (): Promise<void> => {
          for (const key of keys) await check(key);
        };
        await Promise.all(Array.from({ length: 8 }, read));
      },
    };
  }
}

/** The node's id follows the agent's two words. */
export function onOwnDisk(agent: Command, diskMiB: number): Command {
  const mount = `mkdir "$3.redis" && mount -t tmpfs -o size=${diskMiB}m none "$3.redis"`;
  const shell = ["sh", "-c", `${mount} && exec "$@"`, "sh"];
  return ["unshare", "--map-root-user", "--mount", ...shell, ...agent];
}

/** An outer PYTHONPATH stays, so that the tests can be run with another version of redis-py. */
export function pythonPathOf({ folder }: Example): { PYTHONPATH: string } {
  return { PYTHONPATH: [folder, process.env["PYTHONPATH"] ?? []].flat().join(":") };
}

/** Waits until a move has ended, and returns its last step. */
export function endOf(stepNow: () => Promise<string>): Promise<string> {
  return eventually("the move ends", WAIT_MS, async () => {
    const step = await stepNow();
    return ["done", "aborted"].includes(step) ? step : undefined;
  });
}
