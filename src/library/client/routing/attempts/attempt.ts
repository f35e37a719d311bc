/**
 * One call of an operation's `send`, with its timeout. The transport sees it as an
 * {@link AttemptControl}.
 */

import type { Result } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { localRefusal } from "../../errors.ts";
import type { Clock } from "../../ports.ts";
import type { Signal } from "../../signals.ts";
import type { CachedRoute } from "../map/packed-route.ts";
import type { AttemptControl, Destination } from "../types.ts";

/** A call that ends by its own deadline knows whether it was sent, so it is given time to. */
const OVERDUE_MS = 50;
/** No handler is slow enough to explain a failure that comes sooner than this. */
const PROMPT_FAILURE_MS = 250;

/** The `cause` with which a replica answers the repeat of a read that it is still running. */
export const STILL_RUNNING = "running";
/** The `cause` with which an owner refuses a repeat that it may not run. */
export const NO_RECEIPT = "receipt";
/** The `cause` with which a node denies a caller that has not proved it belongs to the cluster. */
export const NO_PROOF = "noProof";
/** The metadata with which an owner says that no attempt of the operation has run. */
export const UNSTARTED = "unstarted";

export class Attempt implements AttemptControl {
  readonly to: Destination;
  readonly sentMs: number;
  /** When it counts as unanswered, even if `send` has not returned. */
  endMs: number;
  /** When the last part of its response arrived. */
  progressMs: number = -Infinity;
  isSpare = false;
  isUnsent = false;
  /** It counts as accepted only because its caller has left. */
  isUnheard = false;
  readonly #clock: Clock;
  #cancel: (() => void) | undefined;
  #isAbandoned = false;

  constructor(to: Destination, clock: Clock) {
    this.to = to;
    this.sentMs = clock.nowMs();
    this.endMs = this.sentMs + to.timeoutMs + OVERDUE_MS;
    this.#clock = clock;
  }

  onAbandoned(cancel: () => void): void {
    if (this.#isAbandoned) cancel();
    else this.#cancel = cancel;
  }

  noteProgress(): void {
    this.progressMs = this.#clock.nowMs();
  }

  /**
   * Keeps the attempt open through a change of owner and past the deadline. It is for a request
   * that cannot be repeated, and `send` must then time it out itself.
   */
  keepOpen(): void {
    this.endMs = this.progressMs = Infinity;
  }

  abandon(): void {
    this.#isAbandoned = true;
    this.#cancel?.();
  }

  /** Whether the failure, which has just come, shows that the node is not at this address. */
  showsUnreachable({ isAnswered, refusal }: Signal): boolean {
    if (isAnswered) return refusal.reason === "WRONG_NODE";
    if (refusal.reason !== "TRANSIENT" && refusal.reason !== "UNCERTAIN") return false;
    const { connected } = refusal.metadata;
    if (connected !== undefined) return connected === "false";
    return this.#clock.nowMs() - this.sentMs < Math.min(PROMPT_FAILURE_MS, this.to.timeoutMs / 2);
  }
}

/** For an attempt that is abandoned now, and so can no longer be sent. */
export function givenUp({ isUnsent, to: { address } }: Attempt): Signal {
  if (!isUnsent) return noAnswer(address);
  const details = { metadata: { connected: "false" } };
  const refusal = localRefusal("TRANSIENT", `${address} did not accept a connection`, details);
  return { refusal, isAnswered: false };
}

export function noAnswer(address: string): Signal {
  return { refusal: localRefusal("UNCERTAIN", `${address} did not answer`), isAnswered: false };
}

/** Whether the response came from the node that the attempt was meant for. */
export function isOfNode(answer: Result<unknown, Signal>): boolean {
  return answer.ok || (answer.error.isAnswered && answer.error.refusal.reason !== "WRONG_NODE");
}

export function nowhereToSend({ descriptor: { rangeId }, nodeId }: CachedRoute): Refusal {
  const message =
    nodeId === undefined
      ? `nobody owns range ${rangeId}; check that a node of its keyspace runs, and see ` +
        `\`cadastre explain range ${rangeId}\``
      : `no address is known for ${nodeId}, the owner of range ${rangeId}; a worker has none, ` +
        "so serve requests with join({ address }) and give workers a keyspace of their own";
  return localRefusal("UNOWNED", message, { metadata: { rangeId } });
}
