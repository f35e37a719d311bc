/** Reference storage nodes in processes of their own, and what can befall them, one thing each. */

import type { Prng } from "../../../src/common/base/prng.ts";
import { NodeProcess } from "../../integration/demo/node-process.ts";
import type { Injected, OwnersField } from "../faults/disturbance.ts";
import type { Passage } from "../faults/tcp-proxy.ts";

export const KEYSPACE = "routed";

const NODE_IDS = ["n1", "n2", "n3", "n4"];

type Place = Omit<Parameters<typeof NodeProcess.start>[0], "nodeId">;

export class NodeFaults implements OwnersField {
  /** By address: since when the process there is killed or frozen. */
  readonly deadSinceMs = new Map<string, number>();
  readonly #place: Place;
  readonly #nodes = new Map<string, Promise<NodeProcess>>();
  readonly #well = new Set<NodeProcess>();
  #isClosed = false;

  constructor(place: Place) {
    this.#place = place;
  }

  /** Those that an operator would give ranges to. */
  get wellNodeIds(): readonly string[] {
    return [...this.#well].map(({ nodeId }) => nodeId);
  }

  async start(): Promise<void> {
    await Promise.all(NODE_IDS.map((nodeId) => this.#start(nodeId)));
  }

  /** It comes back at another address. */
  async kill(prng: Prng): Promise<Injected | undefined> {
    const node = this.#draw(prng);
    if (node === undefined) return undefined;
    this.deadSinceMs.set(node.address, performance.now());
    await node.kill();
    return { what: node.nodeId, heal: () => this.#start(node.nodeId) };
  }

  freeze(prng: Prng): Injected | undefined {
    return this.#trouble(prng, (node) => {
      node.freeze();
      this.deadSinceMs.set(node.address, performance.now());
      return () => {
        this.deadSinceMs.delete(node.address);
        node.thaw();
      };
    });
  }

  impose(prng: Prng, passage: Passage): Injected | undefined {
    return this.#trouble(prng, (node) => node.ways.impose(passage));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([...this.#nodes.values()].map(async (node) => (await node).kill()));
  }

  #trouble(prng: Prng, begin: (node: NodeProcess) => () => void): Injected | undefined {
    const node = this.#draw(prng);
    if (node === undefined) return undefined;
    const undo = begin(node);
    const heal = (): void => {
      undo();
      this.#well.add(node);
    };
    return { what: node.nodeId, heal };
  }

  /** Never the last one. */
  #draw(prng: Prng): NodeProcess | undefined {
    if (this.#well.size < 2) return undefined;
    const node = prng.pick([...this.#well]);
    this.#well.delete(node);
    return node;
  }

  async #start(nodeId: string): Promise<void> {
    if (this.#isClosed) return;
    const starting = NodeProcess.start({ ...this.#place, nodeId, keyspace: KEYSPACE });
    this.#nodes.set(nodeId, starting);
    const node = await starting;
    this.deadSinceMs.delete(node.address);
    this.#well.add(node);
  }
}
