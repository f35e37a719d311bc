/**
 * The world of the data simulation: whole servers and storage nodes with movers, in virtual time.
 * Every process has a clock of its own, and all that reaches it (timers, answers, frames, the disk)
 * passes that clock's gate. So a process can be killed or frozen between any two of its steps.
 */

import type { Cadastre } from "../../../src/library/connect/cadastre.ts";
import type { KeyspaceOptions } from "../../../src/library/connect/keyspace-terms.ts";
import type { JoinOptions } from "../../../src/library/node/join-options.ts";
import type { StorageNode } from "../../../src/library/join/storage-node.ts";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { failed } from "../../../src/common/base/result.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import { localRefusal } from "../../../src/library/client/errors.ts";
import type { MoverLimits } from "../../../src/library/replication/limits.ts";
import type { OpenTransfer } from "../../../src/library/replication/ports.ts";
import { MemoryHttp } from "../../../src/testing/memory/memory-http.ts";
import { MemoryTransfers } from "../../../src/testing/replication/memory-transfers.ts";
import { ProcessClock } from "../../kit/virtual/process-clock.ts";
import type { KeyspaceRecord } from "../../../src/common/wire/api.ts";
import {
  type AnyStream,
  type CallContext,
  methodOf,
} from "../../../src/common/wire/api-services.ts";
import { byMethod } from "../../../src/common/wire/methods.ts";
import { clientOf, cadastreOf, VirtualClients } from "../../kit/virtual/clients.ts";
import { VirtualCluster, type VirtualClusterOptions } from "../../kit/virtual/cluster.ts";
import { pass } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";
import { Disk, type DiskOptions } from "./disk.ts";
import { Events, show, type TraceOptions } from "./events.ts";
import { KEYSPACE, LEASE_MS } from "./layout.ts";
import { Links, SERVERS } from "./links.ts";
import { MapChecks } from "./checks/map-checks.ts";
import { Pacer } from "./pacer.ts";

const RESTART_MS = 500;
/** No fault excuses a warning with one of these names. */
const BUGS = ["InvariantError", "TypeError", "RangeError", "ReferenceError"];

export interface WorldOptions extends VirtualClusterOptions, DiskOptions, TraceOptions {
  /** These two hold for every keyspace with local data. Default: 1. */
  readonly replicas?: number;
  readonly minInSync?: number;
  readonly copyTimeoutMs?: number;
  /** How long a client waits for one attempt. */
  readonly noAnswerMs?: number;
  readonly limits?: MoverLimits;
  /** How long the run waits for any one thing. Default: two minutes. */
  readonly patienceMs?: number;
  /** Draws the rate of the clock of a server's or a node's process. Default: 1. */
  readonly rateOf?: () => number;
  /** How far a node's wall clock is ahead of true time. Default: 0. */
  readonly wallAheadMsOf?: (id: string) => number;
}

export interface Profile {
  readonly options: WorldOptions;
  readonly run: (world: DataWorld) => Promise<void>;
}

export interface NodeProcess {
  readonly id: string;
  readonly clock: ProcessClock;
  readonly disk: Disk;
  /** undefined: it has not joined yet. */
  node: StorageNode | undefined;
  /** Its port, which closes with the process. */
  readonly resources: { close(): Promise<void> }[];
}

type Program = (
  cadastre: Cadastre,
  options: JoinOptions,
  process: NodeProcess,
) => Promise<StorageNode>;

export class DataWorld {
  readonly options: WorldOptions;
  readonly cluster: VirtualCluster;
  readonly prng: Prng;
  /** Of the operator and the writers, who never fail. */
  readonly cadastre: Cadastre;
  readonly processes = new Map<string, NodeProcess>();
  readonly disks = new Map<string, Disk>();
  /** The nodes that have lost their disk for good, and that the operator removes. */
  readonly lostIds = new Set<string>();
  /** The one node whose disk may lack what it has confirmed. */
  damagedId: string | undefined;
  /** What each process runs when it starts. */
  program: Program = (cadastre, options) => cadastre.join({ keyspaces: "all", ...options });
  /** The data directories of workers, which run beside the node of their process. */
  readonly workerDisks = new Map<string, Disk>();
  /** Of all nodes, each after the node's id. */
  readonly warnings: string[] = [];
  readonly events: Events;
  /** Carries the requests of `routes.request`. The cuts of `links` do not apply to it. */
  readonly http: MemoryHttp = new MemoryHttp();
  readonly links: Links = new Links(this);
  readonly map: MapChecks = new MapChecks(this);
  readonly pacer: Pacer;
  readonly #serverClocks = new Map<ServerId, ProcessClock>();
  readonly #clients: VirtualClients;
  readonly #transfers: MemoryTransfers;
  readonly #turns = new Map<string, Promise<void>>();
  #processCount = 0;

  constructor(seed: number, options: WorldOptions = {}) {
    this.options = options;
    this.events = new Events(() => this.nowMs, options);
    this.prng = Prng.fromSeed(seed);
    this.cluster = new VirtualCluster({
      ...options,
      seed,
      peerDelayMs: 1,
      clockOf: (id, clock) => {
        this.#serverClocks.set(id, new ProcessClock(clock, { rate: options.rateOf?.() ?? 1 }));
        return this.clockOf(id);
      },
    });
    this.#clients = new VirtualClients(this.cluster);
    this.#transfers = new MemoryTransfers(this.cluster.clock);
    this.#transfers.intercept = (delivery) => this.links.carry(delivery);
    this.pacer = new Pacer(this.cluster.clock, () => this.map.check(), options.patienceMs);
    this.cadastre = this.#connect("operator", new ProcessClock(this.cluster.clock), []);
  }

  get nowMs(): number {
    return this.cluster.clock.nowMs();
  }

  get nodeIds(): string[] {
    return [...this.disks.keys()].filter((id) => !this.lostIds.has(id));
  }

  wallMsOf(id: string): number {
    return this.nowMs + (this.options.wallAheadMsOf?.(id) ?? 0);
  }

  clockOf(id: ServerId): ProcessClock {
    return there(this.#serverClocks.get(id));
  }

  diskOf(id: string): Disk {
    return there(this.disks.get(id));
  }

  /** The nodes that are listed for a key, with the owner first, or all nodes if none is. */
  holdersOf(key: string): string[] {
    const { owner, replicas = [] } = this.map.rangeOf(KEYSPACE, key) ?? {};
    const listed = new Set([owner, ...replicas].flatMap((one) => one?.nodeId ?? []));
    const holders = [...listed].filter((id) => !this.lostIds.has(id));
    return holders.length > 0 ? holders : this.nodeIds;
  }

  between(min: number, max: number): number {
    return this.prng.nextInteger(min, max);
  }

  /** For actors. Only the run itself moves the time. */
  pass(ms: number): Promise<void> {
    return pass(this.cluster.clock, ms);
  }

  createKeyspace(name: string, options: KeyspaceOptions): Promise<KeyspaceRecord> {
    const { minInSync = 1, replicas = 1 } = this.options;
    const copies = replicas > 1 && { replicas, minInSync };
    return this.cadastre.ensureKeyspace(name, { leaseMs: LEASE_MS, ...copies, ...options });
  }

  /** Starts a node on its disk, and again whenever it fails to join or stops with an error. */
  async start(id: string): Promise<void> {
    const disk = this.disks.get(id) ?? new Disk(id, this, this.options);
    this.disks.set(id, disk);
    const clock = new ProcessClock(this.cluster.clock, { rate: this.options.rateOf?.() ?? 1 });
    const process: NodeProcess = { id, clock, disk, node: undefined, resources: [] };
    this.processes.set(id, process);
    this.events.say(`node ${id} starts`);
    try {
      const options = {
        id,
        address: `${id}:80`,
        dataDir: id,
        reportLoad: false,
        mover: disk.moverOf(clock),
        copyTimeoutMs: this.options.copyTimeoutMs ?? 500,
      };
      const cadastre = this.#connect(id, clock, process.resources);
      process.node = await this.program(cadastre, options, process);
    } catch (error) {
      return this.#restart(process, error as Error);
    }
    process.node.on("warning", (error) => {
      this.warnings.push(`${id}: ${error.message}`);
      this.onError(`node ${id} warns`, error);
    });
    process.node.on("stopped", (error) => {
      if (error !== undefined) this.pacer.inBackground(this.#restart(process, error));
    });
    this.pacer.inBackground(this.#acceptStore(process));
  }

  /** The operator accepts a replaced store after a while. */
  async #acceptStore({ clock, disk, id }: NodeProcess): Promise<void> {
    while (disk.noted.storeIds?.accepted !== disk.noted.storeIds?.last) {
      await clock.passing(this.between(100, 8_000));
      await this.cadastre.client.moves.acceptStore({ nodeId: id }).catch(() => {});
    }
  }

  /** Runs a fault after the earlier ones that stop the same node, or that stop servers. */
  inTurn(id: string, fault: () => Promise<void>): Promise<void> {
    const earlier = this.#turns.get(id) ?? Promise.resolve();
    const turn = earlier.then(() => (this.lostIds.has(id) ? undefined : fault()));
    this.#turns.set(id, turn);
    return turn;
  }

  /** Returns how to undo it. */
  strikeNode(id: string, fault: "killed" | "frozen"): () => Promise<void> {
    const { clock, resources } = there(this.processes.get(id));
    this.events.say(`node ${id} is ${fault}`);
    if (fault === "frozen") {
      clock.pause();
      return async () => clock.resume();
    }
    clock.kill();
    this.processes.delete(id);
    for (const resource of resources) void resource.close();
    return () => this.start(id);
  }

  strikeServer(id: ServerId, fault: "killed" | "frozen"): () => Promise<void> {
    this.events.say(`server ${id} is ${fault}`);
    const clock = this.clockOf(id);
    if (fault === "killed") {
      this.cluster.crash(id);
      return async () => this.cluster.restart(id);
    }
    clock.pause();
    this.cluster.cutOff(id);
    return async () => {
      this.cluster.rejoin(id);
      clock.resume();
    };
  }

  /** The wait is on the process's clock, so a fault that kills the process cancels the restart. */
  async #restart(process: NodeProcess, error: Error): Promise<void> {
    this.onError(`node ${process.id} exits`, error);
    this.events.count(process.node === undefined ? "join rejected" : "node stopped itself");
    process.node = undefined;
    await process.clock.passing(RESTART_MS);
    await this.strikeNode(process.id, "killed")();
  }

  onError(what: string, error: Error): void {
    this.events.say(`${what}: ${error.message}`);
    if (BUGS.includes(error.name)) this.pacer.fail(error);
  }

  #connect(id: string, clock: ProcessClock, resources: NodeProcess["resources"]): Cadastre {
    const openTransfer: OpenTransfer = async (address, serve) => {
      const endpoint = await this.#transfers.open(address, (frame, caller) =>
        inside(clock, Promise.resolve()).then(() => serve(frame, caller)),
      );
      resources.push(endpoint);
      return { ...endpoint, send: (...sent) => inside(clock, endpoint.send(...sent)) };
    };
    const endpoints = this.cluster.ids.map((server) => `server-${server}:1`);
    const client = clientOf(clock, endpoints, (address) => this.#channel(id, address, clock), {
      seed: this.between(0, 2 ** 31),
      clientId: `process-${++this.#processCount}`,
    });
    return cadastreOf(client, clock, {
      openNodeData: async (name) => (this.workerDisks.get(name) ?? this.diskOf(id)).openDirectory(),
      openTransfer,
      agent: this.http.agent(),
      wall: { nowMs: () => this.wallMsOf(id), fromDate: (atMs) => atMs },
      moverLimits: this.options.limits,
    });
  }

  /** A frozen server takes a call when it resumes. A cut loses calls, and stalls streams. */
  #channel(id: string, address: string, clock: ProcessClock): ServerChannel {
    const channel = this.#clients.channel(address);
    const server = Number(/\d+/.exec(address)?.[0]) as ServerId;
    const reached = (): Promise<void> => inside(this.clockOf(server), Promise.resolve());
    const uncut = async <T>(frame: T): Promise<T> => {
      while (this.links.isCut(SERVERS, id)) await this.pass(100);
      return frame;
    };
    const services = byMethod<ServerChannel["services"]>((named) => {
      const method = methodOf(channel.services, named);
      if (named.row.kind === "unary") {
        const call = async (request: unknown, context: CallContext) => {
          const endMs = this.nowMs + context.timeoutMs;
          if (!this.links.isCut(id, SERVERS)) {
            const answer = await reached().then(() => method(request, context));
            this.events.detail(() => `call ${id} ${named.method} ${show(request)} ${show(answer)}`);
            if (!this.links.isCut(SERVERS, id)) return answer;
          }
          await this.pass(Math.max(0, endMs - this.nowMs));
          return failed(localRefusal("UNCERTAIN", "no answer"));
        };
        return (request: unknown, context: CallContext) => inside(clock, call(request, context));
      }
      const open: AnyStream = method;
      return ((request, context) => ({
        [Symbol.asyncIterator]: () => {
          const frames = open(request, context)[Symbol.asyncIterator]();
          return {
            next: () => inside(clock, frames.next().then(uncut)),
            return: async () => (await frames.return?.()) ?? { done: true, value: undefined },
          };
        },
      })) satisfies AnyStream;
    });
    return { ...channel, services };
  }
}

/** Settles in the process: at once, when it resumes, or never. */
export function inside<T>(clock: ProcessClock, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    promise.then(
      (value) => clock.enter(() => resolve(value)),
      (error: Error) => clock.enter(() => reject(error)),
    );
  });
}
