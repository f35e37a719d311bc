/**
 * Decides which of a service's processes get SIGTERM, and when. The service should get it exactly
 * once, because many take a second one for "quit now". Some wrappers forward it and others do not,
 * and the system does not say which. So the top of the tree is signalled first, and any other
 * process only when it seems to have been passed over. We signal no process twice.
 */

import { type ProcessEntry, SHELL_NAME } from "./process-table.ts";

/** Time for an orphan to show that the signal which killed its parent has reached it too. */
const SAME_SIGNAL_MS = 100;
/** Time for an orphan whose parent may have forwarded the signal before it exited. */
const FORWARDED_MS = 1_000;

export interface Traits {
  readonly handlesTerm: boolean;
  readonly holdsPort: boolean;
}

type Watched = ProcessEntry & Traits & { isSettled?: true; orphanedMs?: number };

export interface StopOptions {
  readonly limitMs: number;
  /** The command's own process group. */
  readonly group: number | undefined;
  readonly traitsOf: (entry: ProcessEntry) => Traits;
}

export class GracefulStop {
  readonly #options: StopOptions;
  /** The processes as they were before the first signal. */
  readonly #first: ReadonlyMap<number, Watched>;
  readonly #later = new Set<number>();

  constructor(members: readonly ProcessEntry[], options: StopOptions) {
    this.#options = options;
    this.#first = new Map(members.map((one) => [one.pid, { ...one, ...options.traitsOf(one) }]));
  }

  /** Those of the living members that must get SIGTERM now, `nowMs` after the stop began. */
  due(members: readonly ProcessEntry[], nowMs: number): readonly ProcessEntry[] {
    const { limitMs, traitsOf } = this.#options;
    const living = new Set(members.map(({ pid }) => pid));
    return members.filter((entry) => {
      const was = this.#first.get(entry.pid);
      if (was?.start !== entry.start) {
        // A process that was started during the stop may be doing the service's last work.
        if (nowMs < limitMs / 2 || living.has(entry.parent)) return false;
        return this.#later.size < this.#later.add(entry.pid).size;
      }
      if (!living.has(was.parent)) was.orphanedMs ??= nowMs;
      const dueMs = this.#dueMs(was);
      if (was.isSettled || nowMs < dueMs) return false;
      was.isSettled = true;
      if (dueMs === 0) return true;
      // A process that has closed its port or dropped its handler is stopping already.
      const { handlesTerm, holdsPort } = traitsOf(entry);
      return (handlesTerm || !was.handlesTerm) && (holdsPort || !was.holdsPort);
    });
  }

  /** 0: no other process can have signalled this one. */
  #dueMs({ group, handlesTerm, orphanedMs, parent: parentPid }: Watched): number {
    const [parent, halfMs] = [this.#first.get(parentPid), this.#options.limitMs / 2];
    if (parent === undefined) return 0;
    if (orphanedMs === undefined) {
      // A shell runs its trap only after the foreground command has ended. Any other parent that
      // has put its child into another process group is a supervisor, and is left to do its work.
      const hasTrap = parent.handlesTerm && SHELL_NAME.test(parent.name);
      return hasTrap || group === this.#options.group ? halfMs : Infinity;
    }
    if (!handlesTerm || (!parent.handlesTerm && parent.isSettled)) return 0;
    const waitMs = parent.handlesTerm ? Math.min(FORWARDED_MS, halfMs) : SAME_SIGNAL_MS;
    return orphanedMs + waitMs;
  }
}
