/**
 * One server through all its processes. Faults know nothing of each other, so its starts and kills
 * take turns here: it never runs twice, nor while somebody is at its files. A process may end by
 * itself only with words that a fault of its disk excuses.
 */

import path from "node:path";
import type { RealCluster } from "../kit/processes/cluster.ts";
import { sweepWallClock } from "../kit/processes/wall-clock.ts";
import type { Tmpfs } from "./host/tmpfs.ts";
import { ServerLog } from "./checks/server-log.ts";
import type { Violation } from "./checks/violation.ts";

export type Processes = Pick<
  RealCluster,
  "dataDir" | "dir" | "isRunning" | "pid" | "signal" | "startServer"
>;

/** Of one process. */
export interface Life {
  readonly pid: number;
  /** Aborted when SIGKILL was sent. */
  readonly killed: AbortController;
  /** All that it said has been heard by then. */
  readonly ended: Promise<void>;
}

/** For a failure of the world; a bug has another. */
const EXIT_FAILED = 1;

export class ChaosServer {
  readonly id: number;
  readonly log: ServerLog;
  readonly dataDir: string;
  readonly clockFile: string;
  readonly stallFile: string;
  /** Where its data are, if not on the common disk. */
  tmpfs: Tmpfs | undefined;
  readonly #processes: Processes;
  readonly #violations: Violation[];
  #life: Life | undefined;
  #onEnded: () => void = () => {};
  #turn: Promise<unknown> = Promise.resolve();
  #isRetired = false;
  #isAiling = false;

  constructor(options: {
    readonly id: number;
    readonly processes: Processes;
    readonly logFolder: string;
    /** Of all servers, in the order in which they are found. */
    readonly violations: Violation[];
  }) {
    const { id, logFolder, processes, violations } = options;
    this.id = id;
    this.log = new ServerLog(logFolder, id, (line) => this.accuse(`logs ${line}`));
    this.dataDir = processes.dataDir(id);
    this.clockFile = path.join(processes.dir, `s${id}.clock`);
    this.stallFile = path.join(processes.dir, `s${id}.stall`);
    this.#processes = processes;
    this.#violations = violations;
  }

  /** undefined: it is down. */
  get life(): Life | undefined {
    return this.#processes.isRunning(this.id) ? this.#life : undefined;
  }

  get isRetired(): boolean {
    return this.#isRetired;
  }

  /** A fault is at its disk, and no other may be: each would spoil the other's evidence. */
  get isAiling(): boolean {
    return this.#isAiling;
  }

  /** Until `recover`; meanwhile errors that match are no violations. */
  ail(excused?: RegExp): void {
    this.#isAiling = true;
    this.log.excuse(excused);
  }

  recover(): void {
    this.#isAiling = false;
    this.log.excuse(undefined);
  }

  accuse(what: string): void {
    this.#violations.push({ check: "servers", what: `server ${this.id} ${what}` });
  }

  /** Unless it runs, or has gone for good. */
  start(): Promise<void> {
    return this.#inTurn(() => this.#start());
  }

  kill(): Promise<void> {
    return this.#inTurn(() => this.#kill());
  }

  restart(whileDown: () => Promise<void> | void): Promise<void> {
    return this.#inTurn(async () => {
      await this.#kill();
      if (!this.#isRetired) await whileDown();
      await this.#start();
    });
  }

  async retire(): Promise<void> {
    this.#isRetired = true;
    await this.kill();
    this.tmpfs?.release();
    this.tmpfs = undefined;
  }

  onEnded(code: number | null, signal: NodeJS.Signals | null): void {
    const isKilled = signal === "SIGKILL" && this.#life?.killed.signal.aborted === true;
    const isExcused = code === EXIT_FAILED && this.log.hasComplained;
    const how = signal ?? `exit code ${code}`;
    if (!isKilled && !isExcused) this.accuse(`has ended by itself (${how})`);
    this.log.end();
    this.#onEnded();
  }

  #inTurn(run: () => Promise<void>): Promise<void> {
    const mine = this.#turn.then(run);
    this.#turn = mine.catch(() => {});
    return mine;
  }

  async #start(): Promise<void> {
    if (this.#isRetired || this.life !== undefined) return;
    await this.#life?.ended;
    await this.#processes.startServer(this.id);
    const pid = this.#processes.pid(this.id);
    const gone = new Promise<void>((resolve) => (this.#onEnded = resolve));
    const ended = gone.then(() => sweepWallClock(pid));
    this.#life = { pid, killed: new AbortController(), ended };
  }

  async #kill(): Promise<void> {
    this.#processes.signal(this.id, "SIGKILL");
    this.#life?.killed.abort();
    await this.#life?.ended;
  }
}
