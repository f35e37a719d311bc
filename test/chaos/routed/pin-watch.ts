/** Tells the judges of pins.ts what happens in a run: who leads, what is hit, who calls whom. */

import type { RouteCache } from "../../../src/library/client/index.ts";
import type { NodeStub, NodeStubs } from "../../../src/cli/demo/client.ts";
import { comesTrue, delay } from "../../kit/processes/waiting.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import type { NodeFaults } from "./node-faults.ts";
import { LEASE_MS } from "./operator.ts";
import { type Hit, Pins, Steadiness } from "./pins.ts";
import type { Tier } from "./tier.ts";

const SHARD = 1;
const LOOK_MS = 50;
const ASK_MS = 200;
/** For a start, or for connections to be made anew. */
const RECOVERY_MS = 5_000;

interface Status {
  readonly groups: readonly { group: number; role: string; term: string }[];
}

interface Caller {
  readonly clientId: string;
  readonly routes: RouteCache;
  readonly stubs: NodeStubs;
  /** If it is behind routers. While none runs it has nobody to ask, and then it begins anew. */
  readonly tier: Pick<Tier, "isDown" | "outages"> | undefined;
}

interface Call extends Caller {
  readonly address: string;
  readonly nodeId: string;
  readonly key: Uint8Array;
}

export class PinWatch {
  readonly pins = new Pins(LEASE_MS);
  readonly #cluster: ChaosCluster;
  readonly #fleet: NodeFaults;
  readonly #steadiness: Steadiness;
  readonly #faults = new Map<Hit, string>();
  readonly #unanswered = new Set<Call>();
  #cpuMs = 0;

  constructor(cluster: ChaosCluster, fleet: NodeFaults) {
    this.#cluster = cluster;
    this.#fleet = fleet;
    this.#steadiness = new Steadiness(cluster.ids, performance.now());
  }

  get starvedMs(): number {
    return Math.round(this.#steadiness.starvedMs);
  }

  async run(signal: AbortSignal): Promise<void> {
    const repeat = async (everyMs: number, step: () => unknown): Promise<void> => {
      for (; !signal.aborted; await delay(everyMs)) await step();
    };
    const asking = this.#cluster.ids.map((id) => repeat(ASK_MS, () => this.#ask(id)));
    await Promise.all([...asking, repeat(LOOK_MS, () => this.#look())]);
  }

  /** Of a server or router. The answer is called once it is healed, and waits for those it hit. */
  noteFault(name: string, hit: Hit): () => Promise<void> {
    const { servers = [], ways = [] } = hit;
    const ids = [...new Set([...servers, ...ways.flatMap(({ from, to }) => [from, to])])];
    const isReady = async (id: number): Promise<boolean> =>
      (await this.#cluster.processes.get(id, "/readyz"))?.ok === true;
    this.#faults.set(hit, name);
    this.#steadiness.hits.add(hit);
    return async () => {
      this.#faults.delete(hit);
      await Promise.all(ids.map((id) => comesTrue(() => isReady(id), RECOVERY_MS)));
      this.#steadiness.hits.delete(hit);
    };
  }

  nodesFor(caller: Caller): Pick<NodeStubs, "at"> {
    return { at: (address) => this.#stub(caller, address) };
  }

  #stub(caller: Caller, address: string): NodeStub {
    const stub = caller.stubs.at(address);
    const watched = <T>(nodeId: string, key: Uint8Array, answer: Promise<T>): Promise<T> => {
      const call = { ...caller, address, nodeId, key };
      this.#note(call);
      this.#unanswered.add(call);
      return answer.finally(() => this.#unanswered.delete(call));
    };
    return {
      get: (claim, key, ms) => watched(claim.nodeId, key, stub.get(claim, key, ms)),
      put: (claim, write, ms) => watched(claim.nodeId, write.key, stub.put(claim, write, ms)),
    };
  }

  async #ask(serverId: number): Promise<void> {
    const status = await this.#cluster.processes.status<Status>(serverId);
    const shard = status?.groups.find(({ group }) => group === SHARD);
    if (shard === undefined) return;
    this.#advance();
    this.#steadiness.hear({
      serverId,
      term: Number(shard.term),
      isLeader: shard.role === "leader",
    });
  }

  /** A call to a frozen node lasts seconds, and outlives the wait for it when another is known. */
  #look(): void {
    this.#advance();
    this.#steadiness.tick();
    const { ids, processes } = this.#cluster;
    for (const id of ids) if (!processes.isRunning(id)) this.#steadiness.noteExit(id);
    for (const call of this.#unanswered) {
      if (call.routes.peek(call.key)?.address === call.address) this.#note(call);
    }
  }

  #advance(): void {
    const { system, user } = process.cpuUsage();
    const cpuMs = (system + user) / 1_000;
    this.#steadiness.look(performance.now(), cpuMs - this.#cpuMs);
    this.#cpuMs = cpuMs;
  }

  #note({ address, clientId, key, nodeId, tier }: Call): void {
    const diedAtMs = this.#fleet.deadSinceMs.get(address);
    if (diedAtMs === undefined || tier?.isDown === true) return;
    this.#advance();
    this.pins.note({
      clientId: tier === undefined ? clientId : `${clientId} after outage ${tier.outages}`,
      key: Buffer.from(key).toString(),
      nodeId,
      diedAtMs,
      time: this.#steadiness.time,
      beside: [...this.#faults.values()],
    });
  }
}
