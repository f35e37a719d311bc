/**
 * The processes of a service, as its watchdog finds and kills them (decision 0101). Below a
 * subreaper, they are exactly its descendants. Without one, orphans go to the system's init, and
 * are recognized by the marker variable, by their session, or because they were seen earlier.
 */

import { setTimeout as delay } from "node:timers/promises";
import {
  opaqueEntry,
  type ProcessEntry,
  type ProcessId,
  type ProcessTable,
  sendSignal,
} from "./process-table.ts";
import { SERVICE_MARKER, type Survivor, WATCHDOG_MARKER } from "./protocol.ts";

/** A process that waits for a disk may not stop soon. It is killed after so many looks anyway. */
const FREEZE_LOOKS_MAX = 5;
const LOOK_MS_MAX = 50;

export interface TreeOptions {
  readonly table: ProcessTable;
  readonly mark: string;
  /** The subreaper's process id, while there is one. */
  readonly reaper: () => number | undefined;
  readonly signal?: typeof sendSignal;
}

export class ProcessTree {
  readonly #options: TreeOptions;
  readonly #signal: typeof sendSignal;
  /** The start time of each member at the last look. */
  #known = new Map<number, string>();
  /** The command, until its session is found empty. After that the system may reuse its id. */
  #leader: ProcessId | undefined;
  /** What an earlier watchdog has left is not below our subreaper. */
  #mayHaveLeftovers = true;

  constructor(options: TreeOptions) {
    this.#options = options;
    this.#signal = options.signal ?? sendSignal;
  }

  onStarted(leader: ProcessId): void {
    this.#leader = leader;
  }

  adopt({ pid, start }: ProcessId): void {
    this.#known.set(pid, start);
  }

  /** The living processes of the service. */
  members(): readonly ProcessEntry[] {
    const found = this.#look();
    // One look can miss a process that gets another parent meanwhile.
    return found.length > 0 ? found : this.#look();
  }

  /** Resolves as soon as all are dead, or after `limitMs` to those that are not. */
  async kill(limitMs: number): Promise<readonly Survivor[]> {
    const endMs = performance.now() + limitMs;
    let members = await this.#freeze();
    for (let waitMs = 1; members.length > 0; waitMs = Math.min(waitMs + 1, LOOK_MS_MAX)) {
      const survivors = members.map(({ name, pid }) => {
        return { name, pid, isDenied: this.#signal(pid, "SIGKILL") === "denied" };
      });
      if (waitMs > 1 && performance.now() >= endMs) return survivors;
      await delay(survivors.every(({ isDenied }) => isDenied) ? limitMs / 4 : waitMs);
      members = this.members();
    }
    this.#mayHaveLeftovers = false;
    return [];
  }

  /** A stopped process cannot fork, and still shows as the parent of what it has forked. */
  async #freeze(): Promise<readonly ProcessEntry[]> {
    for (let looks = 1; ; looks++) {
      const members = this.members();
      const running = members.filter(
        ({ isStopped, pid }) => !isStopped && this.#signal(pid, "SIGSTOP") !== "denied",
      );
      if (running.length === 0 || looks === FREEZE_LOOKS_MAX) return members;
      await delay(1);
    }
  }

  #look(): readonly ProcessEntry[] {
    const reaper = this.#mayHaveLeftovers ? undefined : this.#options.reaper();
    const all = this.#options.table.list(reaper);
    if (all === undefined) return this.#ownGroup();
    const entries = new Map(all.map((entry) => [entry.pid, entry]));
    const { marked, watchdogs } = this.#readMarkers(reaper === undefined ? entries : new Map());
    // The sidecar itself is marked if a leftover has started it. It and its ancestors are spared.
    for (let pid = process.pid; entries.has(pid);) {
      const parent = entries.get(pid)?.parent ?? 0;
      entries.delete(pid);
      if (pid !== process.ppid) watchdogs.delete(pid);
      pid = parent;
    }
    watchdogs.add(process.pid).add(reaper ?? process.pid);
    const ownSession = this.#ownSession(all);
    const members = new Map<number, ProcessEntry>();
    const isMember = ({ parent, pid, session, start }: ProcessEntry): boolean =>
      watchdogs.has(parent) ||
      members.has(parent) ||
      members.has(session) ||
      session === ownSession ||
      marked.has(pid) ||
      this.#known.get(pid) === start;
    for (let size = -1; size < members.size;) {
      size = members.size;
      for (const [pid, entry] of entries) {
        if (!watchdogs.has(pid) && isMember(entry)) members.set(pid, entry);
      }
    }
    this.#known = new Map([...members].map(([pid, { start }]) => [pid, start]));
    return [...members.values()];
  }

  #ownSession(all: readonly ProcessEntry[]): number | undefined {
    const leader = this.#leader;
    const isReused = all.some(({ pid, start }) => pid === leader?.pid && start !== leader.start);
    if (isReused || !all.some(({ session }) => session === leader?.pid)) this.#leader = undefined;
    return this.#leader?.pid;
  }

  /** Without a table of processes, only the command's process group is within reach. */
  #ownGroup(): readonly ProcessEntry[] {
    if (this.#leader && this.#signal(-this.#leader.pid, 0) === "gone") this.#leader = undefined;
    return this.#leader ? [opaqueEntry(-this.#leader.pid, process.pid)] : [];
  }

  /** Finds the processes with our mark, or with that of a dead sidecar of the same identity. */
  #readMarkers(
    entries: ReadonlyMap<number, ProcessEntry>,
  ): Record<"marked" | "watchdogs", Set<number>> {
    const { mark: own, table } = this.#options;
    const found = { marked: new Set<number>(), watchdogs: new Set<number>() };
    if (entries.size === 0) return found;
    const isOurs = (mark: string): boolean => {
      const [identity, pid, start] = mark.split(".");
      if (mark === own || !own.startsWith(`${identity}.`)) return mark === own;
      return entries.get(Number(pid))?.start !== start;
    };
    const environmentOf = table.environments();
    for (const pid of entries.keys()) {
      for (const word of environmentOf(pid)) {
        if (!word.startsWith("CADASTRE_")) continue;
        const [name, marks = ""] = word.split("=");
        if (name === SERVICE_MARKER && marks.split(",").some(isOurs)) found.marked.add(pid);
        if (name === WATCHDOG_MARKER && isOurs(marks)) found.watchdogs.add(pid);
      }
    }
    return found;
  }
}
