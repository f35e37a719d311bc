/**
 * The messages of Directory.WatchMany: steps of watches with ids, and their frames or ends. What is
 * wrong with the request of one watch is said under its id, and ends no stream.
 */

import { failed, ok, type Result } from "../../base/result.ts";
import type { Refusal, WatchFrame, WatchRequest } from "../api.ts";
import { type Codec, Flaw, mapped, present, tolerant } from "../protobuf/codec.ts";
import { inferred } from "../protobuf/messages.ts";
import { LENGTH_DELIMITED, VARINT } from "../protobuf/reader.ts";
import { bool, uint32, UINT32_MAX, uint64 } from "../protobuf/scalars.ts";
import { WRITER } from "../protobuf/writer.ts";
import { type MethodRow, methodRow, requestOrInvalid, SERVICES } from "../rpc.ts";
import { watchFrame, watchRequest } from "../rpcs/watch.ts";
import { streamedRefusal } from "../status-details.ts";

export type WatchStep = { readonly id: number } & (
  | { readonly kind: "start"; readonly request: Result<WatchRequest, Refusal> }
  | { readonly kind: "taken"; readonly frames: number }
  | { readonly kind: "cancel" }
);

export interface StreamedFrame {
  readonly id: number;
  readonly outcome: Result<WatchFrame, Refusal>;
}

const step: Codec<WatchStep> = mapped(
  inferred({
    id: uint64(),
    start: present(tolerant(watchRequest)),
    taken: present(uint32({ max: UINT32_MAX })),
    cancel: present(bool),
  }),
  ({ id, start, taken, cancel }) => {
    if (start !== undefined) return { id, kind: "start", request: requestOrInvalid(start.value) };
    if (taken !== undefined) return { id, kind: "taken", frames: taken };
    if (cancel === undefined) return new Flaw("is missing", "step");
    return cancel ? { id, kind: "cancel" } : new Flaw("must be true", "cancel");
  },
  (value) => ({
    id: value.id,
    start: value.kind === "start" && value.request.ok ? value.request : undefined,
    taken: value.kind === "taken" ? value.frames : undefined,
    cancel: value.kind === "cancel" || undefined,
  }),
);

const answer: Codec<StreamedFrame> = mapped(
  inferred({ id: uint64(), frame: present(watchFrame), end: present(streamedRefusal) }),
  ({ id, frame, end }) => {
    if (end !== undefined) return { id, outcome: failed(end) };
    return frame === undefined ? new Flaw("is missing", "frame") : { id, outcome: ok(frame) };
  },
  ({ id, outcome }) => ({
    id,
    frame: outcome.ok ? outcome.value : undefined,
    end: outcome.ok ? undefined : outcome.error,
  }),
);

export const WATCH_MANY: MethodRow<WatchStep, StreamedFrame> = methodRow(
  SERVICES.directory,
  "WatchMany",
  { role: "reader", request: step, answer },
);

const ID_TAG = 1 * 8 + VARINT;
const FRAME_TAG = 2 * 8 + LENGTH_DELIMITED;

/** The answer with a frame that is encoded already, once for all its watchers (law 22). */
export function frameOfWatch(id: number, frame: Buffer): Buffer {
  return WRITER.collect((writer) => {
    writer.varint(ID_TAG);
    writer.varint(id);
    writer.varint(FRAME_TAG);
    writer.bytes(frame);
  }, undefined);
}
