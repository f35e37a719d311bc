/**
 * `createTestCluster`: a real one-server cluster inside the test's process, for unit tests of code
 * that is built on `cadastre`. It opens no port, writes no file and listens for no signal.
 */

import { randomInt } from "node:crypto";
import { Cadastre, type HandleHost } from "../library/connect/cadastre.ts";
import type { ConnectOptions } from "../library/connect/connect.ts";
import type { StorageNode } from "../library/join/storage-node.ts";
import type { JoinOptions } from "../library/node/join-options.ts";
import { openLog } from "../library/observe/log.ts";
import { OWNERS } from "../library/connect/owners.ts";
import { Prng } from "../common/base/prng.ts";
import { type OptionCheck, optionCheck } from "../common/base/text/unknown-options.ts";
import { Client } from "../library/client/client.ts";
import { processTimers } from "../library/client/grpc/process-time.ts";
import type { Clock, Timers } from "../library/client/ports.ts";
import { systemClock, systemTimers } from "../directory/server/transport/system.ts";
import { MemoryHttp } from "./memory/memory-http.ts";
import { MemoryNodeData } from "./memory/memory-node-data.ts";
import { MEMORY_ENDPOINT, MemoryServer } from "./memory/memory-server.ts";
import type { WallClock } from "../library/host/host.ts";
import { MemoryStore } from "./replication/memory-store.ts";
import { MemoryTransfers } from "./replication/memory-transfers.ts";

/** The library's way to yield goes on working while a test fakes the timers. */
const TIMERS: Timers = { ...systemTimers, afterReading: (run) => processTimers.afterReading(run) };

const warnOfConnectOptions = optionCheck<NonNullable<Parameters<TestCluster["connect"]>[0]>>(
  "a test cluster's connect",
  { logger: true },
);
const warnOfUnknown: OptionCheck = optionCheck<TestClusterOptions>("createTestCluster", {
  clock: true,
});

export interface TestClusterOptions {
  /** A VirtualClock lets a test skip over leases, within its `run`. Default: real time. */
  readonly clock?: (Clock & Timers) | undefined;
}

export interface TestCluster {
  /**
   * As `connect` of `cadastre`. `routes.fetch` reaches a node's `http` or `fastify` handler without
   * a server. A `dataDir` is only a name: joining with the same one again is a restart. A
   * node that joins for a keyspace with state gets a store in memory, unless it brings one.
   */
  connect(options?: Pick<ConnectOptions, "logger">): Cadastre;
  /** The network between nodes that joined with a mover. */
  readonly transfers: MemoryTransfers;
  /** Stops all nodes, all connections and the cluster. */
  close(): Promise<void>;
}

/** The cluster can be used at once. */
export function createTestCluster(options: TestClusterOptions = {}): TestCluster {
  warnOfUnknown(options);
  const clock = options.clock ?? systemClock;
  const timers = options.clock ?? TIMERS;
  const server = new MemoryServer(clock, timers);
  const http = new MemoryHttp();
  const directories = new MemoryNodeData();
  const connections: TestConnection[] = [];
  const transfers = new MemoryTransfers(timers);
  const wall = options.clock && wallOf(options.clock);
  const stores = new StateStores(server);
  return {
    transfers,
    connect: (given = {}) => {
      const log = openLog(given.logger, clock, timers);
      warnOfConnectOptions(given, log);
      const connection = new TestConnection(
        {
          log,
          client: new Client({
            clock,
            timers,
            warningLog: log,
            endpoints: [MEMORY_ENDPOINT],
            channels: () => server.channel(),
            prng: Prng.fromSeed(randomInt(2 ** 47)),
          }),
          clock,
          timers,
          wall,
          agent: http.agent(),
          member: `connection-${connections.length + 1}`,
          openNodeData: (dataDir) => directories.open(dataDir),
          openTransfer: transfers.open,
          startRenewalThread: () => undefined,
          onSignals: () => () => {},
          loadOwners: () => Promise.resolve(OWNERS),
          onHttpListener: (address, listener) => http.serve(address, listener),
        },
        stores,
      );
      connections.push(connection);
      return connection;
    },
    close: async () => {
      const nodes = connections.flatMap(({ nodes }) => nodes);
      await Promise.all(nodes.map((node) => node.abandon()));
      await Promise.all(connections.map((connection) => connection.close()));
      server.stop();
    },
  };
}

/**
 * A wall clock that follows virtual time. An alarm is as far ahead of it as the given time was
 * ahead of `Date.now`, so an application needs no change for a test.
 */
function wallOf(clock: Clock): WallClock {
  const originMs = Date.now() - clock.nowMs();
  const nowMs = (): number => originMs + clock.nowMs();
  return { nowMs, fromDate: (atMs) => Math.max(0, nowMs() + atMs - Date.now()) };
}

/** The stores of the nodes that join for a keyspace with state, and bring none. */
class StateStores {
  readonly #server: MemoryServer;
  readonly #byDataDir = new Map<string, MemoryStore>();

  constructor(server: MemoryServer) {
    this.#server = server;
  }

  complete(options: JoinOptions, ensured: Iterable<string>): JoinOptions {
    const { id, keyspaces = [...ensured], mover } = options;
    const served = this.#server.keyspacesWithState();
    const isNeeded = served.some((name) => keyspaces === "all" || keyspaces.includes(name));
    if (mover !== undefined || !isNeeded) return options;
    const { dataDir = id } = options;
    const store = this.#byDataDir.get(dataDir) ?? new MemoryStore();
    this.#byDataDir.set(dataDir, store);
    return { ...options, dataDir, mover: store };
  }
}

/** Remembers its nodes, so that closing the cluster need not wait for hand-overs. */
class TestConnection extends Cadastre {
  readonly nodes: StorageNode[] = [];
  readonly #stores: StateStores;

  constructor(host: HandleHost, stores: StateStores) {
    super(host);
    this.#stores = stores;
  }

  override async join(options: JoinOptions): Promise<StorageNode> {
    const node = await super.join(this.#stores.complete(options, Cadastre.ensuredBy(this)));
    this.nodes.push(node);
    return node;
  }
}
