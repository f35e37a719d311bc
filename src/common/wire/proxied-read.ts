/**
 * What another server has answered to a read of the public API, as bytes between the two: the
 * answer as the client gets it, or the refusal with its details.
 */

import { failed, type Result } from "../base/result.ts";
import type { Refusal } from "./api.ts";
import type { MethodRow } from "./rpc.ts";
import { detailsToRefusal, refusalToDetailBytes } from "./status-details.ts";

/** The first byte. */
const ANSWER = 0;
const REFUSAL = 1;

type Row<Answer> = Pick<MethodRow<unknown, Answer>, "encodeAnswer" | "decodeAnswer">;

export function outcomeToBytes<Answer>(
  outcome: Result<Answer, Refusal>,
  row: Row<Answer>,
): Uint8Array {
  const bytes = outcome.ok ? row.encodeAnswer(outcome.value) : refusalToDetailBytes(outcome.error);
  return Buffer.concat([Buffer.of(outcome.ok ? ANSWER : REFUSAL), bytes]);
}

/** undefined: it is neither. */
export function bytesToOutcome<Answer>(
  bytes: Uint8Array,
  row: Row<Answer>,
): Result<Answer, Refusal> | undefined {
  const rest = bytes.subarray(1);
  if (bytes[0] === ANSWER) return row.decodeAnswer(rest);
  const refusal = bytes[0] === REFUSAL ? detailsToRefusal(rest) : undefined;
  return refusal === undefined ? undefined : failed(refusal);
}
