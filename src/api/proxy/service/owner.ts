/**
 * A proxy's own node: admits a call and passes it to the service.
 */

import { failed, type Result } from "../../../base/result.ts";
import type { Clock } from "../../../client/ports.ts";
import type { Refusal } from "../../../wire/api.ts";
import type { CheckedClaim } from "../../claim.ts";
import { isReadMethod } from "../../http/answer.ts";
import type { Gate } from "../../node/gate.ts";
import { routeOf } from "../../operation.ts";
import type { Call } from "../caller/call.ts";
import { type ServiceRun, ServiceRuns } from "./runs.ts";
import type { Service } from "./service.ts";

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
  readonly #runs: ServiceRuns;

  constructor(parts: OwnerParts, service: Service) {
    this.nodeId = parts.nodeId;
    this.service = service;
    this.#parts = parts;
    this.#runs = new ServiceRuns(parts.clock);
  }

  /** Resolves when the response has begun. Until then the call counts toward `maxInFlight`. */
  serve(
    call: Call,
    claim: CheckedClaim,
    waiter?: Waiter,
    mayWait = true,
  ): Promise<Result<undefined, Refusal>> {
    const begun = this.#runs.begin(call, claim);
    if (!begun.ok) return Promise.resolve(begun);
    const run = begun.value;
    const passing = this.#pass(call, claim, { mayWait, run, waiter });
    if (run === undefined) return passing;
    return passing.finally(() => {
      // A stream that only reads may stay open for ever, and its caller may open it again.
      const isOpen = call.leg !== undefined && !(call.leg.isStream && isReadMethod(call.method));
      if (run.isAnswered && isOpen) call.afterLeg = () => this.#runs.end(call, run);
      else this.#runs.end(call, run);
    });
  }

  #pass(
    call: Call,
    claim: CheckedClaim,
    {
      mayWait,
      run,
      waiter,
    }: { mayWait: boolean; run: ServiceRun | undefined; waiter: Waiter | undefined },
  ): Promise<Result<undefined, Refusal>> {
    const { gate } = this.#parts;
    const patience = { isAbandoned: () => call.isClosed || waiter?.isAbandoned === true };
    const options = {
      readOnly: isReadMethod(call.method),
      scope: routeOf(call),
      caller: call.caller,
      arrivedAtMs: gate.nowMs(),
    };
    const start = async (): Promise<Result<undefined, Refusal>> => {
      const admit = () => gate.openPassage(claim, options);
      let admitted = admit();
      if (!admitted.ok && mayWait) admitted = await gate.waiting.retry(admitted, admit, patience);
      if (!admitted.ok) return admitted;
      const passage = admitted.value;
      call.ownerId = this.nodeId;
      try {
        const outcome = await this.service.send(call, {
          passage,
          run,
          onAccepted: waiter?.onAccepted,
        }).outcome;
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
}
