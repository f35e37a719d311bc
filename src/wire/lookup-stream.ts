/**
 * The messages of Directory.LookupStream: batches of look-ups with ids, and their answers or
 * refusals. What is wrong with a batch is said under its id, and ends no stream.
 */

import { defined } from "../base/assert.ts";
import { failed, ok, type Result } from "../base/result.ts";
import type { LookupBatchAnswer, LookupBatchRequest, Refusal } from "./api.ts";
import { type Codec, Flaw, uint32, uint64 } from "./codec.ts";
import { lookupBatchAnswer, lookupBatchRequest } from "./convert-directory.ts";
import { delimited, encodeBatchAnswer } from "./encoded-routes.ts";
import type {
  LookupStreamResponse,
  LookupStreamResponse__Output,
} from "./generated/cadastre/v1/LookupStreamResponse.ts";
import { DEADLINE_MS_DEFAULT, DEADLINE_MS_MAX } from "./limits.ts";
import { type MethodRow, methodRow } from "./methods.ts";
import { messageOf, serviceOf } from "./public-protos.ts";
import { invalidField } from "./refusal.ts";
import type { In, Out } from "./shapes.ts";
import { refusalToRpcStatus, streamedRefusal } from "./status-details.ts";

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

const id = uint64();
const timeout = uint32({ max: DEADLINE_MS_MAX });

const request: Codec<StreamedLookups, In<"LookupStreamRequest">, Out<"LookupStreamRequest">> = {
  toProto: ({ batch, timeoutMs, ...lookups }) => ({
    id: id.toProto(lookups.id),
    timeoutMs: timeout.toProto(timeoutMs),
    batch: batch.ok ? lookupBatchRequest.toProto(batch.value) : null,
  }),
  fromProto: (wire) => {
    const ownId = id.fromProto(wire.id);
    if (ownId instanceof Flaw) return ownId.within("id");
    const timeoutMs = timeout.fromProto(wire.timeoutMs);
    const batch =
      timeoutMs instanceof Flaw
        ? timeoutMs.within("timeout_ms")
        : lookupBatchRequest.fromProto(wire.batch);
    return {
      id: ownId,
      timeoutMs: timeoutMs instanceof Flaw || timeoutMs === 0 ? DEADLINE_MS_DEFAULT : timeoutMs,
      batch: batch instanceof Flaw ? failed(invalidField(batch)) : ok(batch),
    };
  },
};

const answer: Codec<StreamedRoutes, In<"LookupStreamResponse">, Out<"LookupStreamResponse">> = {
  toProto: ({ outcome, ...routes }) => ({
    id: id.toProto(routes.id),
    ...(outcome.ok
      ? { batch: lookupBatchAnswer.toProto(outcome.value) }
      : { refusal: refusalToRpcStatus(outcome.error) }),
  }),
  fromProto: (wire) => {
    const ownId = id.fromProto(wire.id);
    if (ownId instanceof Flaw) return ownId.within("id");
    if (wire.outcome === "refusal" && wire.refusal) {
      return { id: ownId, outcome: failed(streamedRefusal(wire.refusal)) };
    }
    const batch = lookupBatchAnswer.fromProto(wire.batch);
    return batch instanceof Flaw ? batch.within("batch") : { id: ownId, outcome: ok(batch) };
  },
};

const answerProto = messageOf<LookupStreamResponse, LookupStreamResponse__Output>(
  "cadastre.v1.LookupStreamResponse",
);
/** Field number and "length-delimited", as the message has it. */
const BATCH = (2 << 3) | 2;

const generic: MethodRow<StreamedLookups, StreamedRoutes> = methodRow(
  defined(serviceOf("cadastre.v1.Directory")["LookupStream"], "the proto has a stream of look-ups"),
  false,
  request,
  answer,
);

export const LOOKUP_STREAM: MethodRow<StreamedLookups, StreamedRoutes> = {
  ...generic,
  encodeAnswer: (value) =>
    value.outcome.ok ? encodeRoutes(value.id, value.outcome.value) : generic.encodeAnswer(value),
};

/** The id by the serializer, the batch by what is known of its routes. */
function encodeRoutes(ownId: number, routes: LookupBatchAnswer): Buffer {
  const head = answerProto.serialize({ id: id.toProto(ownId) });
  return Buffer.concat([head, delimited(BATCH, encodeBatchAnswer(routes))]);
}
