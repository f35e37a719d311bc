/**
 * A storage node on behalf of an HTTP service, which it may also run. It joins once the service
 * answers, and a range is healthy while the service is ready and knows of that range.
 */

import { once } from "node:events";
import { defined } from "../../common/base/assert.ts";
import type { RangeRecord } from "../../common/wire/api.ts";
import { sleep } from "../../library/client/wait.ts";
import { toError } from "../../library/request/errors.ts";
import { StorageNode } from "../../library/join/storage-node.ts";
import { OWN_SERVICE, upstreamSender } from "../../library/proxy/service/upstream.ts";
import type { JoinOptions, OwnedRange, ProxyListener, ShardingOptions } from "../../index.ts";
import { LogLimit } from "../../directory/net/log-limit.ts";
import type { Logger } from "../../directory/replica/ports.ts";
import { systemClock, systemTimers } from "../../directory/server/transport/system.ts";
import { bypassError } from "./bypass.ts";
import type { Upstream } from "./call-service.ts";
import type { Command } from "./child/protocol.ts";
import { Supervisor } from "./child/supervisor.ts";
import { Hooks, type RangeFields, spanText } from "./hooks.ts";
import { MemoryGuard } from "./memory/memory-guard.ts";
import {
  logMemoryRule,
  type MemoryMode,
  memoryModeOf,
  type MemoryOptions,
} from "./memory/modes.ts";
import { Untouched } from "./memory/untouched.ts";
import type { Backend } from "./process.ts";
import { ServiceHealth, type ServiceState } from "./service-health.ts";
import { CatchUp, type CatchUpParts } from "./state/catch-up.ts";
import type { KeptState } from "./state/kept-state.ts";
import { ProxyCheck } from "./state/proxy-settings.ts";
import { leaveMsOf, type StopTimes } from "./stop-budget.ts";
import type { ServiceFacts } from "./surface.ts";
import { CliError } from "../messages/failure.ts";

/** The plain log clips a value at 200 characters, and a hash range's span has 33. */
const RANGES_PER_LINE = 5;
const NAMED_MAX = 3;

/** A planned restart counts as a fault after this time, and three times that of the first start. */
const RESTART_MS = 30_000;
/** The service may be replaced by one that listens elsewhere. */
const BYPASS_EVERY_MS = 5_000;

export interface ServiceNodeOptions extends MemoryOptions, StopTimes {
  readonly id: string;
  readonly client: CatchUpParts["client"];
  readonly routing: ShardingOptions;
  /** host:port. It is needed unless there is a command. */
  readonly upstream?: string | undefined;
  /** The addresses of the sidecar's own ports. */
  readonly listen?: string | undefined;
  readonly http?: string | undefined;
  /** Needed with `state`. */
  readonly dataDir?: string | undefined;
  readonly allowBypass?: boolean | undefined;
  readonly allowUncheckedProxy?: boolean | undefined;
  readonly command?: Command | undefined;
  /** The service's environment, as far as the sidecar knows it. */
  readonly env: NodeJS.ProcessEnv;
  readonly healthPath?: string | undefined;
  readonly healthTimeoutMs: number;
  readonly hookTimeoutMs: number;
  readonly hookConcurrency?: number | undefined;
  readonly logger: Logger;
  /** Ends the wait for the service. */
  readonly signal: AbortSignal;
  /**
   * Runs first, so that a wrong keyspace is reported even while the service is down. Resolves to
   * true if it has created the keyspace.
   */
  readonly check: () => Promise<unknown>;
  /** A preloaded service takes these ranges without a restart, unless another node is first. */
  readonly unowned?: () => Promise<readonly RangeRecord[]>;
  /** Resolves to undefined if the signal came first. */
  readonly join: (options: Omit<JoinOptions, "address">) => Promise<StorageNode | undefined>;
}

export class ServiceNode implements Backend {
  readonly failed: Promise<Error>;
  readonly #options: ServiceNodeOptions;
  readonly #left = new AbortController();
  readonly #mode: MemoryMode;
  readonly #supervisor: Supervisor | undefined;
  readonly #upstream: Upstream;
  readonly #health: ServiceHealth;
  readonly #guard: MemoryGuard;
  readonly #proxyCheck: ProxyCheck;
  readonly #catchUp: CatchUp | undefined;
  #hooks: Hooks | undefined;
  #state: KeptState | undefined;
  #node: StorageNode | undefined;
  /** Why the service that this sidecar runs is down, from its crash until it is ready again. */
  #crash: string | undefined;
  #isCrashEnded = false;
  #firstStartMs = 0;
  #restartTimer: NodeJS.Timeout | undefined;
  #fail: (error: Error) => void = () => {};

  constructor(options: ServiceNodeOptions) {
    const { command, drainMs, hooksPath, logger } = options;
    this.failed = new Promise((resolve) => (this.#fail = resolve));
    this.#options = options;
    this.#proxyCheck = new ProxyCheck({ ...options, isChild: command !== undefined });
    this.#catchUp = options.state === true ? new CatchUp() : undefined;
    this.#mode = defined(memoryModeOf(options), "the flags say what the service keeps");
    this.#supervisor =
      command &&
      new Supervisor({
        command,
        upstream: options.upstream,
        stopMs: drainMs,
        logger,
        onStarting: () => this.#guard.onStarting(),
        onListening: () => health.onPresent(),
        onDown: (crash) => this.#onDown(crash),
        onCrashEnded: () => this.#onCrashEnded(),
      });
    const upstream = (this.#upstream = this.#supervisor ?? { address: options.upstream ?? "" });
    const health: ServiceHealth = (this.#health = new ServiceHealth({
      ...options,
      upstream,
      patienceMs: () => (this.#hooks?.flushCount ? drainMs : 0),
      watchesRestarts: hooksPath !== undefined,
      signal: this.#left.signal,
    }));
    this.#guard = new MemoryGuard({
      ...options,
      upstream,
      mode: this.#mode,
      timers: systemTimers,
      hasState: options.state,
      send: upstreamSender(
        { onUpstreamError: health.onError, onUpstreamResponse: health.onAnswer },
        (call, given, send) => this.#state?.startRequest(call, given, send),
      ),
      restart: () => this.#restart(),
    });
    if (command !== undefined) health.onAbsent("the service is starting");
    health.on("change", (state) => this.#onHealth(state)).on("hang", () => this.#onHang());
  }

  async start(): Promise<ProxyListener | undefined> {
    const { check, hooksPath, id, join, logger, routing, signal, unowned } = this.#options;
    const [health, guard] = [this.#health, this.#guard];
    const isCreated = (await check()) === true;
    const before = this.#mode === "preloaded" ? await unowned?.() : undefined;
    if (signal.aborted) return undefined;
    logMemoryRule(logger, this.#mode, this.#options.state);
    if (isCreated) logger.info("keyspaceCreated", { keyspace: routing.keyspace });
    if (this.#options.state === true) this.#state = await this.#openState();
    const startMs = performance.now();
    await this.#supervisor?.start();
    void health.run();
    while (health.state !== "ready" && !signal.aborted) {
      await once(health, "change", { signal }).catch(() => {});
    }
    if (signal.aborted) return undefined;
    this.#firstStartMs = performance.now() - startMs;
    const bypass = await this.#bypass();
    if (bypass !== undefined) throw bypass;
    void this.#watchBypass();
    if (before?.length && unowned)
      guard.untouched = new Untouched(before, await unowned(), systemClock);
    const node = await join({
      id,
      keyspaces: [routing.keyspace],
      leaveOnSignals: false,
      mover: this.#state?.store,
      isHealthy: ({ rangeId }) =>
        this.#problem === undefined && this.#hooks?.isUnheard(rangeId) !== true,
    });
    if (node === undefined) return undefined;
    StorageNode.markAsRelay(node);
    this.#state?.attach(node, {
      upstream: this.#upstream,
      mayTake: ({ fenceToken }) => guard.judge(fenceToken) === "send",
    });
    this.#node = node.on("stopped", (error) => error && this.#fail(error));
    this.#awaitCopies(node).catch(this.#fail);
    this.#report();
    if (this.#crash !== undefined && this.#isCrashEnded) this.#onCrashEnded();
    // Not before the join: a sidecar started twice by mistake must not reset the service.
    if (hooksPath !== undefined) this.#addHooks(node, hooksPath);
    else if (this.#mode !== "keep") StorageNode.add(node, guard.attach);
    const own = { upstream: this.#upstream.address, [OWN_SERVICE]: guard.requests };
    // The guard or the hooks see to the service's memory.
    return node.proxy({ ...routing, ...own, privatePath: hooksPath, memory: "keep" });
  }

  facts(): ServiceFacts {
    const { keyspace } = this.#options.routing;
    return {
      problem: this.#problem,
      copies: this.#catchUp,
      isHung: this.#health.hang !== undefined,
      restarts: { crash: this.#supervisor?.crashCount ?? 0, return: this.#guard.restartCount },
      ranges: () => this.#node?.ranges().filter((range) => range.keyspace === keyspace) ?? [],
      hooks: this.#hooks?.counts ?? { ok: 0, failed: 0 },
    };
  }

  async leave(): Promise<void> {
    this.#hooks?.unflushed.beginStop(this.#options.drainMs);
    const isStated = this.#options.stopTimeoutMs !== undefined;
    if (this.#node) await StorageNode.leave(this.#node, leaveMsOf(this.#options), isStated);
    this.#hooks?.onService("gone");
  }

  reportLosses(): Error | undefined {
    this.#hooks?.unflushed.onProcessGone();
    return reportLostFlushes(this.#options.logger, this.#hooks?.unflushed.lost ?? []);
  }

  /** Stops the service. Until the port has closed, requests without a key still need it. */
  async close(): Promise<void> {
    this.#left.abort();
    clearTimeout(this.#restartTimer);
    await this.#supervisor?.stop();
    if (this.#state === undefined) return;
    // After a failed start the node is still running, and uses the store until it has left.
    await this.#node?.leave();
    await this.#state.close();
  }

  async #awaitCopies(node: StorageNode): Promise<void> {
    if (this.#catchUp === undefined) return;
    const { client, id: nodeId, logger, routing, signal } = this.#options;
    const own = { nodeId, keyspace: routing.keyspace, mover: StorageNode.state(node).mover };
    const world = { client, clock: systemClock, timers: systemTimers, signal };
    const problem = await this.#catchUp.run({ ...world, ...own });
    const remedy = "run `cadastre node can-stop` before you stop another sidecar";
    if (problem !== undefined) logger.warn("readyWithoutCopies", { problem, remedy });
  }

  /** Only such a sidecar loads the ready store. */
  async #openState(): Promise<KeptState> {
    const { dataDir, logger } = this.#options;
    const { KeptState } = await import("./state/kept-state.ts");
    const log = new LogLimit(logger, systemClock);
    const problem = "the service wrote to a cadastre-state URL after its response, without effect";
    const onLateWrite = (): void => log.warn("lateStateWrite", "", { problem });
    const diversion = (): Error | undefined => {
      const error = this.#proxyCheck.error(this.#upstream.address);
      if (error !== undefined) this.#fail(error);
      return error;
    };
    const folder = defined(dataDir, "a sidecar with state has a directory");
    return KeptState.open(folder, { onLateWrite, diversion });
  }

  /** If a planned restart were a fault, ranges would leave, and restart their next owner too. */
  get #problem(): string | undefined {
    return this.#guard.isReplacing ? undefined : this.#health.problem;
  }

  #addHooks(node: StorageNode, hooksPath: string): void {
    const { logger, routing } = this.#options;
    const [health, log] = [this.#health, new LogLimit(logger, systemClock)];
    const warn = (error: unknown): void =>
      log.warn("hookFailed", "", { problem: toError(error).message });
    const own = { keyspace: routing.keyspace, upstream: this.#upstream, hooksPath, health, warn };
    const onIncomingWanted = (): void => StorageNode.reportNow(node);
    const options = { ...this.#options, ...own, onIncomingWanted };
    StorageNode.add(node, (ranges) => {
      const isPastFlush = ({ rangeId, signal }: OwnedRange): boolean =>
        signal.aborted || (ranges.inUse(rangeId)?.state.phase ?? "released") === "released";
      return (this.#hooks = new Hooks({ ...options, isPastFlush }, ranges));
    });
    this.#hooks?.onService(health.state ?? "gone");
  }

  /** Why the service's requests, or its calls to its state, could go past this sidecar. */
  async #bypass(): Promise<Error | undefined> {
    const { allowBypass, http, listen, upstream: given } = this.#options;
    if (this.#health.state !== "ready") return undefined;
    const { address: upstream } = this.#upstream;
    const proxied = this.#state && this.#proxyCheck.error(upstream);
    if (proxied !== undefined || allowBypass === true) return proxied;
    const hasVariables = given === undefined;
    const isServing = this.#node !== undefined;
    return bypassError({ upstream, own: [listen, http], hasVariables, isServing });
  }

  async #watchBypass(): Promise<void> {
    for (const { signal } = this.#left; !signal.aborted;) {
      await sleep(systemTimers, BYPASS_EVERY_MS, signal);
      const bypass = signal.aborted ? undefined : await this.#bypass();
      if (bypass !== undefined) return this.#fail(bypass);
    }
  }

  #restart(): void {
    const { drainMs, logger } = this.#options;
    const limitMs = drainMs + Math.max(RESTART_MS, 3 * this.#firstStartMs);
    this.#supervisor?.restart();
    this.#restartTimer = setTimeout(() => {
      if (!this.#guard.isReplacing) return;
      logger.warn("waitingForService", { problem: this.#health.problem });
      this.#guard.onDown();
      this.#node?.checkHealth();
    }, limitMs).unref();
  }

  #onDown(crash: string | undefined): void {
    if (crash !== undefined) {
      [this.#crash, this.#isCrashEnded] = [crash, false];
      this.#guard.onDown();
      this.#report();
    }
    this.#health.onAbsent(crash ?? "the service is restarting");
    this.#node?.checkHealth();
  }

  #onCrashEnded(): void {
    const node = this.#node;
    this.#isCrashEnded = true;
    if (node !== undefined) StorageNode.faults(node).onEnded((ids) => node.seat.release(ids));
  }

  #onHealth(state: ServiceState): void {
    const { logger } = this.#options;
    if (state === "ready") {
      logger.info("serviceReady", { upstream: this.#upstream.address });
      clearTimeout(this.#restartTimer);
      this.#crash = undefined;
      this.#guard.onReady();
      this.#report();
    } else if (!this.#guard.isReplacing && (this.#crash === undefined || state !== "gone"))
      logger.warn("waitingForService", { problem: this.#health.problem });
    if (this.#node === undefined) return;
    this.#hooks?.onService(state);
    this.#node.checkHealth();
  }

  #onHang(): void {
    const [{ logger }, problem] = [this.#options, this.#health.hang];
    const remedy = "give --health-path, so that the ranges of a hung service go to another";
    if (problem === undefined) logger.info("serviceAnswers");
    else logger.warn("serviceHung", { problem, remedy });
    this.#report();
  }

  #report(): void {
    const why = this.#crash ?? this.#health.hang;
    const fault = why === undefined ? undefined : { why, isCrash: this.#crash !== undefined };
    if (this.#node !== undefined) StorageNode.faults(this.#node).set(fault);
  }
}

// What a sidecar says when its stop has lost flushes.

/** Logs every range, and returns the error with which to exit. undefined: there are none. */
function reportLostFlushes(logger: Logger, lost: readonly RangeFields[]): Error | undefined {
  if (lost.length === 0) return undefined;
  for (let at = 0; at < lost.length; at += RANGES_PER_LINE) {
    const some = lost.slice(at, at + RANGES_PER_LINE);
    const ranges = some.map(({ rangeId }) => rangeId).join();
    logger.error("flushLost", { ranges, spans: some.map(({ span }) => spanText(span)).join() });
  }
  const named = lost
    .slice(0, NAMED_MAX)
    .map(({ rangeId }) => rangeId)
    .join(", ");
  const more = lost.length > NAMED_MAX ? ` and ${lost.length - NAMED_MAX} more in the log` : "";
  const ranges = `${lost.length === 1 ? "range" : "ranges"} ${named}${more}`;
  return new CliError({
    message: `the service did not flush ${ranges}, so unsaved changes may be lost`,
    remedy:
      "signal only the sidecar (with systemd, KillMode=mixed), and make sure that the " +
      "releasing hook succeeds within --drain",
  });
}
