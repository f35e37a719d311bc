/**
 * A unary method of a storage node's own gRPC service, from a function that answers or refuses. A
 * refusal travels as the contract says: the status of its reason, with ErrorInfo, RetryInfo and
 * descriptors in the details.
 */

import type { handleUnaryCall } from "@grpc/grpc-js";
import type { Result } from "../../base/result.ts";
import type { Refusal } from "../../wire/api.ts";
import { refusalToStatus } from "../../wire/status-details.ts";

/**
 * Adapts `serve` to a unary grpc-js handler. `serve` must return errors as values, never reject.
 */
export function unary<Request, Answer>(
  serve: (request: Request) => Promise<Result<Answer, Refusal>>,
): handleUnaryCall<Request, Answer> {
  return (call, reply) => {
    void serve(call.request).then((result) => {
      if (result.ok) reply(null, result.value);
      else reply(refusalToStatus(result.error));
    });
  };
}
