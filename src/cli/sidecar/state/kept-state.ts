/**
 * A sidecar's state: its ready store, the port through which the service uses that, and the alarms,
 * which reach the service as requests.
 */

import path from "node:path";
import { defined } from "../../../common/base/assert.ts";
import { keepPrivate } from "../../../common/disk/private-directory.ts";
import type { StateContext } from "../../../index.ts";
import { endpointOf } from "../../../library/http-client/endpoint.ts";
import { HttpExchange } from "../../../library/http-client/exchange.ts";
import { type NodeState, StorageNode } from "../../../library/join/storage-node.ts";
import { type LevelStore, openLevelStore } from "../../../library/level/store.ts";
import type { OpenState } from "../../../library/node/state/states.ts";
import { contextHeaders } from "../../../library/proxy/headers.ts";
import { ServicePool } from "../../../library/proxy/service/service-pool.ts";
import { IDLE_CONNECTION_MS, type StartRequest } from "../../../library/proxy/service/upstream.ts";
import { toError } from "../../../library/request/errors.ts";
import { CliError } from "../../messages/failure.ts";
import type { Upstream } from "../call-service.ts";
import { StatePort, type StatePortOptions } from "./state-port.ts";
import { StateRequest } from "./state-request.ts";

const STORE_FOLDER = "state";

export interface AlarmTarget {
  readonly upstream: Upstream;
  /** Whether the service's present process may be given the key now. */
  readonly mayTake: (context: StateContext) => boolean;
}

export class KeptState {
  readonly store: LevelStore;
  readonly #port: StatePort;
  readonly #pool = new ServicePool({ idleMs: IDLE_CONNECTION_MS });
  #node: NodeState | undefined;

  private constructor(store: LevelStore, port: StatePort) {
    this.store = store;
    this.#port = port;
  }

  static async open(dataDir: string, options: StatePortOptions): Promise<KeptState> {
    const store = await openLevelStore(path.join(dataDir, STORE_FOLDER)).catch((cause: unknown) => {
      throw new CliError({ message: toError(cause).message, cause });
    });
    keepPrivate(dataDir);
    const port = new StatePort(options);
    await port.listen();
    return new KeptState(store, port);
  }

  /** Call it as soon as the node has joined. */
  attach(node: StorageNode, target: AlarmTarget): void {
    this.#node = StorageNode.state(node);
    this.#node.alarms.setRunner((context, open) => this.#sendAlarm(context, open, target));
  }

  /** A WebSocket has no response that could be committed, so it gets no state. */
  readonly startRequest: StartRequest = (call, options, send) => {
    const { admitted } = options;
    if (admitted === undefined || call.socket !== undefined) return undefined;
    const parts = { ...defined(this.#node, "the node has joined"), port: this.#port, admitted };
    const request = new StateRequest(call, options, parts);
    return request.start((added) => send(request, added));
  };

  /** The node must have stopped. */
  async close(): Promise<void> {
    this.#port.close();
    this.#pool.destroy();
    await this.store.close();
  }

  async #sendAlarm(context: StateContext, open: OpenState, target: AlarmTarget): Promise<void> {
    const version = await open.version();
    if (!target.mayTake(context)) throw new Error("the service is not running");
    const { address } = target.upstream;
    const grant = this.#port.grantFor(open);
    const added = { ...contextHeaders(context), ...this.#port.begin(grant, version) };
    const own = ["Host", address, "Content-Length", "0", "cadastre-event", "alarm"];
    const headers = [...own, ...Object.entries(added).flat()];
    await new Promise<void>((resolve, reject) => {
      const endpoint = defined(endpointOf(address), "the service's address is host:port");
      const request = { method: "POST", path: "/", headers, isUnrepeatable: true };
      const exchange = new HttpExchange(this.#pool, endpoint, request, {
        onSending: () => {},
        onResponse: ({ statusCode }) => {
          grant.onResponse();
          // A service that knows no alarms would answer 404, and its alarm must not be lost.
          if (statusCode < 300) return;
          reject(new Error(`the service answered POST / with status ${statusCode}`));
        },
        onData: () => true,
        onEnd: () => {
          this.#port.end(grant);
          resolve();
        },
        onError: (error) => reject(new Error(`the service did not answer (${error.message})`)),
      });
      // The response has ended by then, unless the service is stuck.
      open.onClosed = () => {
        this.#port.end(grant);
        exchange.abort();
      };
      exchange.start();
    });
    if (grant.failure !== undefined) throw new Error(grant.failure);
  }
}
