// The CLI against a real one-server cluster in memory, on virtual time. Storage nodes are started
// with `node run`, so a test does everything by command lines.
import { expect } from "vitest";
import { balancerCommand } from "../../../src/cli/verbs/balancer.ts";
import { splitCommand } from "../../../src/cli/verbs/bounds/split.ts";
import { explainCommand } from "../../../src/cli/verbs/explain/explain.ts";
import { grantCommand } from "../../../src/cli/verbs/grant/grant.ts";
import { importCommand } from "../../../src/cli/verbs/import/import.ts";
import { keyspaceCommand } from "../../../src/cli/verbs/keyspace/keyspace.ts";
import { moveCommand } from "../../../src/cli/verbs/move/move.ts";
import { nodeCommand } from "../../../src/cli/verbs/node/node.ts";
import { rangeCommand } from "../../../src/cli/verbs/range.ts";
import { routeCommand } from "../../../src/cli/verbs/route.ts";
import { statusCommand } from "../../../src/cli/verbs/status/status.ts";
import type { NodeWorld } from "../../../src/cli/verbs/node/run-node.ts";
import type { Connection, VerbWorld } from "../../../src/cli/verb-world.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { takeSeat } from "../../../src/library/fence/seat.ts";
import { MemoryNodeData } from "../../../src/testing/memory/memory-node-data.ts";
import { MEMORY_ENDPOINT, MemoryServer } from "../../../src/testing/memory/memory-server.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { type CliRun, run } from "../run-cli.ts";
import { verbWorldOf } from "../../kit/virtual/cli.ts";
import { clientOf } from "../../kit/virtual/clients.ts";
import { finish } from "../../kit/virtual/time.ts";

export interface RangeJson {
  readonly rangeId: string;
  readonly epoch: string;
  readonly intendedReplicas?: readonly string[];
  readonly owner: { readonly nodeId: string } | null;
}

export class Operator {
  readonly #clock = new VirtualClock();
  readonly #server = new MemoryServer(this.#clock, this.#clock);
  readonly #directories = new MemoryNodeData();
  readonly #nodes = new Map<string, { interrupt: AbortController; ended: Promise<CliRun> }>();
  readonly #takeSeat: typeof takeSeat;
  #seed = 0;
  /** Set: the commands write to a terminal of this width. */
  columns: number | undefined;
  /** What the commands read from any file. */
  input = "";

  constructor(take = takeSeat) {
    this.#takeSeat = take;
  }

  /** `line` is split at spaces; `more` are further words, taken as they are. */
  run(line: string, ...more: string[]): Promise<CliRun> {
    return finish(
      this.#clock,
      this.#start([...line.split(" "), ...more], new AbortController().signal),
    );
  }

  /** The output of a command that must succeed. */
  async must(line: string, ...more: string[]): Promise<string> {
    const { exitCode, stderr, stdout } = await this.run(line, ...more);
    if (exitCode !== 0) throw new Error(`"${line}" exited with ${exitCode}: ${stderr}`);
    return stdout;
  }

  async json<Json>(line: string, ...more: string[]): Promise<Json> {
    return JSON.parse(await this.must(line, ...more, "-o", "json")) as Json;
  }

  /** A later `--data-dir` in `more` replaces the node's usual one. */
  startNode(id: string, ...more: string[]): Promise<void> {
    return this.startBare(id, ...(more.includes("--keyspace") ? [] : ["--all-keyspaces"]), ...more);
  }

  /** As `startNode`, which serves all keyspaces unless it names one, but adds no flag. */
  async startBare(id: string, ...more: string[]): Promise<void> {
    const interrupt = new AbortController();
    const ended = this.#start(["node", "run", id, "--data-dir", id, ...more], interrupt.signal);
    this.#nodes.set(id, { interrupt, ended });
    await this.wait(2_000);
  }

  /** As SIGTERM does. A node started with `--keep-on-exit` releases nothing, as after a crash. */
  stopNode(id: string): Promise<CliRun> {
    const node = this.#nodes.get(id);
    if (node === undefined) throw new Error(`${id} was not started`);
    node.interrupt.abort();
    return finish(this.#clock, node.ended);
  }

  wait(ms: number): Promise<void> {
    return this.#clock.advance(ms);
  }

  async ranges(keyspace: string): Promise<readonly RangeJson[]> {
    return (await this.json<{ ranges: RangeJson[] }>(`range list --keyspace ${keyspace}`)).ranges;
  }

  /** One for each range, sorted; "-" stands for no owner. */
  async owners(keyspace: string): Promise<string[]> {
    const owners = (await this.ranges(keyspace)).map(({ owner }) => owner?.nodeId ?? "-");
    return owners.toSorted((a, b) => a.localeCompare(b));
  }

  /** Makes a call for which there is no command. */
  async ask<Answer>(call: (client: Client) => Promise<Answer>): Promise<Answer> {
    const answer = call(this.#connect().client);
    await this.wait(100);
    return await answer;
  }

  async firstRangeId(keyspace: string): Promise<string> {
    const [first] = await this.ranges(keyspace);
    if (first === undefined) throw new Error(`${keyspace} has no range`);
    return first.rangeId;
  }

  #start(argv: readonly string[], signal: AbortSignal): Promise<CliRun> {
    const world: VerbWorld = {
      ...verbWorldOf({ clock: this.#clock, connect: () => this.#connect(), input: this.input }),
      catchInterrupt: () => ({ signal, dispose: () => undefined }),
    };
    const verbs = [
      explainCommand,
      balancerCommand,
      grantCommand,
      importCommand,
      keyspaceCommand,
      rangeCommand,
      routeCommand,
      splitCommand,
      statusCommand,
    ];
    const node = nodeCommand(world, this.#nodeWorld(world));
    return run(
      argv,
      [node, moveCommand(world), ...verbs.map((command) => command(world))],
      this.columns === undefined ? {} : { columns: this.columns },
    );
  }

  #connect(): Connection {
    const endpoints = [MEMORY_ENDPOINT];
    const channels = (): ServerChannel => this.#server.channel();
    const client = clientOf(this.#clock, endpoints, channels, { seed: ++this.#seed });
    return { client, endpoints, channels };
  }

  #nodeWorld(world: VerbWorld): NodeWorld {
    const openSender = (): never => {
      throw new Error("these nodes renew without a thread");
    };
    return {
      ...world,
      clock: this.#clock,
      timers: this.#clock,
      freshNonce: () => ++this.#seed,
      openNodeData: (dataDir) => this.#directories.open(dataDir),
      takeSeat: (options) => this.#takeSeat({ ...options, openSender: undefined }),
      startRenewals: () => Promise.resolve({ openSender, close: () => Promise.resolve() }),
      watchPauses: () => () => 0,
    };
  }
}

/** Checks that a command failed with this exit code and printed exactly one line, on stderr. */
export function failureOf({ exitCode, stderr, stdout }: CliRun, expectedExit: number): string {
  expect({ exitCode, stdout }).toEqual({ exitCode: expectedExit, stdout: "" });
  expect(stderr).toMatch(/^cadastre: .*\n$/);
  return stderr;
}
