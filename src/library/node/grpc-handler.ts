/**
 * The adapter from a handler to a unary grpc-js method. The claim comes from the call's metadata,
 * so the service's own messages need no fields for Cadastre.
 */

import type {
  ClientUnaryCall,
  handleUnaryCall,
  requestCallback,
  ServerUnaryCall,
} from "@grpc/grpc-js";
import { patienceOf } from "../fence/grpc/unary.ts";
import { refusalToStatus } from "../../common/wire/status-details.ts";
import { headersToClaim } from "../claim.ts";
import { callTarget, type GrpcTarget } from "../routes.ts";
import type { Forward, RequestContext, RunOptions } from "./request.ts";
import type { RequestPath } from "./request-path.ts";

export type GrpcHandler<Request, Answer> = (
  context: RequestContext,
  call: ServerUnaryCall<Request, Answer>,
) => Answer | Promise<Answer>;

/** The options of `node.grpc`. */
export interface GrpcOptions<Request, Answer> extends Pick<RunOptions, "readOnly" | "serial"> {
  /** Calls the same method at the new owner after a move, as for `routes.grpc`. */
  readonly forward?:
    | ((to: GrpcTarget, request: Request, done: requestCallback<Answer>) => ClientUnaryCall)
    | undefined;
}

export function grpcHandler<Request, Answer>(
  path: RequestPath,
  handler: GrpcHandler<Request, Answer>,
  { forward: start, readOnly, serial }: GrpcOptions<Request, Answer>,
): handleUnaryCall<Request, Answer> {
  return (call, reply) => {
    const headers = call.metadata.getMap();
    const served = path.serve({ headers }, patienceOf(call), async (arrivedAtMs) => {
      const claim = headersToClaim(headers);
      if (!claim.ok) return claim;
      const forward: Forward<Answer> | undefined =
        start &&
        ((to) =>
          callTarget(
            { ...to, timeoutMs: patienceOf(call).timeoutMs ?? to.timeoutMs },
            (target, done) => start(target, call.request, done),
          ));
      const options = {
        scope: call.getPath(),
        readOnly,
        serial,
        forward,
        arrivedAtMs,
        ...patienceOf(call),
      };
      return path.run(claim.value, (context) => handler(context, call), options);
    });
    void served.then((result) => {
      if (result.ok) reply(null, result.value);
      else reply(refusalToStatus(result.error));
    });
  };
}
