/** What the clients of one round have asked and were told, for the judge. Bounded by the round. */

import { Operations } from "../../sim/operations.ts";
import { Calls } from "../calls.ts";
import type { ReadSeen, WatchSeen } from "./judge.ts";
import type { Violation } from "./violation.ts";

/** Of a minute there are a third as many. Beyond it nothing is read any more. */
const READS_MAX = 60_000;

export class RoundHistory {
  readonly calls: Calls = new Calls();
  readonly operations: Operations = new Operations(() => performance.now());
  readonly reads: ReadSeen[] = [];
  readonly watches: WatchSeen[] = [];
  /** Found while the round was under way. */
  readonly violations: Violation[] = [];
  /** When the last grant was answered that stands in the log. */
  grantedAtMs = 0;

  get isFull(): boolean {
    return this.reads.length >= READS_MAX;
  }

  /** The newest revision that anybody was told of. */
  get toldRevision(): number {
    let told = 0;
    for (const { answer } of this.reads) told = Math.max(told, answer.header.revision);
    for (const operation of this.operations.list) {
      const { revision = 0 } = operation.kind === "lookup" ? operation : revisionIn(operation);
      told = Math.max(told, revision);
    }
    return told;
  }
}

function revisionIn({ outcome }: { readonly outcome: object }): { readonly revision?: number } {
  return outcome;
}
