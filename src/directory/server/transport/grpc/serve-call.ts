/**
 * One unary call, from the bytes of its request to those of its answer: admission, decoding, the
 * service, encoding. Every way in which a call can arrive ends here.
 */

import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { CallContext, Unary } from "../../../../common/wire/api-services.ts";
import { ANSWER_BYTES_MAX } from "../../../../common/wire/limits.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { MethodRow } from "../../../../common/wire/rpc.ts";
import { systemClock } from "../system.ts";
import type { Admission, AdmissionClass } from "./admission.ts";
import { type BugReports, bugToRefusal } from "./bugs.ts";
import { DelayedContext } from "./call-context.ts";
import type { CallSlices } from "./call-slices.ts";
import type { DecodedRequests } from "./decoded-requests.ts";

const WAITED_TOO_LONG = refusal(
  "OVERLOADED",
  "the call's time ran out in this server's queue; back off and try again",
  { metadata: { what: "queue delay" } },
);

export interface UnaryMethod {
  readonly row: MethodRow<unknown, unknown>;
  readonly service: Unary<unknown, unknown>;
  readonly admission: Admission;
  readonly admissionClass: AdmissionClass;
  readonly reports: BugReports;
  /** The JSON API has neither of these, because it admits only a few small calls. */
  readonly slices?: CallSlices;
  readonly decoded?: DecodedRequests;
}

/** Never rejects. */
export async function serveCall(
  { admission, admissionClass, decoded, reports, row, service, slices }: UnaryMethod,
  bytes: Uint8Array,
  arrived: CallContext,
): Promise<Result<Buffer, Refusal>> {
  const full = admission.enter(admissionClass, arrived);
  if (full !== undefined) return failed(full);
  const isLeaseTraffic = admissionClass === "keepsRanges";
  let extraCalls = 0;
  let charge: number | undefined;
  try {
    let context = arrived;
    const turn = slices?.turn(isLeaseTraffic);
    if (turn !== undefined) {
      const sinceMs = systemClock.nowMs();
      await turn;
      context = new DelayedContext(arrived, systemClock.nowMs() - sinceMs);
      if (context.timeoutMs <= 0 || context.isAbandoned?.() === true)
        return failed(WAITED_TOO_LONG);
    }
    const request = row.decodeRequest(bytes);
    if (!request.ok) return request;
    charge = decoded?.admit(request.value, isLeaseTraffic);
    if (decoded !== undefined && charge === undefined) return failed(decoded.noRoom);
    extraCalls = (row.parts?.count(request.value) ?? 1) - 1;
    admission.countExtra(extraCalls);
    const mask = row.masker?.(bytes);
    if (mask?.ok === false) return mask;
    const answer = await service(request.value, context);
    if (!answer.ok) return answer;
    const whole = row.encodeAnswer(answer.value);
    const encoded = mask?.value(whole) ?? whole;
    if (encoded.length <= ANSWER_BYTES_MAX) return ok(encoded);
    reports.logger.error("answerTooLarge", { path: row.path, bytes: encoded.length });
    const text = `the response has ${encoded.length} bytes; request smaller pages`;
    return failed(refusal("INTERNAL", text));
  } catch (error) {
    return failed(bugToRefusal(error, row.path, reports));
  } finally {
    decoded?.release(charge ?? 0);
    admission.countExtra(-extraCalls);
    admission.leave(admissionClass);
  }
}
