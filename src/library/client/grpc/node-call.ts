/**
 * One call to a storage node's own gRPC service, whatever its proto: with the answer, or with the
 * signal that {@link nextStep} is asked about. Repeats are the caller's, who keeps the
 * operation id.
 */

import {
  type ClientUnaryCall,
  type requestCallback,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { type OptionCheck, optionCheck } from "../../../common/base/text/unknown-options.ts";
import { fromGrpcError, refusalInError } from "../../../common/wire/status-details.ts";
import type { Signal } from "../signals.ts";

const warnOfUnknown: OptionCheck = optionCheck<NodeCall>("callNode", {
  address: true,
  mutates: true,
});

/** Describes a call to a storage node, for the signal that is returned if no response comes. */
export interface NodeCall {
  readonly address: string;
  /**
   * Whether the method changes anything. If so, a call without a response may have been applied.
   */
  readonly mutates: boolean;
}

/**
 * `start` must make the call with its own deadline, and pass the callback to the stub:
 *
 *     callNode({ address, mutates: true }, (done) => stub.put(request, { deadline }, done));
 *
 * Create the stub with `"grpc.enable_retries": 0`. When grpc-js retries a call, only its last
 * attempt is visible, so a write that was applied could be reported as never sent. Set
 * `"grpc.enable_http_proxy": 0` too, or `http_proxy` in the environment diverts the calls.
 */
export function callNode<Answer>(
  call: NodeCall,
  start: (done: requestCallback<Answer>) => ClientUnaryCall,
): Promise<Result<Answer, Signal>> {
  warnOfUnknown(call);
  return new Promise((resolve) => {
    const started = start((error, answer) => {
      if (error === null && answer !== undefined) return resolve(ok(answer));
      const refusal = refusalInError(error);
      if (refusal !== undefined) return resolve(failed({ refusal, isAnswered: true }));
      const wasSent = mayBeSent(started, error);
      const meaning = fromGrpcError(error, { ...call, wasSent });
      const metadata = { ...meaning.metadata, ...(!wasSent && { connected: "false" }) };
      resolve(failed({ refusal: { ...meaning, metadata }, isAnswered: false }));
    });
  });
}

/**
 * grpc-js knows the security of a call's connection once it was put on one. But it still sends a
 * call that was cancelled, or whose deadline had passed, as soon as it was made.
 */
function mayBeSent(call: ClientUnaryCall, error: ServiceError | null): boolean {
  if (call.getAuthContext() !== null || error?.code === status.CANCELLED) return true;
  if (error?.code !== status.DEADLINE_EXCEEDED) return false;
  return !/waiting for (name resolution|LB pick)/i.test(error.details);
}
