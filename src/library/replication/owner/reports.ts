/**
 * An owner's reports about its copies. When a node fails, thousands of ranges report at once, so
 * the reports that come up during one call to a shard share the next.
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import { sleep } from "../../client/wait.ts";
import type { CopyRefusal, CopyReport } from "../../../common/wire/api.ts";
import { ignoreRefusal, type MoverContext } from "../ports.ts";

/** Short, so that a report does not arrive long after its cause has passed. */
const DEADLINE_MS = 2_000;
const GATHER_MS = 50;
const REPORTS_MAX = 500;
export const WHY_CHARS_MAX = 200;

export interface Outcome {
  /** undefined: the report was applied. */
  readonly refused: CopyRefusal | undefined;
  readonly revision: Revision;
}

interface Queued {
  readonly report: CopyReport;
  readonly resolve: (outcome: Outcome | undefined) => void;
}

export class Reports {
  readonly #with: MoverContext;
  readonly #queues = new Map<GroupId, Queued[]>();
  #gathering: Promise<void> | undefined;

  constructor(context: MoverContext) {
    this.#with = context;
  }

  /** Callers within a short time go on together, so that their reports share an entry. */
  gather(): Promise<void> {
    const { stopped, timers } = this.#with;
    this.#gathering ??= sleep(timers, GATHER_MS, stopped).then(() => (this.#gathering = undefined));
    return this.#gathering;
  }

  /** undefined: the directory did not answer. */
  send(group: GroupId, full: CopyReport): Promise<Outcome | undefined> {
    const report = { ...full, why: full.why?.slice(0, WHY_CHARS_MAX) };
    return new Promise((resolve) => {
      const queue = this.#queues.get(group);
      if (queue === undefined) this.#drain(group, [{ report, resolve }]).catch(this.#with.warn);
      else queue.push({ report, resolve });
    });
  }

  async #drain(group: GroupId, queue: Queued[]): Promise<void> {
    const { client, owner, stopped: signal, timers } = this.#with;
    this.#queues.set(group, queue);
    // The ranges of one hand-over are closed together, and none should wait for another's call.
    await new Promise<void>((resolve) => timers.afterReading(resolve));
    while (queue.length > 0) {
      const some = queue.splice(0, REPORTS_MAX);
      const request = { owner, group, reports: some.map(({ report }) => report) };
      const answer = await client.moves
        .reportCopies(request, { signal, deadlineMs: DEADLINE_MS })
        .catch(ignoreRefusal);
      for (const [at, { resolve }] of some.entries()) {
        resolve(answer && { refused: answer.refused[at], revision: answer.header.revision });
      }
    }
    this.#queues.delete(group);
  }
}
