/**
 * Guards lookups that ask the server to hash. A server from before that feature ignores the request
 * field and answers for the unhashed bytes, so an answer without positions must not be used.
 */

import { failed, type Result } from "../base/result.ts";
import type { LookupAnswer, LookupBatchAnswer, Refusal } from "../wire/api.ts";
import { localRefusal } from "./errors.ts";

/** The refusal is TRANSIENT, because during an upgrade another server may be able to hash. */
export function hashedAnswer<Answer extends LookupAnswer | LookupBatchAnswer>(
  mustHash: boolean | undefined,
  call: Promise<Result<Answer, Refusal>>,
): Promise<Result<Answer, Refusal>> {
  if (mustHash !== true) return call;
  return call.then((answer) => {
    if (!answer.ok || hasPositions(answer.value)) return answer;
    const message = "the server is too old to hash keys; upgrade it, or hash with positionOf";
    return failed(localRefusal("TRANSIENT", message));
  });
}

function hasPositions(answer: LookupAnswer | LookupBatchAnswer): boolean {
  return ("route" in answer ? answer.position : answer.positions) !== undefined;
}
