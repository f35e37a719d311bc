/**
 * The middlewares and proxies of one storage node. They also carry requests for other nodes' keys,
 * so a node that stops lets those finish.
 */

import type { Server } from "node:http";
import type { Refusal } from "../../common/wire/api.ts";
import { hasJoined } from "../node/misplaced-ranges.ts";
import type { NodeParts } from "../node/open-node.ts";
import { Front } from "./front.ts";
import { type ClaimingNode, KeyRuleClaim } from "./key-claim.ts";
import { KeyRuleReporter } from "./key-reporter.ts";
import { attachAtPort, middleware, proxyListener } from "./listeners.ts";
import type { Middleware, MiddlewareOptions, ProxyListener, ProxyOptions } from "./options.ts";
import { applicationService } from "./service/application.ts";
import { Owner, type OwnerParts } from "./service/owner.ts";
import type { Service } from "./service/service.ts";
import { upstreamService } from "./service/upstream.ts";

interface Parts
  extends
    Pick<NodeParts, "host" | "keyspaces" | "life" | "options" | "seat" | "stopped">,
    ClaimingNode,
    Pick<OwnerParts, "operations" | "path"> {}

export class NodeFronts {
  readonly #parts: Parts;
  readonly #fronts: Front[] = [];
  readonly #stopAttaching: (() => void)[] = [];
  readonly #reporters = new Map<string, KeyRuleReporter>();
  readonly #claims = new Map<string, KeyRuleClaim>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  middleware(options: MiddlewareOptions): Middleware {
    const { host, life, options: joined, warn } = this.#parts;
    const front = this.#open(options, applicationService(host.timers, life.ranges.caches, warn));
    const handle = middleware(front, this.#onAttach);
    this.#stopAttaching.push(attachAtPort(handle, joined.address));
    return handle;
  }

  proxy(options: ProxyOptions): ProxyListener {
    checkProxyMemory(options.memory);
    return proxyListener(this.#open(options, upstreamService(options)), this.#onAttach);
  }

  /** The cluster has put another process in this one's place, which may read keys elsewhere. */
  onDisplaced(cause: Refusal): void {
    for (const claim of this.#claims.values()) claim.revoke(cause);
  }

  /** Called once the node has stopped. */
  drains(): Promise<void>[] {
    for (const stop of this.#stopAttaching) stop();
    for (const reporter of this.#reporters.values()) reporter.stop();
    return this.#fronts.map(({ calls }) => calls.drain());
  }

  readonly #onAttach = (server: Server): void => {
    const { host, options } = this.#parts;
    host.onHttpListener(options.address, server);
  };

  #open(options: MiddlewareOptions, service: Service): Front {
    const { participants, ranges } = this.#parts.life;
    checkMemory(options.memory, participants.canDrop);
    const { host, keyspaces, options: joined, operations, path, warn } = this.#parts;
    const nodeId = joined.id;
    const serves = (name: string): boolean => hasJoined(joined, name);
    const { keyspace, repeatable = false } = options;
    if (!serves(keyspace)) {
      throw new TypeError(
        `node ${nodeId} does not serve keyspace ${keyspace}; add it to join's keyspaces`,
      );
    }
    if (keyspaces.get(keyspace)?.dataKind === "local" && service.hasState !== true) {
      throw new TypeError(
        `keyspace ${keyspace} has local data; use node.http, or data "none" or "shared"`,
      );
    }
    const owner = new Owner(
      { nodeId, serves, operations, path, repeatable, proxyIndex: this.#fronts.length },
      service,
    );
    const claim = this.#claimOf(keyspace);
    const front = new Front({ host, owner, claim, warn }, options);
    claim.add(options.key);
    if (options.memory === "lazy") ranges.caches.declare(keyspace);
    this.#fronts.push(front);
    this.#reporterOf(keyspace).add(options.key, front);
    return front;
  }

  #claimOf(keyspace: string): KeyRuleClaim {
    const { options, seat } = this.#parts;
    const owner = { nodeId: options.id, incarnation: seat.incarnation };
    const claim =
      this.#claims.get(keyspace) ??
      new KeyRuleClaim({ ...this.#parts, owner, keyspace, registered: options.key });
    this.#claims.set(keyspace, claim);
    return claim;
  }

  #reporterOf(keyspace: string): KeyRuleReporter {
    const { host, options, seat, warn } = this.#parts;
    const node = { nodeId: options.id, incarnation: seat.incarnation };
    const reporter =
      this.#reporters.get(keyspace) ?? new KeyRuleReporter({ host, keyspace, node, warn });
    this.#reporters.set(keyspace, reporter);
    return reporter;
  }
}

/** A handler in another process can fill its cache at any time after its request was cut. */
function checkProxyMemory(memory: unknown): void {
  if (memory === "keep") return;
  throw new TypeError(
    'node.proxy cannot empty its service\'s cache; give memory: "keep" if the service caches ' +
      "nothing that changes, or else run it behind `cadastre sidecar`",
  );
}

/** A key may leave, change elsewhere and come back, and we cannot see what is cached (law 55). */
function checkMemory(memory: unknown, canDrop: boolean): void {
  if (memory === "keep" || (memory === "lazy" && canDrop)) return;
  if (memory === "lazy") {
    throw new TypeError(
      'memory is "lazy", and the node has no lost listener; first add one that drops the cache, ' +
        'as in node.on("lost", () => cache.clear())',
    );
  }
  if (memory === "preloaded") {
    throw new TypeError(
      'memory "preloaded" needs a restart, which only a sidecar can do; load each range in an ' +
        'acquired listener, drop it in a lost listener, and give memory: "lazy"',
    );
  }
  throw new TypeError(
    'this node must know what the application keeps in memory; give memory: "keep" if it ' +
      'caches nothing that changes, or memory: "lazy" if it drops its cache in a lost listener',
  );
}
