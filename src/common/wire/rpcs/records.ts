/**
 * An error as a value, and the codecs of the descriptors that it can carry and of routes
 * (proto/cadastre/v1/common.proto).
 */

import { described } from "../described.ts";
import type { Reason } from "../errors.ts";
import type { Descriptor, Route } from "../generated/messages.ts";
import type { Codec } from "../protobuf/codec.ts";

export type { RangeReplica } from "../generated/messages.ts";

/**
 * An error as a value, on both sides of the wire. `message` is one line with the cause and the
 * remedy. Every value that it names is also in `metadata`.
 */
export interface Refusal {
  readonly reason: Reason;
  readonly message: string;
  readonly metadata: Readonly<Record<string, string>>;
  /** With INVALID: the path of the field, using the proto's field names. */
  readonly field: string | undefined;
  readonly retryAfterMs: number | undefined;
  readonly descriptors: readonly Descriptor[];
}

export const descriptor: Codec<Descriptor> = described();

export const route: Codec<Route> = described();
