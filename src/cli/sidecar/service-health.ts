/**
 * Health of the service behind a sidecar (law 39). The port says whether the service's process
 * exists, and the health path whether it works. A service that is slow to accept connections, or
 * that answers other requests while a health check waits, is healthy (law 40).
 */

import { EventEmitter } from "node:events";
import { connect } from "node:net";
import { toError } from "../../library/request/errors.ts";
import { limited, linkAborts, sleep, Waker } from "../../library/client/wait.ts";
import { splitAddress } from "../../directory/server/config/schema.ts";
import { systemTimers } from "../../directory/server/transport/system.ts";
import { callService, type Upstream } from "./call-service.ts";

const PROBE_EVERY_MS = 1_000;
const PROBE_UNREADY_EVERY_MS = 250;
/** The least time between two probes, however many requests fail. */
const PROBE_GAP_MS = 50;
/** Silence is counted in waits of this length, so a pause of this process does not pass for it. */
const LOOK_MS = 100;
const PORT_PATIENCE_MS = 5_000;
const ABSENT: readonly unknown[] = ["ECONNREFUSED", "EHOSTUNREACH", "ENETUNREACH", "ENOTFOUND"];

/** "unready": its health path reports a failure. "silent": a probe gets no answer. */
export type ServiceState = "ready" | "unready" | "silent" | "gone";

export interface ServiceHealthOptions {
  readonly upstream: Upstream;
  readonly healthPath?: string | undefined;
  readonly healthTimeoutMs: number;
  /** A longer timeout for the moment. A single-threaded service is silent while it flushes. */
  readonly patienceMs?: () => number;
  /** Probes the port as often as it may, so that even a quick restart is noticed. */
  readonly watchesRestarts: boolean;
  readonly signal: AbortSignal;
}

interface HealthEvents {
  change: [state: ServiceState];
  /** `hang` has changed. */
  hang: [];
}

export class ServiceHealth extends EventEmitter<HealthEvents> {
  /** Undefined until the first probe has ended. */
  state: ServiceState | undefined;
  /** Undefined while the service is ready. */
  problem: string | undefined = "the service has not answered yet";
  /** Without a health path: why the service looks hung. It may only be busy, so it stays ready. */
  hang: string | undefined;
  readonly #options: ServiceHealthOptions;
  readonly #portWaker = new Waker();
  readonly #pathWaker = new Waker();
  #answeredAtMs = 0;
  #instance: string | undefined;
  /** Some servers never close a connection that has brought no request. */
  #closesProbes = false;
  #wasSilent = false;
  #isAbsent = false;
  /** Without a health path: the child has opened its port, and has read no connection yet. */
  #isStarting = false;

  constructor(options: ServiceHealthOptions) {
    super();
    this.#options = options;
  }

  /** Probes until the signal aborts. */
  async run(): Promise<void> {
    const { healthPath, watchesRestarts } = this.#options;
    const portEveryMs = watchesRestarts ? 0 : PROBE_EVERY_MS;
    await Promise.all([
      this.#repeat(this.#portWaker, portEveryMs, () => this.#probePort()),
      healthPath === undefined
        ? undefined
        : this.#repeat(this.#pathWaker, PROBE_EVERY_MS, () => this.#probePath(healthPath)),
    ]);
  }

  /** The service has answered a request or a hook. */
  readonly onAnswer = (): void => {
    this.#answeredAtMs = performance.now();
    this.#noteReading();
  };

  /** The sidecar's own child is not listening, so whatever answers at its address is not it. */
  onAbsent(problem: string): void {
    this.#isAbsent = false;
    this.#become("gone", problem);
    this.#isAbsent = true;
    this.#instance = undefined;
  }

  /**
   * The child has opened its port. Gunicorn does so before its workers have loaded the application,
   * and a request that waits in its backlog cannot go to another owner. So a probe comes first.
   */
  onPresent(): void {
    this.#isAbsent = false;
    this.#isStarting = this.#options.healthPath === undefined;
    this.#portWaker.wake();
    this.#pathWaker.wake();
  }

  /** A request or a hook has failed. One broken connection proves nothing, so probes decide. */
  readonly onError = (error: unknown): void => {
    this.#noteAbsence(error);
    this.#portWaker.wake();
    this.#pathWaker.wake();
  };

  async #repeat(waker: Waker, everyMs: number, probe: () => Promise<void>): Promise<void> {
    const { signal } = this.#options;
    while (!signal.aborted) {
      if (!this.#isAbsent) await probe();
      await sleep(systemTimers, PROBE_GAP_MS, signal);
      const delayMs = this.state === "ready" ? everyMs : Math.min(everyMs, PROBE_UNREADY_EVERY_MS);
      await waker.pause(systemTimers, delayMs, signal);
    }
  }

  /**
   * Waits for the service to close too, so that probes do not fill a busy service's backlog. A
   * silent service that has never closed a probe may be hung, or may be waiting for a request. The
   * next probe tells which, because it brings one.
   */
  async #probePort(): Promise<void> {
    const { healthPath, signal, upstream } = this.#options;
    const startMs = performance.now();
    const asks = this.#wasSilent && !this.#closesProbes;
    let isConnected = false;
    const socket = connect(splitAddress(upstream.address), () => {
      isConnected = true;
      if (asks) socket.write(`OPTIONS * HTTP/1.1\r\nHost: ${upstream.address}\r\n\r\n`);
      socket.resume().end();
      if (healthPath === undefined && !this.#isStarting) this.#become("ready");
    });
    socket.on("error", (error) => this.#noteAbsence(error));
    const closed = new Promise((resolve) => socket.once("close", resolve));
    if (asks) socket.once("data", this.onAnswer);
    const { kind } = await limited(closed, systemTimers, PORT_PATIENCE_MS, signal);
    const isClosed = socket.readableEnded;
    this.#closesProbes ||= !asks && isClosed;
    socket.destroy();
    const isWatched = healthPath === undefined && (this.state === "ready" || this.#isStarting);
    // A port that closes resets the connections in its backlog, which nobody has read.
    const isUnread = kind === "timedOut" || (this.#isStarting && isConnected && !isClosed);
    this.#wasSilent = isWatched && isUnread && this.#answeredAtMs < startMs;
    if (kind === "answered") return isClosed ? this.#noteReading() : this.#noteHang(undefined);
    if (this.#isStarting)
      return this.#become("silent", "the service has opened its port, but reads no connection yet");
    // A stall of this process would pass for the service's silence.
    const isOnTime = performance.now() - startMs < PORT_PATIENCE_MS + PROBE_EVERY_MS;
    if (this.#wasSilent && isOnTime && (asks || this.#closesProbes))
      this.#noteHang(`the service has read no connection for ${PORT_PATIENCE_MS} ms or more`);
  }

  #noteReading(): void {
    this.#noteHang(undefined);
    if (!this.#isStarting) return;
    this.#isStarting = false;
    this.#become("ready");
  }

  #noteHang(hang: string | undefined): void {
    if (hang === this.hang) return;
    this.hang = hang;
    this.emit("hang");
  }

  async #probePath(path: string): Promise<void> {
    const { healthTimeoutMs, signal, upstream } = this.#options;
    const probe = linkAborts(signal);
    try {
      const answer = callService(upstream, { path, signal: probe.signal });
      const timeoutMs = (): number => Math.max(healthTimeoutMs, this.#options.patienceMs?.() ?? 0);
      for (let silentMs = 0; silentMs < timeoutMs();) {
        const answeredAtMs = this.#answeredAtMs;
        const ended = await limited(answer, systemTimers, LOOK_MS);
        if (ended.kind === "answered") {
          const { headers, statusCode = 0 } = ended.value;
          return this.#judge(statusCode, headers["cadastre-instance"]?.toString());
        }
        silentMs = answeredAtMs === this.#answeredAtMs ? silentMs + LOOK_MS : 0;
      }
      this.#become("silent", `the service has answered nothing for ${healthTimeoutMs} ms`);
    } catch (error) {
      if (this.#noteAbsence(error)) return;
      // Some servers close the connection when a handler throws. They can still flush.
      const isSilent = performance.now() - this.#answeredAtMs >= healthTimeoutMs;
      this.#become(
        isSilent ? "silent" : "unready",
        `GET ${path} failed: ${toError(error).message}`,
      );
    } finally {
      probe.abort();
      probe.release();
    }
  }

  #judge(status: number, instance: string | undefined = this.#instance): void {
    if ((this.#instance ?? instance) !== instance) this.#become("gone", "the service restarted");
    this.#instance = instance;
    this.onAnswer();
    if (status < 400) this.#become("ready");
    else this.#become("unready", `GET ${this.#options.healthPath} answered ${status}`);
  }

  /** Returns whether the error shows that nothing listens at the service's address. */
  #noteAbsence(error: unknown): boolean {
    // A host name with several addresses fails with one error for each.
    const errors = error instanceof AggregateError ? (error.errors as unknown[]) : [error];
    const codes = errors.map((one) => (one as NodeJS.ErrnoException).code);
    const code = codes.find((one) => ABSENT.includes(one));
    if (code === undefined) return false;
    this.#become("gone", `nothing listens at ${this.#options.upstream.address} (${code})`);
    return true;
  }

  #become(state: ServiceState, problem?: string): void {
    if (this.#options.signal.aborted || this.#isAbsent) return;
    this.problem = problem;
    if (state === this.state) return;
    this.state = state;
    this.emit("change", state);
  }
}
