// The cluster's own account of why a range is where it is, for the verbs that work without one
// through a router.
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import { CoordinationError } from "../../../library/client/errors.ts";
import type { ExplainRangeAnswer } from "../../../common/wire/api.ts";

/** undefined: the cluster cannot say, or the range is gone. */
export async function placementOfRange(
  client: Client,
  rangeId: string,
  call: CallOptions,
): Promise<ExplainRangeAnswer | undefined> {
  try {
    return await client.ownership.explainRange({ rangeId }, call);
  } catch (error) {
    const reason = error instanceof CoordinationError ? error.reason : undefined;
    if (reason === "DENIED" || reason === "NOT_FOUND") return undefined;
    throw error;
  }
}
