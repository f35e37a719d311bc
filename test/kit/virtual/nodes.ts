// Real storage nodes on a virtual cluster, which places their ranges. The test moves the clock.
import type { Cadastre } from "../../../src/library/connect/cadastre.ts";
import type { KeyspaceOptions } from "../../../src/library/connect/keyspace-terms.ts";
import type { JoinOptions } from "../../../src/library/node/join-options.ts";
import type { StorageNode } from "../../../src/library/join/storage-node.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import { MemoryNodeData } from "../../../src/testing/memory/memory-node-data.ts";
import type { RangeRecord } from "../../../src/common/wire/api.ts";
import type { CliRun } from "../../cli/run-cli.ts";
import { there } from "../there.ts";
import { listRequest } from "./calls.ts";
import { startCommand, type Terminal } from "./cli.ts";
import { cadastreOf, VirtualClients } from "./clients.ts";
import { VirtualCluster, type VirtualClusterOptions } from "./cluster.ts";

export const LEASE_MS = 3_000;

export const byCode = (a: string, b: string): number => Number(a > b) - Number(a < b);

export class VirtualNodes {
  readonly cluster: VirtualCluster;
  readonly cadastre: Cadastre;
  readonly client: Client;
  /** Has made `client`. Its `tamper` applies to command lines too. */
  readonly clients: VirtualClients;
  readonly nodes = new Map<string, StorageNode>();
  /** "a+" for each range that node a acquired, "a-" for each that it lost. */
  readonly events: string[] = [];

  readonly #directories: MemoryNodeData;
  #commandCount = 0;

  /** With `earlier`: its cluster and its nodes' disks, and a client that has seen nothing yet. */
  constructor(options: VirtualClusterOptions | VirtualCluster = {}, earlier?: VirtualNodes) {
    this.cluster =
      earlier?.cluster ??
      (options instanceof VirtualCluster ? options : new VirtualCluster(options));
    const { clock } = this.cluster;
    const directories = (this.#directories = earlier ? earlier.#directories : new MemoryNodeData());
    this.clients = new VirtualClients(this.cluster);
    this.client = this.clients.client(earlier ? "again" : "test");
    this.cadastre = cadastreOf(this.client, clock, {
      openNodeData: (dir) => directories.open(dir),
    });
  }

  /** Keyspace "kv" with twelve ranges, spread evenly over these nodes. */
  static async with(
    nodeIds: readonly string[],
    keyspace: KeyspaceOptions = {},
    options: VirtualClusterOptions | VirtualCluster = {},
  ): Promise<VirtualNodes> {
    const placed = new VirtualNodes(options);
    for (const id of nodeIds) await placed.join(id);
    await placed.create(keyspace);
    if (nodeIds.length > 0)
      await placed.until(Object.fromEntries(nodeIds.map((id) => [id, 12 / nodeIds.length])));
    placed.events.length = 0;
    return placed;
  }

  run<T>(call: Promise<T>): Promise<T> {
    return this.cluster.result(call);
  }

  async error(call: Promise<unknown>): Promise<CoordinationError> {
    const outcome = await this.run(call.catch((error: unknown) => error));
    if (outcome instanceof CoordinationError) return outcome;
    throw new Error(`the call was not rejected: ${JSON.stringify(outcome)}`);
  }

  /** Runs a command line, which is split at spaces. */
  async cli(line: string, terminal: Partial<Terminal> = {}): Promise<CliRun> {
    const clients = new VirtualClients(this.cluster);
    clients.tamper = this.clients.tamper;
    const running = startCommand(line.split(" "), {
      clock: this.cluster.clock,
      connect: () => ({
        client: clients.client(`cli-${++this.#commandCount}`),
        endpoints: this.cluster.ids.map((id) => `server-${id}:1`),
        channels: (address) => clients.channel(address),
      }),
      ...terminal,
    });
    await running.loaded;
    return this.run(running);
  }

  async create(options: KeyspaceOptions = {}, name = "kv"): Promise<void> {
    const settings = { partitions: 12, data: "none", leaseMs: LEASE_MS, ...options } as const;
    // Two replicas have no default.
    const minimum = options.replicas === 2 && { minInSync: 1 };
    await this.run(this.cadastre.ensureKeyspace(name, { ...minimum, ...settings }));
  }

  async join(id: string, more: Partial<JoinOptions> = {}): Promise<StorageNode> {
    const node = await this.run(
      this.cadastre.join({ keyspaces: "all", id, address: `${id}:1`, dataDir: id, ...more }),
    );
    node.on("acquired", () => void this.events.push(`${id}+`));
    node.on("lost", () => void this.events.push(`${id}-`));
    this.nodes.set(id, node);
    return node;
  }

  async kill(id: string): Promise<void> {
    await this.run(there(this.nodes.get(id)).abandon());
    this.nodes.delete(id);
  }

  /** What the nodes themselves serve. Those with nothing are left out. */
  counts(): Record<string, number> {
    const counts = [...this.nodes].map(([id, node]) => [id, node.ranges().length] as const);
    return Object.fromEntries(
      counts.filter(([, count]) => count > 0).toSorted(([a], [b]) => byCode(a, b)),
    );
  }

  async until(wanted: Record<string, number>, withinMs = 20_000): Promise<void> {
    const text = (): string => JSON.stringify(this.counts());
    await this.cluster
      .until(() => text() === JSON.stringify(wanted), withinMs)
      .catch(() => {
        throw new Error(`after ${withinMs} ms the nodes serve ${text()}`);
      });
  }

  pass(ms: number): Promise<unknown> {
    return this.cluster.clock.advance(ms);
  }

  async ranges(): Promise<readonly RangeRecord[]> {
    const all: RangeRecord[] = [];
    let pageToken = "";
    do {
      const request = listRequest({ keyspace: "kv", pageToken });
      const page = await this.run(this.client.directory.listRanges(request));
      all.push(...page.ranges);
      pageToken = page.nextPageToken;
    } while (pageToken !== "");
    return all;
  }

  /** The explanations of all ranges, without repeats. */
  async reasons(): Promise<string[]> {
    const reasons = new Set<string>();
    for (const { descriptor } of await this.ranges()) {
      const { rangeId } = descriptor;
      reasons.add((await this.run(this.client.ownership.explainRange({ rangeId }))).reason);
    }
    return [...reasons].toSorted(byCode);
  }
}
