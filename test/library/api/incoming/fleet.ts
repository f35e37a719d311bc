// Nodes on a virtual cluster, which record every early load and what `acquired` got of it.
import { expect } from "vitest";
import type { IncomingRange, JoinOptions, KeyspaceOptions } from "../../../../src/index.ts";
import type { OwnedRange, StorageNode } from "../../../../src/index.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { there } from "../../../kit/there.ts";

export const LONG = { timeout: 120_000 };

export interface Load {
  readonly nodeId: string;
  readonly range: IncomingRange;
  readonly atMs: number;
}

export type Loader = (range: IncomingRange) => unknown;

/** A node waits for what its listeners return, although the type of `on` does not say so. */
export function listen<Range = OwnedRange>(
  node: { on(event: never, listener: never): unknown },
  event: "incoming" | "acquired" | "releasing" | "lost",
  listener: (range: Range) => unknown,
): void {
  node.on(event as never, listener as never);
}

export const never = (): Promise<never> => new Promise(() => {});

export class Fleet extends VirtualNodes {
  readonly loads: Load[] = [];
  readonly acquired: { nodeId: string; range: OwnedRange; prepared: unknown; atMs: number }[] = [];
  readonly warnings: string[] = [];

  /** Node a owns all ranges, and b runs `load` in `incoming`. Nothing moves before a drain. */
  static async pair(
    load: Loader | number | undefined,
    keyspace: KeyspaceOptions = { partitions: 1 },
    own: Partial<JoinOptions> = {},
    serverCount = 1,
  ): Promise<Fleet> {
    const fleet = new Fleet({ count: serverCount });
    await fleet.add("a", undefined, own);
    await fleet.create({ data: "shared", ...keyspace });
    await fleet.advise(true);
    await fleet.until({ a: (await fleet.ranges()).length });
    await fleet.add("b", load);
    await fleet.pass(5_000);
    fleet.acquired.length = 0;
    return fleet;
  }

  get nowMs(): number {
    return this.cluster.clock.nowMs();
  }

  node(id: string): StorageNode {
    return there(this.nodes.get(id));
  }

  async advise(adviseOnly: boolean): Promise<void> {
    await this.run(this.client.keyspaces.updateBalancing({ keyspace: "kv", adviseOnly }));
  }

  /** A number is the time of a load, whose result is then its own record in `loads`. */
  async add(nodeId: string, load?: Loader | number, options: Partial<JoinOptions> = {}) {
    const node = await this.join(nodeId, options);
    node.on("warning", ({ message }) => void this.warnings.push(message));
    node.on("acquired", (range) => {
      this.acquired.push({ nodeId, range, prepared: range.prepared, atMs: this.nowMs });
    });
    if (load === undefined) return;
    listen<IncomingRange>(node, "incoming", (range) => {
      const record = { nodeId, range, atMs: this.nowMs };
      this.loads.push(record);
      return typeof load === "number" ? this.after(load).then(() => record) : load(range);
    });
  }

  after(ms: number): Promise<void> {
    return new Promise((resolve) => void this.cluster.clock.after(ms, resolve));
  }

  /** Drains node a, and returns the first load. */
  async drain(): Promise<Load> {
    await this.run(this.client.ownership.drainNode({ nodeId: "a" }));
    await this.cluster.until(() => this.loads.length > 0);
    return there(this.loads[0]);
  }

  async undrain(nodeId: string): Promise<void> {
    expect((await this.cli(`node undrain ${nodeId}`)).stderr).toBe("");
  }

  /** Returns how long the stop of node a took. */
  async stop(): Promise<number> {
    const startMs = this.nowMs;
    let endMs = -1;
    void this.node("a")
      .leave()
      .then(() => (endMs = this.nowMs));
    await this.cluster.until(() => endMs >= 0, 120_000);
    return endMs - startMs;
  }

  results(): unknown[] {
    return this.acquired.map(({ prepared }) => prepared);
  }

  /** Why each load's signal has aborted. */
  aborts(): (string | undefined)[] {
    return this.loads.map(({ range }) => (range.signal.reason as Error | undefined)?.message);
  }
}
