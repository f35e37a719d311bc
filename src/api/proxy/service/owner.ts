/**
 * A proxy's own node: admits a call and passes it to the service.
 *
 * `routes.fetch` sends a repeat beside any attempt that is slow, and expects the node to run the
 * operation once. We keep no responses, so we turn such repeats away, and the first attempt
 * answers.
 */

import { createHash } from "node:crypto";
import { Recent } from "../../../base/recent.ts";
import { failed, type Result } from "../../../base/result.ts";
import { localRefusal } from "../../../client/errors.ts";
import type { Clock } from "../../../client/ports.ts";
import type { Refusal } from "../../../wire/api.ts";
import type { CheckedClaim } from "../../claim.ts";
import { isReadMethod } from "../../http/answer.ts";
import type { Gate } from "../../node/gate.ts";
import type { Call } from "../caller/call.ts";
import type { Service } from "./service.ts";

/** This outlasts a repeat that was sent just before the first attempt was answered. */
const WRITE_KEPT_MS = 10_000;
const WRITES_KEPT = 100_000;

export interface OwnerParts {
  readonly nodeId: string;
  readonly gate: Gate;
  readonly clock: Clock;
}

export interface Waiter {
  readonly isAbandoned: boolean;
  readonly onAccepted: () => void;
}

export class Owner {
  readonly nodeId: string;
  readonly service: Service;
  readonly #parts: OwnerParts;
  readonly #running = new Set<string>();
  readonly #writtenAtMs = new Recent<string, number>(WRITES_KEPT);

  constructor(parts: OwnerParts, service: Service) {
    this.nodeId = parts.nodeId;
    this.service = service;
    this.#parts = parts;
  }

  /** Resolves when the response has begun. Until then the call counts toward `maxInFlight`. */
  serve(
    call: Call,
    claim: CheckedClaim,
    waiter?: Waiter,
    mayWait = true,
  ): Promise<Result<undefined, Refusal>> {
    const { gate } = this.#parts;
    const patience = { isAbandoned: () => call.isClosed || waiter?.isAbandoned === true };
    const start = async (): Promise<Result<undefined, Refusal>> => {
      const admit = () => gate.openPassage(claim, isReadMethod(call.method));
      let admitted = admit();
      if (!admitted.ok && mayWait) admitted = await gate.waiting.retry(admitted, admit, patience);
      if (!admitted.ok) return admitted;
      const passage = admitted.value;
      call.ownerId = this.nodeId;
      try {
        const outcome = await this.service.send(call, { passage, onAccepted: waiter?.onAccepted })
          .outcome;
        return outcome.ok ? outcome : failed(outcome.error.refusal);
      } catch (error) {
        passage.end();
        throw error;
      }
    };
    const arrival = {
      headers: call.request.headers,
      claim: { keyspace: claim.keyspace, key: claim.key },
    };
    return gate.limit(arrival, start, patience);
  }

  /** As `serve`, for a request of `routes.fetch`. */
  async serveOnce(call: Call, claim: CheckedClaim): Promise<Result<undefined, Refusal>> {
    const { clock } = this.#parts;
    const hash = createHash("sha256").update(`${claim.operationId} ${call.method} ${call.url} `);
    const name = hash.update(claim.key).digest("base64");
    if (this.#running.has(name)) {
      return failed(localRefusal("UNCERTAIN", "the operation is still running; repeat it later"));
    }
    if (clock.nowMs() - (this.#writtenAtMs.get(name) ?? -Infinity) < WRITE_KEPT_MS) {
      return failed(
        localRefusal(
          "EXPIRED_ID",
          "the service has had this operation, and a proxy keeps no responses",
        ),
      );
    }
    this.#running.add(name);
    let isAnswered = false;
    const onEnded = (): void => {
      this.#running.delete(name);
      const isSpent = isAnswered || (call.mayHaveRun && !call.isIdempotent);
      if (isSpent && !isReadMethod(call.method)) this.#writtenAtMs.set(name, clock.nowMs());
    };
    try {
      const result = await this.serve(call, claim);
      isAnswered = result.ok;
      return result;
    } finally {
      if (call.leg === undefined) onEnded();
      else call.afterLeg = onEnded;
    }
  }
}
