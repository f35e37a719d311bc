/**
 * How an operation ends that no owner has served: with every attempt, and with what to do now.
 * The message says both on one line.
 */

import { foldFields } from "../../../common/base/text/folded.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { CoordinationError } from "../errors.ts";
import type { OperationId, RouteAttempt } from "./types.ts";

/**
 * What the caller should do. "retry": nothing was applied, and it may succeed later. "repeat": it
 * may have been applied, so retry only with this `operationId`. "check": it may have been applied,
 * and a retry will not reveal whether. "fail": nothing was applied, and a retry will not help.
 */
export type Advice = "retry" | "repeat" | "check" | "fail";

export interface RouteFailure {
  /** Begins the message. */
  readonly what: string;
  readonly last: Refusal;
  readonly advice: Advice;
  readonly attempts: readonly RouteAttempt[];
  readonly operationId: OperationId;
}

/** Of runs of like attempts, so that the message stays a line. */
const RUNS_SHOWN = 8;

/**
 * A routed operation failed. `reason` is that of the last attempt, and `outcome` says whether any
 * attempt may have been applied.
 */
export class RouteError extends CoordinationError {
  declare readonly attempts: readonly RouteAttempt[];
  readonly advice: Advice;
  readonly operationId: OperationId;

  constructor(failure: RouteFailure) {
    const { advice, attempts, last, operationId, what } = failure;
    const message = `${what} (${attemptsToText(attempts)}): ${last.message}; ${remedyOf(failure)}`;
    const outcome = advice === "repeat" || advice === "check" ? "unknown" : "notApplied";
    super({ refusal: { ...last, message }, outcome, attempts, requestId: undefined });
    this.advice = advice;
    this.operationId = operationId;
    foldFields<RouteError>(this, "operationId");
  }
}

function attemptsToText(attempts: readonly RouteAttempt[]): string {
  const runs: { readonly text: string; count: number }[] = [];
  for (const { address, epoch, nodeId, reason } of attempts) {
    const whom = nodeId === undefined ? "directory" : `${nodeId} at ${address}, epoch ${epoch}`;
    const text = `${whom}: ${reason}`;
    const last = runs.at(-1);
    if (last?.text === text) last.count++;
    else runs.push({ text, count: 1 });
  }
  const texts = runs.map(({ count, text }) => (count === 1 ? text : `${text} x${count}`));
  if (texts.length > RUNS_SHOWN) texts.splice(1, texts.length - RUNS_SHOWN + 1, "...");
  return texts.join(" -> ") || "no attempt";
}

function remedyOf({ advice, operationId: { clientId, sequence } }: RouteFailure): string {
  switch (advice) {
    case "retry":
      return "nothing was done, try again later";
    case "repeat":
      return `it may have been applied, retry it only as operation ${clientId}/${sequence}`;
    case "check":
      return "it may have been applied, read the data to find out";
    case "fail":
      return "nothing was done, and retrying will not help";
  }
}
