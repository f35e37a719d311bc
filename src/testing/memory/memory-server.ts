/**
 * A whole one-server cluster in memory: the real Raft groups, services and placement controller.
 * Calls pass through the wire codecs, so they get the same validation as over gRPC.
 */

import { Readable } from "node:stream";
import { type GroupId, ROOT_GROUP, type ServerId } from "../../common/base/brands.ts";
import { failed, type Result } from "../../common/base/result.ts";
import type { ServerChannel } from "../../library/client/channel.ts";
import { localRefusal } from "../../library/client/errors.ts";
import { configurationOf } from "../../directory/raft/configuration.ts";
import { replicaOf } from "../../directory/replica/host.ts";
import type { Clock, Logger, Timers } from "../../directory/replica/ports.ts";
import { startTicker, type Ticker } from "../../directory/replica/ticker.ts";
import { CONFIG_DEFAULTS, type ServerConfig } from "../../directory/server/config/schema.ts";
import { createServerCore, type ServerCore } from "../../directory/server/process/server-core.ts";
import { productVersion } from "../../directory/server/config/version.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { type ApiServices, type CallContext, methodOf } from "../../common/wire/api-services.ts";
import { encodeExactly } from "../../common/wire/exact-request.ts";
import { byMethod } from "../../common/wire/methods.ts";
import { MemoryLogStore } from "./memory-log-store.ts";
import { MemorySnapshotNetwork, MemorySnapshotStore } from "./memory-snapshots.ts";
import { MemoryNetwork } from "./memory-transport.ts";

export const MEMORY_ENDPOINT = "test-cluster:1";

const SELF = 1 as ServerId;
const ADDRESSES = { grpc: MEMORY_ENDPOINT, peer: "test-cluster:2", http: "test-cluster:3" };
const CONFIG: ServerConfig = {
  ...CONFIG_DEFAULTS,
  server: { id: SELF, dataDir: "memory" },
  listen: ADDRESSES,
  development: true,
  cluster: {
    name: "test",
    id: "7e57".repeat(8),
    isIdGiven: true,
    join: false,
    servers: [{ id: SELF, ...ADDRESSES }],
  },
};
const ERRORS_ONLY: Logger = {
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: (event, fields) => process.emitWarning(`test cluster: ${event} ${JSON.stringify(fields)}`),
};

export class MemoryServer {
  readonly #timers: Timers;
  readonly #core: ServerCore;
  readonly #ticker: Ticker;
  readonly #stopping = new AbortController();

  constructor(clock: Clock, timers: Timers) {
    const replicaId = replicaOf(SELF);
    const configuration = configurationOf([replicaId]);
    const groups = [ROOT_GROUP, (ROOT_GROUP + 1) as GroupId];
    const log = new MemoryLogStore({
      replicas: groups.map((group) => ({ group, replicaId, configuration })),
    });
    const snapshotStore = new MemorySnapshotStore();
    const snapshots = new MemorySnapshotNetwork({ timers, reaches: () => false, chunkBytes: 1 });
    const peers = new MemoryNetwork(timers).join({
      self: SELF,
      events: { onEnvelope: () => {}, onPeerUnreachable: () => {}, onPeerReachable: () => {} },
      onForward: (_from, call) => this.#core.onForward(call),
    });
    this.#timers = timers;
    this.#core = createServerCore({
      ...peers,
      clock,
      timers,
      snapshotStore,
      config: CONFIG,
      loaded: log.loaded(),
      store: {
        submit: (step) => {
          log.submit(step);
          timers.afterReading(() => log.completeAll());
        },
        close: () => log.close(),
      },
      snapshotSource: snapshots.join(SELF, snapshotStore),
      logger: ERRORS_ONLY,
      seed: 1,
      onHalt: (reason) => {
        throw new Error(`test cluster: ${reason}`);
      },
      productVersion: productVersion(),
      isReachable: () => true,
      drain: this.#stopping.signal,
    });
    const onTick = (): void => this.#core.tick();
    // A lone server has no leader to wait for, so we skip ahead to its first election.
    for (let tick = 0; tick < CONFIG.raft.electionTimeoutTicksMax; tick++) onTick();
    this.#ticker = startTicker({ tickMs: CONFIG.raft.tickMs, clock, timers, onTick });
  }

  channel(): ServerChannel {
    const called = byMethod<ApiServices>((named) => {
      const { row } = named;
      const serve = methodOf(this.#core.services, named);
      const received = (request: unknown): Result<unknown, Refusal> => {
        const bytes = encodeExactly(row, request);
        return bytes.ok ? row.decodeRequest(bytes.value) : bytes;
      };
      if (row.kind !== "unary") {
        return (request: unknown, context: CallContext): unknown => {
          const decoded = received(request);
          return decoded.ok ? serve(decoded.value, context) : Readable.from([decoded]);
        };
      }
      return async (request: unknown, context: CallContext): Promise<Result<unknown, Refusal>> => {
        const decoded = received(request);
        // A real call always yields to the event loop, and callers rely on that.
        await new Promise<void>((resolve) => this.#timers.afterReading(resolve));
        if (this.#stopping.signal.aborted) {
          return failed(localRefusal("TRANSIENT", "the test cluster is closed"));
        }
        return decoded.ok ? serve(decoded.value, context) : decoded;
      };
    });
    return { address: MEMORY_ENDPOINT, services: called, close: () => {} };
  }

  keyspacesWithState(): string[] {
    const all = this.#core.groups.rootState.keyspaces.toValues();
    return all.flatMap(({ hasState, settings }) => (hasState === true ? settings.name : []));
  }

  stop(): void {
    this.#stopping.abort();
    this.#ticker.stop();
    this.#core.host.stop();
  }
}
