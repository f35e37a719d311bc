/**
 * The middlewares and proxies of one storage node. They also carry requests for other nodes' keys,
 * so a node that stops lets those finish.
 */

import type { Server } from "node:http";
import type { NodeParts } from "../node/open-node.ts";
import { Front } from "./front.ts";
import { middleware, proxyListener } from "./listeners.ts";
import type { Middleware, ProxyListener, ProxyOptions, ShardingOptions } from "./options.ts";
import { applicationService } from "./service/application.ts";
import { Owner, type OwnerParts } from "./service/owner.ts";
import type { Service } from "./service/service.ts";
import { upstreamService } from "./service/upstream.ts";

interface Parts
  extends
    Pick<NodeParts, "host" | "keyspaces" | "options">,
    Pick<OwnerParts, "operations" | "path"> {
  readonly warn: (error: unknown) => void;
}

export class NodeFronts {
  readonly #parts: Parts;
  readonly #fronts: Front[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  middleware(options: ShardingOptions): Middleware {
    return middleware(this.#open(options, applicationService(this.#parts.warn)), this.#onAttach);
  }

  proxy(options: ProxyOptions): ProxyListener {
    return proxyListener(this.#open(options, upstreamService(options)), this.#onAttach);
  }

  drains(): Promise<void>[] {
    return this.#fronts.map(({ calls }) => calls.drain());
  }

  readonly #onAttach = (server: Server): void => {
    const { host, options } = this.#parts;
    host.onHttpListener(options.address, server);
  };

  #open(options: ShardingOptions, service: Service): Front {
    const {
      host,
      keyspaces,
      options: { id: nodeId, keyspaces: joined = [] },
      operations,
      path,
      warn,
    } = this.#parts;
    const { keyspace } = options;
    if (joined.length > 0 && !joined.includes(keyspace)) {
      throw new TypeError(
        `node ${nodeId} does not serve keyspace ${keyspace}; add it to join's keyspaces`,
      );
    }
    if (keyspaces.get(keyspace)?.dataKind === "local") {
      throw new TypeError(
        `keyspace ${keyspace} has local data; use node.http, or data "none" or "shared"`,
      );
    }
    const owner = new Owner({ nodeId, operations, path, proxyIndex: this.#fronts.length }, service);
    const front = new Front({ host, owner, warn }, options);
    this.#fronts.push(front);
    return front;
  }
}
