/** An idle fleet of library nodes with default settings, on servers that have a CPU limit. */

import type { ServerId } from "../../../../src/common/base/brands.ts";
import type { Problem } from "../../../../src/common/wire/api.ts";
import type { SeatEvent } from "../../../../src/library/fence/seat-events.ts";
import { ProcessClock } from "../../../kit/virtual/process-clock.ts";
import { cadastreOf, clientOf, VirtualClients } from "../../../kit/virtual/clients.ts";
import { there } from "../../../kit/there.ts";
import { must } from "../../properties/must.ts";
import { LEASE_MS } from "../shape.ts";
import { Servers } from "./servers.ts";
import { type Caller, type Fleet, Wires } from "./wires.ts";

const RANGES_PER_NODE = 10;
const KEYSPACE = "kv";
const SET_UP_WITHIN_MS = 60_000;
/** Leaders are spread by then, and nodes have made the connections that they keep. */
const WARM_UP_MS = 25_000;
const LOOK_MS = 100;
const MEASURE_MS = 10_000;

export interface Setting extends Fleet {
  /** Of the CPU limit. A short one is like a slow core. */
  readonly periodMs: number;
}

export interface Node extends Caller {
  /** The ids of the ranges that it serves. */
  readonly served: Set<string>;
}

export class Site {
  readonly servers: Servers;
  readonly wires: Wires;
  readonly nodes: Node[] = [];
  /** The leases that have lapsed at their nodes. */
  readonly lapses: { readonly atMs: number; readonly nodeId: string }[] = [];
  /** The ranges that a node began to serve after another had. */
  readonly moves: { readonly atMs: number; readonly fromId: string }[] = [];
  /** The servers that a trigger has killed, frozen or stopped. */
  readonly harmedIds = new Set<ServerId>();
  /** The share of a core that each server may use. */
  share = 1;
  /** What one idle node sends in a second. */
  idleRate = 0;
  readonly #seed: number;
  /** By range id. */
  readonly #lastOwnerIds = new Map<string, string>();

  constructor(seed: number, setting: Setting) {
    this.#seed = seed;
    this.servers = new Servers(seed, setting.periodMs);
    this.wires = new Wires(this.servers, setting);
  }

  get nowMs(): number {
    return this.servers.cluster.clock.nowMs();
  }

  get rangeCount(): number {
    return RANGES_PER_NODE * this.wires.nodeCount;
  }

  get servedCount(): number {
    return this.nodes.reduce((sum, one) => sum + (one.clock.isKilled ? 0 : one.served.size), 0);
  }

  async pass(ms: number, isEnough: () => boolean = () => false): Promise<boolean> {
    const endMs = this.nowMs + ms;
    while (this.nowMs < endMs && !isEnough())
      await this.servers.cluster.clock.advance(Math.min(LOOK_MS, endMs - this.nowMs));
    return isEnough();
  }

  /** Starts the fleet, measures its idle leader, and sets a limit of which that uses `load`. */
  async start(load: number): Promise<void> {
    const { cluster } = this.servers;
    const operator = cadastreOf(new VirtualClients(cluster).client("operator"), cluster.clock);
    const terms = { partitions: this.rangeCount, data: "none", placement: "manual" } as const;
    await cluster.result(operator.ensureKeyspace(KEYSPACE, { ...terms, leaseMs: LEASE_MS }));
    const joins: Promise<void>[] = [];
    for (let at = 0; at < this.wires.nodeCount; at++) {
      joins.push(this.#join(at));
      await this.pass(LEASE_MS / 3 / this.wires.nodeCount);
    }
    await cluster.result(Promise.all(joins));
    const { keyspaces } = operator.client;
    await cluster.result(keyspaces.updateKeyspace({ keyspace: KEYSPACE, placement: "auto" }));
    await cluster.result(operator.close());
    const isServed = await this.pass(SET_UP_WITHIN_MS, () => this.servedCount === this.rangeCount);
    must(isServed, 24, "a calm fleet does not serve every range");
    await this.pass(WARM_UP_MS);
    const cpu = this.servers.cpu(there(this.servers.leader));
    const [usedMs, sentCount] = [cpu.usedMs, this.wires.sent.length];
    await this.pass(MEASURE_MS);
    this.idleRate =
      (this.wires.sent.length - sentCount) / this.wires.nodeCount / (MEASURE_MS / 1_000);
    this.share = (cpu.usedMs - usedMs) / MEASURE_MS / load;
    this.servers.limit(this.share);
    this.moves.length = 0;
  }

  /** As the shard's leader sees them. */
  async problems(): Promise<readonly Problem[]> {
    const { cluster, leader } = this.servers;
    const verdict = cluster.at(leader).directory.getVerdict({}, { timeoutMs: LEASE_MS });
    return (await cluster.answer(verdict)).problems;
  }

  async #join(at: number): Promise<void> {
    const { clock: world, ids } = this.servers.cluster;
    const [id, clock] = [`n${at}`, new ProcessClock(world)];
    const node = { id, clock, outMs: 0.2, backMs: 0.2, served: new Set<string>() };
    const endpoints = ids.map((server) => `server-${server}:1`);
    const channels = (address: string) => this.wires.channel(node, address);
    const client = clientOf(clock, endpoints, channels, {
      seed: this.#seed * this.wires.nodeCount + at,
    });
    const joined = await cadastreOf(client, clock).join({
      keyspaces: "all",
      id,
      address: `${id}:1`,
      dataDir: id,
    });
    joined.on("warning", () => {});
    this.nodes.push(node);
    void (async () => {
      for await (const event of joined.seat.events()) this.#note(node, event);
    })();
  }

  #note({ id, served }: Node, event: SeatEvent): void {
    const atMs = this.nowMs;
    if (event.kind === "expired") this.lapses.push({ atMs, nodeId: id });
    if (event.kind === "expired" || event.kind === "ended") served.delete(event.rangeId);
    if (event.kind !== "held") return;
    served.add(event.rangeId);
    const fromId = this.#lastOwnerIds.get(event.rangeId) ?? id;
    if (fromId !== id) this.moves.push({ atMs, fromId });
    this.#lastOwnerIds.set(event.rangeId, id);
  }
}
