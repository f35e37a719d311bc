// Clients of a virtual cluster for tests of single cases: real clients over channels onto whole
// servers. A call takes 1 ms each way, ends with its server, and can be tampered with on its way
// back, after it took effect. Watches are the server's own, with nothing in between.
import { Cadastre } from "../../../src/library/connect/cadastre.ts";
import { OWNERS } from "../../../src/library/connect/owners.ts";
import type { Host } from "../../../src/library/host/host.ts";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { failed, type Result } from "../../../src/common/base/result.ts";
import type { ChannelFactory, ServerChannel } from "../../../src/library/client/channel.ts";
import type { ClientOptions } from "../../../src/library/client/options/client-options.ts";
import { Client } from "../../../src/library/client/client.ts";
import { localRefusal } from "../../../src/library/client/errors.ts";
import type { Clock, Timers } from "../../../src/directory/replica/ports.ts";
import type { HistoryBounds } from "../../../src/directory/fanout/history.ts";
import { routerServices } from "../../../src/directory/router/services.ts";
import { RouterShards } from "../../../src/directory/router/shards.ts";
import { calledServices } from "../faults/called-services.ts";
import { MemoryHttp } from "../../../src/testing/memory/memory-http.ts";
import { MemoryNodeData } from "../../../src/testing/memory/memory-node-data.ts";
import { MemoryTransfers } from "../../../src/testing/replication/memory-transfers.ts";
import type { Refusal } from "../../../src/common/wire/api.ts";
import type { AnyStream, ApiServices, CallContext } from "../../../src/common/wire/api-services.ts";
import type { VirtualCluster } from "./cluster.ts";

const ONE_WAY_MS = 1;

export type Answer = Result<unknown, Refusal>;

export interface AnsweredCall {
  readonly server: ServerId;
  readonly method: string;
  readonly request: unknown;
}

/** What becomes of an answer on its way back; undefined: it is lost, and nothing comes. */
export type Tamper = (call: AnsweredCall, answer: Answer) => Answer | undefined;

export class VirtualClients {
  /** Every call that a server has answered, in order. */
  readonly answered: AnsweredCall[] = [];
  /** Every stream that a client has opened. */
  readonly opened: AnsweredCall[] = [];
  tamper: Tamper = (_call, answer) => answer;
  readonly #cluster: VirtualCluster;
  #made = 0;

  constructor(cluster: VirtualCluster) {
    this.#cluster = cluster;
  }

  /** The calls of one method that were answered. */
  answeredOf(method: string): AnsweredCall[] {
    return this.answered.filter((call) => call.method === method);
  }

  client(clientId: string, ids: readonly ServerId[] = this.#cluster.ids): Client {
    const { clock } = this.#cluster;
    const endpoints = ids.map((id) => `server-${id}:1`);
    return clientOf(clock, endpoints, (at) => this.channel(at), { seed: ++this.#made, clientId });
  }

  channel(address: string): ServerChannel {
    const server = Number(/^server-(\d+):/.exec(address)?.[1]) as ServerId;
    const services = calledServices((service, method) => {
      if (method === "watch" || method === "watchShardMap") {
        return (...args: Parameters<AnyStream>) => {
          this.opened.push({ server, method, request: args[0] });
          return this.#watchAt(server, method)(...args);
        };
      }
      return (request: unknown, context: CallContext) =>
        this.#call({ server, method, request }, service, context);
    });
    return { address, services, close: () => {} };
  }

  #watchAt(server: ServerId, method: string): AnyStream {
    if (this.#cluster.runningIds.includes(server)) {
      const { directory, keyspaces } = this.#cluster.core(server).services;
      return (method === "watch" ? directory.watch : keyspaces.watchShardMap) as AnyStream;
    }
    return async function* () {
      yield failed(localRefusal("TRANSIENT", "nothing was sent"));
    };
  }

  /** As the port promises: TRANSIENT if nothing was sent, UNCERTAIN if no answer came. */
  #call(call: AnsweredCall, name: keyof ApiServices, context: CallContext): Promise<Answer> {
    const { clock, runningIds } = this.#cluster;
    const { server, method, request } = call;
    const isUp = (): boolean => this.#cluster.runningIds.includes(server);
    return new Promise((resolve) => {
      if (!runningIds.includes(server)) {
        clock.after(ONE_WAY_MS, () => resolve(refuse("TRANSIENT", "nothing was sent")));
        return;
      }
      const cancel = clock.after(context.timeoutMs, () =>
        resolve(refuse("UNCERTAIN", "no answer")),
      );
      const end = (answer: Answer): void => {
        cancel();
        resolve(answer);
      };
      clock.after(ONE_WAY_MS, () => {
        if (!isUp()) return end(refuse("UNCERTAIN", "the connection was lost"));
        if (this.#cluster.isFrozen(server)) return;
        const core = this.#cluster.core(server);
        const methods = core.services[name] as unknown as Record<string, Method>;
        const timeoutMs = context.timeoutMs - 2 * ONE_WAY_MS;
        void methods[method]?.(request, { timeoutMs }).then((answer) => {
          if (!isUp()) return end(refuse("UNCERTAIN", "the connection was lost"));
          this.answered.push(call);
          const arriving = this.tamper(call, answer);
          if (arriving !== undefined) clock.after(ONE_WAY_MS, () => end(arriving));
        });
      });
    });
  }
}

type Time = Clock & Timers;
type ClientChoices = Partial<ClientOptions> & { readonly seed?: number };

export function clientOf(
  clock: Time,
  endpoints: readonly string[],
  channels: ChannelFactory,
  { seed = 1, ...more }: ClientChoices = {},
): Client {
  const prng = Prng.fromSeed(seed);
  return new Client({ endpoints, channels, clock, timers: clock, prng, ...more });
}

/** The library as `connect` gives it, without threads, signals, sockets or a `member` name. */
export function cadastreOf(client: Client, clock: Time, more: Partial<Host> = {}): Cadastre {
  return new Cadastre({
    client,
    clock,
    timers: clock,
    agent: new MemoryHttp().agent(),
    openNodeData: (dataDir) => new MemoryNodeData().open(dataDir),
    openTransfer: new MemoryTransfers(clock).open,
    startRenewalThread: () => undefined,
    onSignals: () => () => {},
    loadOwners: () => Promise.resolve(OWNERS),
    onHttpListener: () => {},
    ...more,
  });
}

/** A router that follows the cluster through `upstream`, once `shards.run()` is called. */
export function routerOver(upstream: Client, clock: Time, more: { history?: HistoryBounds } = {}) {
  const { signal } = new AbortController();
  const shards = new RouterShards({ client: upstream, clock, timers: clock, signal, ...more });
  const services = routerServices(shards.reads, shards.watch, {
    client: upstream,
    clock,
    timers: clock,
  });
  const channel = { address: "router:1", services, close: () => {} };
  const connect = (more?: ClientChoices) => clientOf(clock, [channel.address], () => channel, more);
  return { shards, services, signal, connect };
}

type Method = (request: unknown, context: CallContext) => Promise<Answer>;

function refuse(reason: "TRANSIENT" | "UNCERTAIN", message: string): Answer {
  return failed(localRefusal(reason, message));
}
