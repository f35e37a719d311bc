/**
 * Runs a sidecar's service: starts its command, starts it again after a crash or when asked to, and
 * stops it. Two runs never overlap, because each begins when the last one's group has ended.
 */

import { setTimeout as delay } from "node:timers/promises";
import { printableLine } from "../../../common/base/text/printable.ts";
import type { Logger } from "../../../directory/replica/ports.ts";
import { systemTimers } from "../../../directory/server/transport/system.ts";
import { Retry } from "../../../library/client/retry.ts";
import { linkAborts, onAbort } from "../../../library/client/wait.ts";
import { toError } from "../../../library/errors.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { firstAnswering, freePort, LOOPBACK, loopbackAddresses } from "./ports.ts";
import { type Command, ProcessGroup } from "./process-group.ts";

const RESTART_DELAYS = { firstMs: 100, maxMs: 30_000 };
/** After a run of this length, the delay before a restart begins at its shortest again. */
const STEADY_MS = 30_000;
const PORT_LOOK_MS = 20;
const SLOW_START_MS = 10_000;

export interface SupervisorOptions {
  readonly command: Command;
  /** Where the service listens. undefined: it gets a free port at each start. */
  readonly upstream: string | undefined;
  /** How long the service gets between SIGTERM and SIGKILL. */
  readonly stopMs: number;
  readonly logger: Logger;
  /** The command is about to be spawned, so all that its process reads is read after this call. */
  readonly onStarting?: () => void;
  /** A new process accepts connections at `address`. */
  readonly onListening: () => void;
  /** The process has crashed, or is being stopped. It must get no further request. */
  readonly onDown: (crash: string | undefined) => void;
  /** Nothing is left of a crashed process or its children. */
  readonly onCrashEnded: () => void;
}

interface Run {
  readonly group: ProcessGroup;
  readonly addresses: readonly string[];
}

export class Supervisor {
  /** Where the latest process has listened. */
  address: string;
  crashCount = 0;
  readonly #options: SupervisorOptions;
  readonly #stopping = new AbortController();
  #endRun: (() => void) | undefined;
  #running: Promise<void> | undefined;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.address = options.upstream ?? `${LOOPBACK}:0`;
  }

  /** Throws a CliError if the first run cannot begin. Later failures are logged and tried again. */
  async start(): Promise<void> {
    this.#running = this.#supervise(await this.#begin());
  }

  /** Stops the present process gracefully, and starts another at once. */
  restart(): void {
    this.#endRun?.();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #supervise(first: Run): Promise<void> {
    const { logger, onCrashEnded, onDown } = this.#options;
    const { signal } = this.#stopping;
    const retry = new Retry(RESTART_DELAYS, { timers: systemTimers }, signal);
    for (let run: Run | undefined = first; ;) {
      const startMs = performance.now();
      const isPlanned = run !== undefined && (await this.#attend(run));
      if (performance.now() - startMs >= STEADY_MS) retry.reset();
      if (!isPlanned) await retry.wait();
      if (signal.aborted) return;
      try {
        run = await this.#begin();
      } catch (error) {
        const problem = toError(error).message;
        run = undefined;
        logger.error("serviceNotStarted", { problem });
        onDown(problem);
        onCrashEnded();
      }
    }
  }

  async #begin(): Promise<Run> {
    const { command, logger, upstream } = this.#options;
    const port = upstream === undefined ? await freePort() : 0;
    const addresses = upstream === undefined ? loopbackAddresses(port) : [upstream];
    const taken = await firstAnswering(addresses);
    if (taken !== undefined) {
      throw new CliError({
        message: `another program already answers at ${taken}, so the service was not started`,
        remedy: "stop that program, or give the service another port",
      });
    }
    const own = upstream === undefined ? { HOST: LOOPBACK, PORT: String(port) } : {};
    this.#options.onStarting?.();
    const group = await ProcessGroup.start({ ...command, env: { ...command.env, ...own } }).catch(
      (error: NodeJS.ErrnoException) => {
        const cause = error.code === "ENOENT" ? "it was not found" : (error.code ?? error.message);
        const what = `cannot run ${printableLine(JSON.stringify(command.program))}: ${cause}`;
        throw usageError(what, "give a program after --, and then its arguments as separate words");
      },
    );
    logger.info("serviceStarted", { servicePid: group.id, upstream: addresses[0] });
    return { group, addresses };
  }

  /** Resolves when the run's whole group has ended. False: it has crashed. */
  async #attend({ addresses, group }: Run): Promise<boolean> {
    const { logger, onCrashEnded, onDown, stopMs } = this.#options;
    const over = linkAborts(this.#stopping.signal);
    this.#endRun = () => over.abort();
    const asked = new Promise<undefined>((resolve) => {
      if (over.signal.aborted) resolve(undefined);
      else onAbort(over.signal, () => resolve(undefined));
    });
    void this.#awaitPort(addresses, over.signal);
    const how = await Promise.race([asked, group.exited]);
    over.abort();
    over.release();
    if (how === undefined) {
      onDown(undefined);
      if (await group.stop(stopMs)) return true;
      const problem = `it still ran ${stopMs} ms after SIGTERM; make it exit on that signal`;
      logger.warn("serviceKilled", { problem });
      return true;
    }
    const [killed, problem] = [group.kill(), `the service ${how}`];
    this.crashCount++;
    logger.warn("serviceCrashed", { servicePid: group.id, problem });
    onDown(problem);
    await killed;
    onCrashEnded();
    return false;
  }

  async #awaitPort(addresses: readonly string[], over: AbortSignal): Promise<void> {
    const { logger, onListening, upstream } = this.#options;
    const remedy =
      upstream === undefined
        ? "if it does not listen on $PORT, give its address with --upstream"
        : "check --upstream";
    const problem = `the service has not opened ${addresses[0]} yet; ${remedy}`;
    const timer = setTimeout(() => logger.warn("waitingForService", { problem }), SLOW_START_MS);
    let address: string | undefined;
    while (address === undefined && !over.aborted) {
      await delay(PORT_LOOK_MS);
      address = await firstAnswering(addresses);
    }
    clearTimeout(timer);
    if (address === undefined || over.aborted) return;
    this.address = address;
    onListening();
  }
}
