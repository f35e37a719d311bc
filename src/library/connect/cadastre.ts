/**
 * The handle that `connect` returns. It owns one client of the cluster, and the storage nodes and
 * route caches that were opened through it.
 */

import { localError } from "../client/errors.ts";
import type { Client } from "../client/client.ts";
import { untilAvailable, type WaitOptions } from "../client/until-available.ts";
import { linkAborts } from "../client/wait.ts";
import type { KeyspaceRecord } from "../../common/wire/api.ts";
import { ensureKeyspace } from "./ensure-keyspace.ts";
import { toError } from "../request/errors.ts";
import type { Host } from "../host/host.ts";
import { type KeyspaceOptions, warnOfKeyspaceOptions } from "./keyspace-terms.ts";
import type { JoinOptions } from "../node/join-options.ts";
import type { StorageNode } from "../join/storage-node.ts";
import {
  JOIN_OPTIONS,
  warnOfDeduplication,
  warnOfJoinOptions,
  warnOfShardingOptions,
  warnOfWorkOptions,
  WORK_OPTIONS,
} from "../join/option-names.ts";
import { knownOptions } from "../../common/base/text/unknown-options.ts";
import type { Owners } from "./owners.ts";
import { Front } from "../proxy/front.ts";
import { KeyRuleReporter } from "../proxy/key-reporter.ts";
import { proxyListener } from "../proxy/listeners.ts";
import type { ProxyListener, ShardingOptions } from "../proxy/options.ts";
import { Routes } from "../routes/routes.ts";
import type { RoutesOptions } from "../routes/options.ts";
import type { WorkFunction } from "../work/runs.ts";
import type { Worker } from "../work/worker.ts";
import type { WorkOptions } from "../join/work-options.ts";
import { withoutPasswords } from "../../common/base/text/passwords.ts";

/** `join` needs to know only whether there are several, and names so many in its error. */
const ENSURED_MAX = 20;

export interface HandleHost extends Host {
  /** In virtual time it must not wait for the disk, as `import()` does. */
  loadOwners(): Promise<Owners>;
  readonly onClosed?: (() => void) | undefined;
}

/**
 * A connection to a cluster; one is enough for a process. Its methods throw a CoordinationError
 * when the cluster rejects a call.
 */
export class Cadastre {
  /** The full API of `cadastre/client`, on the same connections. */
  readonly client: Client;
  readonly #host: HandleHost;
  /** Includes the nodes that are still joining. */
  readonly #nodes = new Set<Promise<StorageNode | Worker>>();
  readonly #ensured = new Set<string>();
  readonly #closed = new AbortController();
  #closing: Promise<void> | undefined;

  constructor(host: HandleHost) {
    this.client = host.client;
    this.#host = { ...host, closing: this.#closed.signal, ensured: this.#ensured };
  }

  /** For the test cluster. */
  protected static ensuredBy(cadastre: Cadastre): ReadonlySet<string> {
    return cadastre.#ensured;
  }

  /**
   * Creates the keyspace unless it exists. Every process may call it at every start, also at the
   * same time. Throws ALREADY_EXISTS if it exists with another kind, hash function, data or mode.
   * It never changes a keyspace, and warns of each other given term that the keyspace lacks.
   */
  async ensureKeyspace(
    name: string,
    options: KeyspaceOptions & WaitOptions = {},
  ): Promise<KeyspaceRecord> {
    warnOfKeyspaceOptions(options, this.#host.log);
    this.#checkOpen();
    // A call that is still under way counts too, so that timing cannot decide what `join` serves.
    if (this.#ensured.size < ENSURED_MAX) this.#ensured.add(name);
    const { timers } = this.#host;
    return this.#waiting(options, (signal) =>
      untilAvailable(() => ensureKeyspace(this.#host, name, options, signal), {
        ...options,
        signal,
        timers,
      }),
    );
  }

  /**
   * Registers this process as a storage node. Ranges follow in the background, so add listeners
   * before the next `await`. Also throws a NodeDataError if the data directory cannot be used. If
   * the node's local data belongs to another cluster, it warns, and waits until its own answers.
   */
  async join(options: JoinOptions): Promise<StorageNode> {
    warnOfJoinOptions(options, this.#host.log);
    warnOfDeduplication(options.deduplication, this.#host.log);
    const given = knownOptions({ ...options }, JOIN_OPTIONS);
    return this.#add(given, async (signal, forget) =>
      (await this.#host.loadOwners()).join(this.#host, { ...given, signal }, forget),
    );
  }

  /**
   * Registers this process as a worker, which has no address, and calls `work` once for each range
   * of the keyspace that it owns. A call that throws is restarted with backoff, and after three
   * failures its range goes to another worker. Throws as `join` does.
   *
   * @example
   * await cadastre.work("jobs", async ({ partition, stopping, signal }) => {
   *   while (!stopping.aborted) await step(partition);
   *   await flush({ signal });
   * }, { id: "w1" });
   */
  async work(keyspace: string, work: WorkFunction, options: WorkOptions): Promise<Worker> {
    warnOfWorkOptions(options, this.#host.log);
    const given = knownOptions({ ...options }, WORK_OPTIONS);
    return this.#add(given, async (signal, forget) => {
      const owners = await this.#host.loadOwners();
      return owners.work(this.#host, { keyspace, work, options: { ...given, signal } }, forget);
    });
  }

  #add<Node extends StorageNode | Worker>(
    options: WaitOptions,
    start: (signal: AbortSignal, onStopped: () => void) => Promise<Node>,
  ): Promise<Node> {
    this.#checkOpen();
    const forget = (): void => void this.#nodes.delete(joining);
    const joining = this.#waiting(options, (signal) => start(signal, forget));
    this.#nodes.add(joining);
    joining.catch(forget);
    return joining;
  }

  /** Opens a cache of the keyspace's routes, which a watch keeps current. */
  async routes(keyspace: string, options: RoutesOptions = {}): Promise<Routes> {
    this.#checkOpen();
    return Routes.open(this.#host, keyspace, options);
  }

  /**
   * A request listener that passes plain HTTP requests to the owners of their keys, as
   * `cadastre gateway` does. A request without a key gets status 400.
   *
   * @example http.createServer(cadastre.gateway({ keyspace: "tenants", key: "/tenants/:key" }));
   */
  gateway(options: ShardingOptions): ProxyListener {
    warnOfShardingOptions(options, this.#host.log);
    this.#checkOpen();
    const { log } = this.#host;
    const warn = (error: unknown): void =>
      log
        ? log.write("warn", "gateway warning", { err: error })
        : process.emitWarning(withoutPasswords(toError(error)));
    const front = new Front({ host: this.#host, warn }, options);
    const listener = proxyListener(front);
    const reporter = new KeyRuleReporter({ host: this.#host, keyspace: options.keyspace, warn });
    reporter.add(options.key, front);
    const drainCalls = listener.drain.bind(listener);
    const drain = (): Promise<void> => {
      reporter.stop();
      return drainCalls();
    };
    return Object.assign(listener, { drain });
  }

  /** Lets the remaining nodes leave, then closes all routes and connections. Never rejects. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#closed.abort();
    this.#host.onClosed?.();
    await Promise.allSettled([...this.#nodes].map(async (node) => (await node).leave()));
    this.client.close();
    this.#host.agent.destroy();
    this.#host.log?.close();
  }

  /** `close` ends a wait for the cluster. Once the call has returned, its signal never aborts. */
  #waiting<T>(
    { signal, wait }: WaitOptions,
    call: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const link = linkAborts(signal, wait === true ? this.#closed.signal : undefined);
    return call(link.signal).finally(() => link.release());
  }

  #checkOpen(): void {
    if (this.#closing === undefined) return;
    throw localError("INVALID", "this connection is closed; call connect() again");
  }
}
