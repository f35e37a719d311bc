/**
 * The messages of Ownership.Mutate: batches of encoded unary calls, and of their outcomes. What is
 * wrong with one call is reported under its id, and does not end the stream.
 */

import type { Refusal } from "../api.ts";
import { ITEMS_MAX } from "../limits.ts";
import { cached, type Codec, Flaw, present } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { string, uint32, UINT32_MAX, uint64, view } from "../protobuf/scalars.ts";
import { type MethodRow, methodRow, SERVICES } from "../rpc.ts";
import { streamedRefusalOr } from "../status-details.ts";

export interface StreamedCall {
  readonly id: number;
  readonly method: string;
  readonly timeoutMs: number;
  readonly request: Uint8Array;
}

/** Has a response or an error. */
export interface StreamedOutcome {
  readonly id: number;
  readonly response: Uint8Array | undefined;
  readonly error: Refusal | undefined;
}

/** A batch is closed once it has this many bytes, so that it is far below the message limits. */
export const BATCH_BYTES: number = 128 * 1024;

const call: Codec<StreamedCall> = message({
  id: uint64(),
  method: string,
  timeoutMs: uint32({ max: UINT32_MAX }),
  request: view,
});

const outcome: Codec<StreamedOutcome> = message(
  // Under overload, most outcomes are one and the same error.
  { id: uint64(), response: present(view), error: present(cached(streamedRefusalOr("UNCERTAIN"))) },
  ({ response, error }) => ((response ?? error) ? undefined : new Flaw("is missing", "outcome")),
);

export const MUTATION_STREAM: MethodRow<
  { readonly calls: readonly StreamedCall[] },
  { readonly outcomes: readonly StreamedOutcome[] }
> = methodRow(SERVICES.ownership, "Mutate", {
  // Each call needs the role of its own method.
  role: "reader",
  retry: "idempotent",
  request: message({ calls: list(call, { min: 1, max: ITEMS_MAX }) }),
  answer: message({ outcomes: list(outcome) }),
});
