/**
 * A unary method of a storage node's own gRPC service, from a function that answers or refuses. A
 * refusal travels as the contract says: the status of its reason, with ErrorInfo, RetryInfo and
 * descriptors in the details.
 */

import type { handleUnaryCall, ServerUnaryCall } from "@grpc/grpc-js";
import type { Result } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { refusalToStatus } from "../../../common/wire/status-details.ts";
import type { Patience } from "../guard/request-queue.ts";

/**
 * Adapts `serve` to a unary grpc-js handler. `serve` must return errors as values, never reject.
 * Its second argument is for `RequestQueue.run`.
 */
export function unary<Request, Answer>(
  serve: (request: Request, patience: Patience) => Promise<Result<Answer, Refusal>>,
): handleUnaryCall<Request, Answer> {
  return (call, reply) => {
    void serve(call.request, patienceOf(call)).then((result) => {
      if (result.ok) reply(null, result.value);
      else reply(refusalToStatus(result.error));
    });
  };
}

export function patienceOf(call: ServerUnaryCall<unknown, unknown>): Patience {
  return { timeoutMs: Number(call.getDeadline()) - Date.now(), isAbandoned: () => call.cancelled };
}
