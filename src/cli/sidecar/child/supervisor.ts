/**
 * Runs a sidecar's service: starts its command, starts it again after a crash or when asked to, and
 * stops it. Two runs never overlap, because each begins when the last one is known to be dead.
 */

import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { printableLine } from "../../../common/base/text/printable.ts";
import type { Logger } from "../../../directory/replica/ports.ts";
import { splitAddress } from "../../../directory/server/config/schema.ts";
import { systemTimers } from "../../../directory/server/transport/system.ts";
import { Retry } from "../../../library/client/retry.ts";
import { linkAborts, onAbort } from "../../../library/client/wait.ts";
import { toError } from "../../../library/request/errors.ts";
import { CliError } from "../../messages/failure.ts";
import { firstAnswering, freePort, isStillOpen, LOOPBACK, loopbackAddresses } from "./ports.ts";
import type { ProcessId } from "./process-table.ts";
import { type Command, type Means, SERVICE_MARKER, type Survivor } from "./protocol.ts";
import { hasOneOutput } from "./service-output.ts";
import { spawnFailure, watchdogRemedy } from "./spawn-failure.ts";
import { markOf, systemMeans, Watchdog } from "./watchdog.ts";

const RESTART_DELAYS = { firstMs: 100, maxMs: 30_000 };
/** After a run of this length, the delay before a restart begins at its shortest again. */
const STEADY_MS = 30_000;
const PORT_LOOK_MS = 20;
const SLOW_START_MS = 10_000;
const REMAINS_DELAYS = { firstMs: 10, maxMs: 1_000 };
/** What remains of a run is logged after this time, and a stopping sidecar waits no longer. */
const REMAINS_MS = 1_000;
const STAY_IN_FOREGROUND = "if the command makes itself a daemon, keep it in the foreground";
const RUN_DIRECTLY =
  "give the service's own program after --, without docker run, systemctl or sudo";

export interface SupervisorOptions {
  readonly command: Command;
  /** Where the service listens. undefined: it gets a free port at each start. */
  readonly upstream: string | undefined;
  /** How long the service gets between SIGTERM and SIGKILL. */
  readonly stopMs: number;
  readonly logger: Logger;
  /** Default: the best that this system has. */
  readonly means?: Means;
  /** The command is about to be spawned, so all that its process reads is read after this call. */
  readonly onStarting?: () => void;
  /** A new process accepts connections at `address`. */
  readonly onListening: () => void;
  /** The process has crashed, or is being stopped. It must get no further request. */
  readonly onDown: (crash: string | undefined) => void;
  /** Every process of a crashed run is known to be dead, and its port is closed. */
  readonly onCrashEnded: () => void;
}

interface Run {
  readonly watchdog: Watchdog;
  /** Resolves when the command's own process has ended, with a phrase that says how. */
  readonly exited: Promise<string>;
  readonly addresses: readonly string[];
}

/** Why a run cannot be taken for dead. */
interface Remains {
  readonly problem: string;
  readonly remedy: string;
}

export class Supervisor {
  /** Where the latest process has listened. */
  address: string;
  crashCount = 0;
  readonly #options: SupervisorOptions;
  readonly #stopping = new AbortController();
  readonly #means: Means;
  readonly #mark: string;
  #watchdog: Watchdog | undefined;
  #leader: ProcessId | undefined;
  /** The address at which the last run may still answer. */
  #openAddress: string | undefined;
  #hasWarnedOfReach = false;
  #endRun: (() => void) | undefined;
  #running: Promise<void> | undefined;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#means = options.means ?? systemMeans();
    this.#mark = markOf(options.command.identity ?? randomUUID(), this.#means);
    this.address = options.upstream ?? `${LOOPBACK}:0`;
  }

  /** Throws a CliError if the first run cannot begin. Later failures are logged and tried again. */
  async start(): Promise<void> {
    const first = this.#begin();
    this.#running = first
      .then(
        (run) => this.#supervise(run),
        () => {},
      )
      .then(() => this.#watchdog?.close());
    await first;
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
        if (await this.#untilDead()) onCrashEnded();
      }
    }
  }

  async #begin(): Promise<Run> {
    const { command, logger, onStarting, upstream } = this.#options;
    this.#openAddress = upstream;
    // An earlier sidecar may have been killed together with its watchdog.
    const left = await this.#kill();
    if (left !== undefined) {
      const message = `the service was not started, because ${left.problem}`;
      throw new CliError({ message, remedy: left.remedy });
    }
    const watchdog = this.#livingWatchdog();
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
    const marks = [command.env[SERVICE_MARKER], this.#mark].filter(Boolean).join(",");
    const env = { ...command.env, ...own, [SERVICE_MARKER]: marks };
    const exited = new Promise<string>((resolve) => (watchdog.onExit = resolve));
    const run = { command: { ...command, env }, hasOneOutput: hasOneOutput() };
    onStarting?.();
    const leader = await watchdog.call("start", run);
    if (typeof leader === "string") throw spawnFailure(command, leader);
    // If the watchdog was lost just now, the command may run all the same. That is a crash.
    if (leader === undefined) watchdog.onExit("has lost its watchdog process");
    else logger.info("serviceStarted", { servicePid: leader.pid, upstream: addresses[0] });
    this.#leader = leader;
    return { watchdog, exited, addresses };
  }

  /** Resolves when the whole run has ended, or the sidecar stops. False: it has crashed. */
  async #attend(run: Run): Promise<boolean> {
    const { logger, onCrashEnded, onDown, stopMs } = this.#options;
    const over = linkAborts(this.#stopping.signal);
    this.#endRun = () => over.abort();
    const asked = new Promise<undefined>((resolve) => {
      if (over.signal.aborted) resolve(undefined);
      else onAbort(over.signal, () => resolve(undefined));
    });
    void this.#awaitPort(run, over.signal);
    const how = await Promise.race([asked, run.exited]);
    over.abort();
    over.release();
    if (how === undefined) {
      onDown(undefined);
      if ((await run.watchdog.call("terminate", stopMs)) === false) {
        const problem = `it still ran ${stopMs} ms after SIGTERM; make it exit on that signal`;
        logger.warn("serviceKilled", { problem });
      }
      // A survivor makes this a crash, so that the ranges are not handed over while it runs.
      let crash: string | undefined;
      const isDead = await this.#untilDead((problem) => onDown((crash = problem)));
      if (isDead && crash !== undefined) onCrashEnded();
      return true;
    }
    const [isDead, problem] = [this.#untilDead(), `the service ${how}`];
    this.crashCount++;
    const advice = how.endsWith(" code 0") ? { remedy: STAY_IN_FOREGROUND } : {};
    logger.warn("serviceCrashed", { servicePid: this.#leader?.pid, problem, ...advice });
    onDown(problem);
    if (await isDead) onCrashEnded();
    return false;
  }

  /** Kills the last run, and waits until it is known to be dead. False: the sidecar stops first. */
  async #untilDead(onRemains?: (problem: string) => void): Promise<boolean> {
    const startMs = performance.now();
    let logged: string | undefined;
    for (let waitMs = REMAINS_DELAYS.firstMs; ; waitMs *= 2) {
      const remains = (await this.#kill()) ?? (await this.#openPort());
      if (remains === undefined) return true;
      if (performance.now() - startMs >= REMAINS_MS) {
        const problem = `${remains.problem}, so the service cannot start again`;
        if (logged === undefined) onRemains?.(problem);
        if (logged !== problem)
          this.#options.logger.error("serviceNotEnded", { ...remains, problem });
        logged = problem;
        if (this.#stopping.signal.aborted) return false;
      }
      await delay(Math.min(waitMs, REMAINS_DELAYS.maxMs));
    }
  }

  async #kill(): Promise<Remains | undefined> {
    let cause: string;
    try {
      const watchdog = this.#livingWatchdog();
      const survivors = await watchdog.call("kill", { leader: this.#leader });
      if (survivors !== undefined) return survivors[0] && remainsOf(survivors[0]);
      cause = watchdog.failure ?? "it has ended";
    } catch (error) {
      cause = toError(error).message;
    }
    const problem = `the watchdog process does not run (${cause})`;
    return { problem, remedy: watchdogRemedy(cause) };
  }

  async #openPort(): Promise<Remains | undefined> {
    const address = this.#openAddress;
    if (address === undefined || !(await isStillOpen(address))) return undefined;
    const problem = `a process that the sidecar cannot end still answers at ${address}`;
    return { problem, remedy: `stop it, and ${RUN_DIRECTLY}` };
  }

  #livingWatchdog(): Watchdog {
    if (this.#watchdog !== undefined && this.#watchdog.failure === undefined) return this.#watchdog;
    void this.#watchdog?.close();
    return (this.#watchdog = new Watchdog(this.#mark, this.#means));
  }

  async #awaitPort({ addresses, watchdog }: Run, over: AbortSignal): Promise<void> {
    const { logger, onListening, upstream } = this.#options;
    const remedy =
      upstream === undefined
        ? "if it does not listen on $PORT, give its address with --upstream"
        : "check --upstream";
    const problem =
      `the service has not opened ${addresses[0]} yet, ` +
      `and must listen before it calls its sidecar; ${remedy}`;
    const timer = setTimeout(() => logger.warn("waitingForService", { problem }), SLOW_START_MS);
    let address: string | undefined;
    while (address === undefined && !over.aborted) {
      await delay(PORT_LOOK_MS);
      address = await firstAnswering(addresses);
    }
    clearTimeout(timer);
    if (address === undefined || over.aborted) return;
    this.address = this.#openAddress = address;
    const isOwned = watchdog.call("ownsPort", splitAddress(address).port);
    onListening();
    // The port also has no owner among the service's processes if they have only just crashed.
    if ((await isOwned) !== false || !(await isStillOpen(address))) return;
    if (over.aborted || this.#hasWarnedOfReach) return;
    this.#hasWarnedOfReach = true;
    logger.warn("serviceOutOfReach", {
      problem:
        `the sidecar cannot end the process that answers at ${address}, because it is ` +
        "another user's or does not descend from the command",
      remedy: RUN_DIRECTLY,
    });
  }
}

function remainsOf({ isDenied, name, pid }: Survivor): Remains {
  const who = `process ${pid} (${printableLine(name)}) of the last run`;
  return isDenied
    ? { problem: `${who} belongs to another user`, remedy: `stop it, and ${RUN_DIRECTLY}` }
    : { problem: `${who} has survived SIGKILL`, remedy: "check the disk or mount that it uses" };
}
