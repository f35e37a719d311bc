/**
 * The adapter from a handler to a unary grpc-js method. The claim comes from the call's metadata,
 * so the service's own messages need no fields for Cadastre.
 */

import type { handleUnaryCall, ServerUnaryCall } from "@grpc/grpc-js";
import { refusalToStatus } from "../../wire/status-details.ts";
import { headersToClaim } from "../claim.ts";
import type { Gate, RequestContext, RunOptions } from "./gate.ts";

export type GrpcHandler<Request, Answer> = (
  context: RequestContext,
  call: ServerUnaryCall<Request, Answer>,
) => Answer | Promise<Answer>;

export function grpcHandler<Request, Answer>(
  gate: Gate,
  handler: GrpcHandler<Request, Answer>,
  { readOnly }: Pick<RunOptions, "readOnly">,
): handleUnaryCall<Request, Answer> {
  return (call, reply) => {
    const served = gate.serve(async () => {
      const claim = headersToClaim(call.metadata.getMap());
      if (!claim.ok) return claim;
      const options = { scope: call.getPath(), readOnly };
      return gate.run(claim.value, (context) => handler(context, call), options);
    });
    void served.then((result) => {
      if (result.ok) reply(null, result.value);
      else reply(refusalToStatus(result.error));
    });
  };
}
