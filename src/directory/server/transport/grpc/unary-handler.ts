/**
 * A unary call that arrives through grpc-js; most take the way of direct-unary.ts instead. grpc-js
 * sees bytes only, so that every conversion error is a refusal of ours.
 */

import type { sendUnaryData, ServerUnaryCall } from "@grpc/grpc-js";
import { CallScope } from "../../../../common/wire/call-scope.ts";
import { refusalToStatus } from "../../../../common/wire/status-details.ts";
import { timeLeftMs } from "./call-context.ts";
import { serveCall, type UnaryMethod } from "./serve-call.ts";
import { meterOf } from "./stream-meter.ts";

export function unaryHandler(
  method: UnaryMethod,
): (call: ServerUnaryCall<Buffer, Buffer>, reply: sendUnaryData<Buffer>) => void {
  return (call, reply) => {
    const meter = meterOf(call);
    if (meter.wasRefused) return;
    meter.takeRequest(call.request.length);
    const scope = new CallScope(timeLeftMs(call.getDeadline(), Date.now()), meter.caller);
    call.on("cancelled", () => scope.cancel());
    void serveCall(method, call.request, scope).then((served) => {
      scope.settle();
      const answer = meter.admitAnswer(method.row, served);
      if (answer.ok) reply(null, answer.value);
      else reply(refusalToStatus(answer.error));
    });
  };
}
