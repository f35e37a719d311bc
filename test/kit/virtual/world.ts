// The public test cluster, with one server, on a clock that runs by itself: a test awaits the
// library as an application does. Placement is manual by default, so tests decide who owns what.
import { expect, onTestFinished } from "vitest";
import { spanContains } from "../../../src/common/base/span.ts";
import type {
  Cadastre,
  Claim,
  JoinOptions,
  KeyspaceOptions,
  StorageNode,
} from "../../../src/index.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { createTestCluster, VirtualClock } from "../../../src/testing/index.ts";
import type { Descriptor, Move, StartMoveRequest } from "../../../src/common/wire/api.ts";
import { there } from "../there.ts";
import { keepRunning, pass } from "./time.ts";

export const LEASE_MS = 3_000;

export type Key = string | Uint8Array;

export class World {
  readonly clock = new VirtualClock();
  readonly cluster = createTestCluster({ clock: this.clock });
  readonly cadastre: Cadastre = this.cluster.connect();
  /** The running nodes, as a subclass records them. */
  readonly nodes = new Map<string, StorageNode>();

  constructor() {
    const stop = keepRunning(this.clock, 10);
    onTestFinished(() => this.cluster.close().then(stop));
  }

  /** Keyspace "kv", and node "a" that owns all of it. */
  static async withNode(
    join: Partial<JoinOptions> = {},
    keyspace: KeyspaceOptions = { kind: "range" },
  ): Promise<{ world: World; node: StorageNode }> {
    const world = new World();
    await world.keyspace(keyspace);
    const node = await world.join("a", join);
    await world.grant(node);
    return { world, node };
  }

  async keyspace(options: KeyspaceOptions = { kind: "range" }): Promise<void> {
    await this.cadastre.ensureKeyspace("kv", {
      data: "none",
      leaseMs: LEASE_MS,
      placement: "manual",
      // Two replicas have no default.
      ...(options.replicas === 2 && { minInSync: 1 }),
      ...options,
    });
  }

  join(id: string, options: Partial<JoinOptions> = {}): Promise<StorageNode> {
    return this.cadastre.join({ id, address: `${id}:80`, keyspaces: ["kv"], ...options });
  }

  node(id: string): StorageNode {
    return there(this.nodes.get(id));
  }

  async ranges(): Promise<Descriptor[]> {
    const { ranges } = await this.cadastre.client.directory.listRanges({ keyspace: "kv" });
    return ranges.map(({ descriptor }) => descriptor);
  }

  /** Asks for a hand-over of every range, or with `nowWhy` takes them at once. */
  async ask(node: StorageNode, nowWhy?: string): Promise<void> {
    const { directory, ownership } = this.cadastre.client;
    await this.until(async () => {
      const { nodes } = await directory.listNodes({});
      return nodes.some(({ nodeId, sessionOpen }) => nodeId === node.id && sessionOpen);
    });
    for (const range of await this.ranges()) {
      const item = { ...expectedOf(range), nodeId: node.id, incarnation: undefined };
      const way = nowWhy === undefined ? { handOver: true } : { nowWhy };
      await ownership.grant({ group: range.group, items: [item], onlyUnowned: false, ...way });
    }
  }

  /** As `ask`, and waits until the node serves them. */
  async grant(node: StorageNode, nowWhy?: string): Promise<void> {
    await this.ask(node, nowWhy);
    const { length } = await this.ranges();
    await this.until(() => node.ranges().length === length);
  }

  async rangeOf(key: Key = ""): Promise<Descriptor> {
    return there((await this.ranges()).find(({ span }) => spanContains(span, Buffer.from(key))));
  }

  async inSync(count: number): Promise<void> {
    await this.until(async () =>
      (await this.ranges()).every(({ replicas }) => {
        const copies = replicas.filter(({ inSync, nodeId }) => inSync && this.nodes.has(nodeId));
        return copies.length === count && replicas.length === count;
      }),
    );
  }

  async startMove(
    toNodeId: string,
    { key = "", ...options }: Partial<Omit<StartMoveRequest, "requestId">> & { key?: Key } = {},
  ): Promise<Move> {
    const range = expectedOf(await this.rangeOf(key));
    return (await this.cadastre.client.moves.startMove({ ...range, toNodeId, ...options })).move;
  }

  async now({ moveId }: Move): Promise<Move> {
    return (await this.cadastre.client.moves.getMove({ moveId })).move;
  }

  async reached(move: Move, ...steps: string[]): Promise<Move> {
    const ends = [...steps, "done", "aborted"];
    await this.until(async () => ends.includes((await this.now(move)).step));
    const reached = await this.now(move);
    expect(steps, reached.reason).toContain(reached.step);
    return reached;
  }

  /** Asks for the split, which the owner may refuse. */
  async askSplit(key: Key, atOnce = false): Promise<void> {
    const range = await this.rangeOf(key);
    const request = { group: range.group, range: expectedOf(range), splitKey: Buffer.from(key) };
    await this.cadastre.client.ownership.splitRange({ ...request, atOnce });
  }

  async split(key: Key, atOnce = false): Promise<void> {
    const { length } = await this.ranges();
    await this.askSplit(key, atOnce);
    await this.until(async () => (await this.ranges()).length > length);
  }

  /** Asks for the merge of the first two ranges. */
  async merge(atOnce = false): Promise<void> {
    const [left, right] = await this.ranges();
    const sides = { left: expectedOf(there(left)), right: expectedOf(there(right)) };
    await this.cadastre.client.ownership.mergeRanges({
      group: there(left).group,
      ...sides,
      atOnce,
    });
  }

  /** A claim by the present epoch of the first range. */
  async claim(fields: Partial<Claim> = {}): Promise<Claim> {
    const [range] = await this.ranges();
    return { keyspace: "kv", key: "apple", epoch: range?.epoch ?? 0, operationId: "op", ...fields };
  }

  pass(ms: number): Promise<void> {
    return pass(this.clock, ms);
  }

  async until(condition: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.clock.nowMs() + 60_000;
    while (!(await condition())) {
      if (this.clock.nowMs() > endMs) throw new Error("not so after a virtual minute");
      await this.pass(10);
    }
  }
}
