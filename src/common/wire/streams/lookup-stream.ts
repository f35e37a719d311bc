/**
 * The messages of Directory.LookupStream: batches of look-ups with ids, and their answers or
 * refusals. What is wrong with a batch is said under its id, and ends no stream.
 */

import { failed, ok, type Result } from "../../base/result.ts";
import type { LookupBatchAnswer, LookupBatchRequest, Refusal } from "../api.ts";
import { DEADLINE_MS_DEFAULT, DEADLINE_MS_MAX } from "../limits.ts";
import { Flaw, mapped, present, tolerant } from "../protobuf/codec.ts";
import { inferred } from "../protobuf/messages.ts";
import { uint32, uint64 } from "../protobuf/scalars.ts";
import { type MethodRow, methodRow, requestOrInvalid, SERVICES } from "../rpc.ts";
import { lookupBatchAnswer, lookupBatchRequest } from "../rpcs/lookups.ts";
import { streamedRefusal } from "../status-details.ts";

export interface StreamedLookups {
  readonly id: number;
  /** Time left to the caller. */
  readonly timeoutMs: number;
  readonly batch: Result<LookupBatchRequest, Refusal>;
}

export interface StreamedRoutes {
  readonly id: number;
  readonly outcome: Result<LookupBatchAnswer, Refusal>;
}

export const LOOKUP_STREAM: MethodRow<StreamedLookups, StreamedRoutes> = methodRow(
  SERVICES.directory,
  "LookupStream",
  {
    role: "reader",
    request: mapped(
      inferred({
        id: uint64(),
        timeoutMs: tolerant(uint32({ max: DEADLINE_MS_MAX })),
        batch: tolerant(lookupBatchRequest),
      }),
      ({ id, timeoutMs: { value: leftMs }, batch }) => ({
        id,
        timeoutMs: leftMs instanceof Flaw || leftMs === 0 ? DEADLINE_MS_DEFAULT : leftMs,
        batch: requestOrInvalid(leftMs instanceof Flaw ? leftMs.within("timeout_ms") : batch.value),
      }),
      ({ id, timeoutMs, batch }) => ({
        id,
        timeoutMs: { value: timeoutMs },
        batch: { value: batch.ok ? batch.value : new Flaw(batch.error.message) },
      }),
    ),
    answer: mapped(
      inferred({
        id: uint64(),
        batch: present(lookupBatchAnswer),
        refusal: present(streamedRefusal),
      }),
      ({ id, batch, refusal }) => {
        if (refusal !== undefined) return { id, outcome: failed(refusal) };
        return batch === undefined ? new Flaw("is missing", "batch") : { id, outcome: ok(batch) };
      },
      ({ id, outcome }) => ({
        id,
        batch: outcome.ok ? outcome.value : undefined,
        refusal: outcome.ok ? undefined : outcome.error,
      }),
    ),
  },
);
