/** A group of storage nodes of any build, each in a process of its own. */

import path from "node:path";
import { there } from "../there.ts";
import { type Build, TODAY } from "./builds.ts";
import type { Running, StartOptions } from "./child.ts";
import { freeAddress } from "./ports.ts";
import { Verbs } from "./verbs.ts";

export interface NodePlace {
  readonly id: string;
  readonly build: Build;
  readonly endpoints: readonly string[];
  readonly address: string;
  readonly dataDir: string;
}

/** Starts a node, and resolves when it can be granted ranges. */
export type NodeProgram = (place: NodePlace) => Promise<Running>;

/** `cadastre demo node`, with further flags. */
export function demoNode(flags: readonly string[] = [], options?: StartOptions): NodeProgram {
  return ({ address, build, dataDir, endpoints, id }) => {
    const verbs = new Verbs(build.binary, endpoints, options);
    return verbs.startNode(`demo node ${id} --listen ${address}`, dataDir, ...flags);
  };
}

/** Starts a `cadastre demo store`, and returns the program of nodes that keep their data there. */
export async function demoNodeWithStore(verbs: Verbs, folder: string): Promise<NodeProgram> {
  const [address, dataDir] = [await freeAddress(), path.join(folder, "store")];
  await verbs.spawn(`demo store --listen ${address} --data-dir`, dataDir).says("ready");
  return demoNode(["--store", address]);
}

export class NodeGroup {
  readonly #endpoints: readonly string[];
  readonly #folder: string;
  readonly #program: NodeProgram;
  readonly #nodes = new Map<string, Running>();

  /** Each node keeps its data in a subfolder that is named like the node. */
  constructor(endpoints: readonly string[], folder: string, program: NodeProgram = demoNode()) {
    this.#endpoints = endpoints;
    this.#folder = folder;
    this.#program = program;
  }

  /** A node that starts again has its old data, and a new address. */
  async start(id: string, build: Build = TODAY): Promise<Running> {
    const [endpoints, dataDir] = [this.#endpoints, path.join(this.#folder, id)];
    const node = await this.#program({
      id,
      build,
      endpoints,
      dataDir,
      address: await freeAddress(),
    });
    this.#nodes.set(id, node);
    return node;
  }

  /** The node's latest process. */
  get(id: string): Running {
    return there(this.#nodes.get(id));
  }

  /** Returns the exit code. */
  async stop(id: string, signal: "SIGTERM" | "SIGKILL"): Promise<number | null> {
    return (await this.get(id).stop(signal)).code;
  }

  /** The ids of the nodes that run, sorted. */
  running(): string[] {
    const ids = [...this.#nodes.keys()].filter((id) => this.get(id).isRunning());
    return ids.toSorted((a, b) => a.localeCompare(b));
  }

  /** The ids of the nodes that a signal has ended, and that have not been started again. */
  ended(): string[] {
    return [...this.#nodes.keys()].filter((id) => this.get(id).child.signalCode !== null);
  }

  /** The end of each node's output, for failures. */
  outputs(): string[] {
    return [...this.#nodes].map(([id, node]) => `node ${id}:\n${node.output().slice(-2_000)}`);
  }
}
