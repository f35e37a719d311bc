/**
 * A storage node on behalf of an HTTP service. It joins once the service answers, and a range is
 * healthy while the service is ready and knows of that range.
 */

import { once } from "node:events";
import { toError } from "../../library/errors.ts";
import { LEAVE_MS } from "../../library/node/join-options.ts";
import { StorageNode } from "../../library/node/storage-node.ts";
import type { JoinOptions, ProxyListener, ShardingOptions } from "../../index.ts";
import { LogLimit } from "../../directory/net/log-limit.ts";
import type { Logger } from "../../directory/replica/ports.ts";
import { systemClock } from "../../directory/server/transport/system.ts";
import { Hooks } from "./hooks.ts";
import type { Backend } from "./process.ts";
import { ServiceHealth } from "./service-health.ts";
import type { ServiceFacts } from "./surface.ts";

export interface ServiceNodeOptions {
  readonly id: string;
  readonly routing: ShardingOptions;
  readonly upstream: string;
  readonly healthPath?: string | undefined;
  readonly healthTimeoutMs: number;
  readonly hooksPath?: string | undefined;
  readonly hookTimeoutMs: number;
  readonly hookConcurrency?: number | undefined;
  readonly drainMs: number;
  readonly logger: Logger;
  /** Ends the wait for the service. */
  readonly signal: AbortSignal;
  /** Runs first, so that a wrong keyspace is reported even while the service is down. */
  readonly check: () => Promise<unknown>;
  /** Resolves to undefined if the signal came first. */
  readonly join: (options: Omit<JoinOptions, "address">) => Promise<StorageNode | undefined>;
}

export class ServiceNode implements Backend {
  readonly failed: Promise<Error>;
  readonly #options: ServiceNodeOptions;
  readonly #left = new AbortController();
  readonly #health: ServiceHealth;
  #hooks: Hooks | undefined;
  #node: StorageNode | undefined;
  #fail: (error: Error) => void = () => {};

  constructor(options: ServiceNodeOptions) {
    const { hooksPath, logger, upstream } = options;
    const watchesRestarts = hooksPath !== undefined;
    const patienceMs = (): number => (this.#hooks?.flushCount ? options.drainMs : 0);
    const health = new ServiceHealth({
      ...options,
      patienceMs,
      watchesRestarts,
      signal: this.#left.signal,
    });
    this.failed = new Promise((resolve) => (this.#fail = resolve));
    this.#options = options;
    this.#health = health;
    health.on("change", (state) => {
      if (state === "ready") logger.info("serviceReady", { upstream });
      else logger.warn("waitingForService", { problem: health.problem });
      if (this.#node === undefined) return;
      this.#hooks?.onService(state);
      this.#node.checkHealth();
    });
  }

  async start(): Promise<ProxyListener | undefined> {
    const { check, hooksPath, id, join, routing, signal, upstream } = this.#options;
    const health = this.#health;
    await check();
    void health.run();
    while (health.state !== "ready" && !signal.aborted) {
      await once(health, "change", { signal }).catch(() => {});
    }
    if (signal.aborted) return undefined;
    const node = await join({
      id,
      keyspaces: [routing.keyspace],
      leaveOnSignals: false,
      leaveTimeoutMs: Math.max(LEAVE_MS, 2 * this.#options.drainMs),
      isHealthy: ({ rangeId }) =>
        health.state === "ready" && this.#hooks?.isUnheard(rangeId) !== true,
    });
    if (node === undefined) return undefined;
    this.#node = node.on("stopped", (error) => error && this.#fail(error));
    // Not before the join: a sidecar started twice by mistake must not reset the service.
    if (hooksPath !== undefined) this.#addHooks(node, hooksPath);
    return node.proxy({
      ...routing,
      upstream,
      privatePath: hooksPath,
      onUpstreamError: health.onError,
      onUpstreamResponse: health.onAnswer,
    });
  }

  #addHooks(node: StorageNode, hooksPath: string): void {
    const { logger, routing } = this.#options;
    const [health, log] = [this.#health, new LogLimit(logger, systemClock)];
    const warn = (error: unknown): void =>
      log.warn("hookFailed", "", { problem: toError(error).message });
    const options = { ...this.#options, keyspace: routing.keyspace, hooksPath, health, warn };
    StorageNode.add(node, (ranges) => (this.#hooks = new Hooks(options, ranges)));
    this.#hooks?.onService(health.state ?? "gone");
  }

  facts(): ServiceFacts {
    return {
      problem: this.#health.problem,
      ranges: () => this.#node?.ranges() ?? [],
      hooks: this.#hooks?.counts ?? { ok: 0, failed: 0 },
    };
  }

  async leave(): Promise<void> {
    await this.#node?.leave();
    this.#left.abort();
    this.#hooks?.onService("gone");
  }
}
