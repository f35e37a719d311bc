/**
 * The writes of a proxy's callers that may have run without their caller knowing (law 56). A retry
 * under the same id may reach another owner, which runs it unless this proxy states its age.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import type { Clock } from "../../client/ports.ts";
import { keyToHeader } from "../../request/claim.ts";
import { routeOf } from "../../request/operation.ts";
import { UnknownOutcomes } from "../../routes/unknown-outcomes.ts";
import type { Call } from "./call.ts";

export interface Write {
  readonly call: Call;
  readonly key: Bytes;
  readonly operationId: string;
  /** When the call arrived, less the age that its caller has stated. */
  readonly firstSentMs: number;
}

export class EarlierWrites {
  readonly #clock: Clock;
  readonly #unknown: UnknownOutcomes;
  /** By name, in the order of arrival: the writes under a chosen id that have not ended. */
  readonly #open = new Map<string, Set<Write>>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#unknown = new UnknownOutcomes(clock);
  }

  /** Calls `deliver`, which resolves with undefined once a service's response has begun. */
  async follow<Failure>(
    write: Write,
    deliver: () => Promise<Failure | undefined>,
  ): Promise<Failure | undefined> {
    const { call } = write;
    const whenHeard = call.isIdChosen ? this.#begin(write) : undefined;
    let isAnswered = false;
    try {
      const failure = await deliver();
      isAnswered = failure === undefined;
      return failure;
    } finally {
      // Status 502 tells the caller even an id that the proxy has made.
      if (!isAnswered) this.#end(write, mayHaveReached(call) || call.hasMetEarlier);
      else void whenHeard?.then((isHeard) => this.#end(write, !isHeard));
    }
  }

  /** The time since an earlier call of the same operation that may have run. 0: there is none. */
  ageOf(write: Write): number {
    if (!write.call.isIdChosen) return 0;
    const name = nameOf(write);
    const endedAgeMs = this.#unknown.ageOf(name);
    for (const other of this.#open.get(name) ?? []) {
      if (other === write) break;
      if (mayHaveReached(other.call)) return Math.max(endedAgeMs, this.#sinceSent(other));
    }
    return endedAgeMs;
  }

  /** Resolves when the response has closed, with whether all of it was sent. */
  #begin(write: Write): Promise<boolean> {
    const { response } = write.call.reply;
    const name = nameOf(write);
    this.#open.set(name, (this.#open.get(name) ?? new Set<Write>()).add(write));
    return new Promise((resolve) => {
      write.call.onClosed = () => resolve(response.writableFinished);
    });
  }

  #end(write: Write, isUnknown: boolean): void {
    const name = nameOf(write);
    if (isUnknown) this.#unknown.remember(name, this.#sinceSent(write));
    const open = this.#open.get(name);
    open?.delete(write);
    if (open?.size === 0) this.#open.delete(name);
  }

  #sinceSent({ firstSentMs }: Write): number {
    return Math.max(1, Math.ceil(this.#clock.nowMs() - firstSentMs));
  }
}

function mayHaveReached({ mayHaveRun, upstream }: Call): boolean {
  return mayHaveRun || upstream !== undefined;
}

/** It has no credentials, because a caller may renew its own between two attempts. */
function nameOf({ call, key, operationId }: Write): string {
  return `${operationId} ${keyToHeader(key)} ${routeOf(call)}`;
}
