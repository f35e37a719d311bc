/**
 * The queue of a sidecar's hooks. Jobs run a few at a time, and each starts only when the earlier
 * jobs for any of the same keys have ended.
 */

import { type Span, spansOverlap } from "../../common/base/span.ts";
import { HOOKS_AT_ONCE } from "./limits.ts";

/** Bounds the search for a job that can start, because thousands may wait behind a `reset`. */
const OVERTAKEN_MAX = 64;

interface Job {
  readonly span: Span;
  readonly isUrgent: boolean;
  readonly start: () => void;
}

export class SpanQueue {
  readonly #runningMax: number;
  readonly #urgent = new Set<Job>();
  readonly #waiting = new Set<Job>();
  readonly #running = new Set<Job>();

  constructor(runningMax: number = HOOKS_AT_ONCE) {
    this.#runningMax = runningMax;
  }

  /** An urgent job goes before those for other keys, and one may run beyond the limit. */
  run(span: Span, work: () => Promise<void>, isUrgent = false): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        this.#running.delete(job);
        this.#advance();
      };
      const job = { span, isUrgent, start: () => resolve(work().finally(end)) };
      const goesFirst = isUrgent && ![...this.#waiting].some((one) => spansOverlap(one.span, span));
      (goesFirst ? this.#urgent : this.#waiting).add(job);
      this.#advance();
    });
  }

  #advance(): void {
    const blocked: Job[] = [];
    for (const list of [this.#urgent, this.#waiting]) {
      for (const job of list) {
        const isExtra = job.isUrgent && ![...this.#running].some(({ isUrgent }) => isUrgent);
        const isFull = this.#running.size >= this.#runningMax && !isExtra;
        if (isFull || blocked.length > OVERTAKEN_MAX) return;
        const overlaps = ({ span }: Job): boolean => spansOverlap(span, job.span);
        if ([...this.#running].some(overlaps) || blocked.some(overlaps)) {
          blocked.push(job);
          continue;
        }
        list.delete(job);
        this.#running.add(job);
        job.start();
      }
    }
  }
}
