/**
 * Storage nodes of any build that replicate the keyspace "kv", and the operator's part in
 * it. `cleanUp` of integration/cli/processes.ts ends them.
 */

import path from "node:path";
import { expectedOf } from "../../../src/client/expected-range.ts";
import type { Client, Descriptor } from "../../../src/client/index.ts";
import type { Running } from "../../integration/cli/processes.ts";
import { comesTrue, delay, freePorts } from "../../integration/support/real-cluster.ts";
import { Verbs, WAIT_MS } from "../../integration/support/verbs.ts";
import { there } from "../../there.ts";
import type { Build } from "../released-build.ts";

export const KEYSPACE = "kv";
export const NODE_IDS: readonly string[] = ["a", "b", "c"];

const POLL_MS = 100;

/** Starts a node, and resolves when it can be granted ranges. */
export type NodeProgram = (node: {
  readonly id: string;
  readonly build: Build;
  readonly endpoints: readonly string[];
  readonly port: number;
  readonly dataDir: string;
}) => Promise<Running>;

const demoNode: NodeProgram = ({ build, dataDir, endpoints, id, port }) =>
  new Verbs(build.binary, endpoints).startNode(
    `demo node ${id} --listen 127.0.0.1:${port}`,
    dataDir,
  );

export class ReplicatedNodes {
  readonly #client: Client;
  readonly #endpoints: readonly string[];
  readonly #folder: string;
  readonly #program: NodeProgram;
  readonly #running = new Map<string, Running>();

  /** Each node keeps its data in a subfolder that is named like the node. */
  constructor(
    client: Client,
    endpoints: readonly string[],
    folder: string,
    program: NodeProgram = demoNode,
  ) {
    this.#client = client;
    this.#endpoints = endpoints;
    this.#folder = folder;
    this.#program = program;
  }

  async start(id: string, build: Build): Promise<void> {
    const [port = 0] = await freePorts(1);
    const [endpoints, dataDir] = [this.#endpoints, path.join(this.#folder, id)];
    this.#running.set(id, await this.#program({ id, build, endpoints, port, dataDir }));
  }

  /** The ids of the nodes that a signal has ended, and that have not been started again. */
  ended(): string[] {
    return [...this.#running]
      .filter(([, { child }]) => child.signalCode !== null)
      .map(([id]) => id);
  }

  /** Returns the exit code. */
  async stop(id: string, signal: "SIGTERM" | "SIGKILL"): Promise<number | null> {
    const { child, ended } = there(this.#running.get(id));
    child.kill(signal);
    return (await ended).code;
  }

  async ranges(keyspace: string = KEYSPACE): Promise<Descriptor[]> {
    const { ranges } = await this.#client.directory.listRanges({ keyspace });
    return ranges.map(({ descriptor }) => descriptor);
  }

  /** Waits until every range has an owner and an in-sync copy on each node. */
  untilCopied(): Promise<void> {
    return this.untilEach("every range has all its copies", isCopied);
  }

  /** Hands the ranges over to these nodes, which take one each in turn. */
  handOver(owners: readonly string[]): Promise<void> {
    return this.untilEach(`the owners are ${owners.join()}`, async (range, at) => {
      const toNodeId = there(owners[at % owners.length]);
      if (!isCopied(range)) return false;
      if (range.owner?.nodeId === toNodeId) return true;
      const move = { ...expectedOf(range), group: range.group, toNodeId, settleMs: 1 };
      // The cluster rejects this while the range still has a move, so the next poll tries again.
      await this.#client.moves.startMove(move).catch((error: Error) => {
        if (error.name !== "CoordinationError") throw error;
      });
      return false;
    });
  }

  /** On a timeout, the error shows the ranges and what the nodes have printed. */
  async untilEach(
    what: string,
    holds: (range: Descriptor, at: number) => boolean | Promise<boolean>,
  ): Promise<void> {
    const holdsForAll = async (): Promise<boolean> => {
      await delay(POLL_MS);
      const answers = (await this.ranges()).map(async (range, at) => holds(range, at));
      return (await Promise.all(answers)).every(Boolean);
    };
    if (await comesTrue(holdsForAll, WAIT_MS)) return;
    const ranges = (await this.ranges()).map(({ rangeId, owner, replicas }) =>
      JSON.stringify({ rangeId, owner, replicas }),
    );
    const outputs = [...this.#running].map(
      ([id, node]) => `node ${id}:\n${node.output().slice(-2_000)}`,
    );
    throw new Error([`timed out waiting until ${what}`, ...ranges, ...outputs].join("\n"));
  }
}

function isCopied({ owner, replicas }: Descriptor): boolean {
  return owner !== undefined && replicas.filter(({ inSync }) => inSync).length === NODE_IDS.length;
}
