// A test cluster on virtual time that runs by itself, and by default with manual placement, so that
// tests decide who owns what.
import { onTestFinished } from "vitest";
import type {
  Cadastre,
  Claim,
  JoinOptions,
  KeyspaceOptions,
  StorageNode,
} from "../../src/index.ts";
import { expectedOf } from "../../src/client/expected-range.ts";
import { createTestCluster, VirtualClock } from "../../src/testing/index.ts";
import type { Descriptor } from "../../src/wire/api.ts";

export const LEASE_MS = 3_000;

export class World {
  readonly clock = new VirtualClock();
  readonly cluster = createTestCluster({ clock: this.clock });
  readonly cadastre: Cadastre = this.cluster.connect();
  #isRunning = true;

  constructor() {
    const running = this.#run();
    onTestFinished(async () => {
      await this.cluster.close();
      this.#isRunning = false;
      await running;
    });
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
      ...options,
    });
  }

  join(id: string, options: Partial<JoinOptions> = {}): Promise<StorageNode> {
    return this.cadastre.join({ id, address: `${id}:80`, keyspaces: ["kv"], ...options });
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

  /** A claim by the present epoch of the first range. */
  async claim(fields: Partial<Claim> = {}): Promise<Claim> {
    const [range] = await this.ranges();
    return { keyspace: "kv", key: "apple", epoch: range?.epoch ?? 0, operationId: "op", ...fields };
  }

  pass(ms: number): Promise<void> {
    return new Promise((resolve) => void this.clock.after(ms, resolve));
  }

  async until(condition: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.clock.nowMs() + 60_000;
    while (!(await condition())) {
      if (this.clock.nowMs() > endMs) throw new Error("not so after a virtual minute");
      await this.pass(10);
    }
  }

  async #run(): Promise<void> {
    while (this.#isRunning) await this.clock.advance(10);
  }
}

/** A promise that the test resolves. */
export function latch(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}
