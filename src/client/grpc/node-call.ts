/**
 * One call to a storage node's own gRPC service, whatever its proto: with the answer, or with the
 * signal that {@link nextStep} is asked about. Repeats are the caller's, who keeps the
 * operation id.
 */

import type { ClientUnaryCall, requestCallback } from "@grpc/grpc-js";
import { failed, ok, type Result } from "../../base/result.ts";
import { fromGrpcError, refusalInError } from "../../wire/status-details.ts";
import type { Signal } from "../signals.ts";

/** What the signal says if no answer comes. */
export interface NodeCall {
  readonly address: string;
  /** Whether the method changes anything: without an answer it may have. */
  readonly mutates: boolean;
}

/**
 * `start` makes the call with a deadline of its own, and hands on the callback:
 *
 *     callNode({ address, mutates: true }, (done) => stub.put(request, { deadline }, done));
 *
 * Make the stub with `"grpc.enable_retries": 0`. Of a call that grpc-js has repeated only the last
 * attempt is known, so a write that was carried out could be said never to have been sent. Set
 * `"grpc.enable_http_proxy": 0` too, or `http_proxy` in the environment diverts the calls.
 */
export function callNode<Answer>(
  call: NodeCall,
  start: (done: requestCallback<Answer>) => ClientUnaryCall,
): Promise<Result<Answer, Signal>> {
  return new Promise((resolve) => {
    const started = start((error, answer) => {
      if (error === null && answer !== undefined) return resolve(ok(answer));
      const refusal = refusalInError(error);
      if (refusal !== undefined) return resolve(failed({ refusal, isAnswered: true }));
      // grpc-js knows the security of a call's connection if, and only if, it was put on one.
      const wasSent = started.getAuthContext() !== null;
      const meaning = fromGrpcError(error, { ...call, wasSent });
      resolve(failed({ refusal: meaning, isAnswered: false }));
    });
  });
}
