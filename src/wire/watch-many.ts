/**
 * The messages of Directory.WatchMany: steps of watches with ids, and their frames or ends. What is
 * wrong with the request of one watch is said under its id, and ends no stream.
 */

import { defined } from "../base/assert.ts";
import { failed, ok, type Result } from "../base/result.ts";
import type { Refusal, WatchFrame, WatchRequest } from "./api.ts";
import { type Codec, Flaw, uint64 } from "./codec.ts";
import { watchFrame, watchRequest } from "./convert-directory.ts";
import { delimited } from "./encoded-routes.ts";
import { type MethodRow, methodRow } from "./methods.ts";
import { serviceOf } from "./public-protos.ts";
import { invalidField } from "./refusal.ts";
import type { In, Out } from "./shapes.ts";
import { refusalToRpcStatus, streamedRefusal } from "./status-details.ts";

export type WatchStep = { readonly id: number } & (
  | { readonly kind: "start"; readonly request: Result<WatchRequest, Refusal> }
  | { readonly kind: "taken"; readonly frames: number }
  | { readonly kind: "cancel" }
);

export interface StreamedFrame {
  readonly id: number;
  readonly outcome: Result<WatchFrame, Refusal>;
}

const watchId = uint64();

const step: Codec<WatchStep, In<"WatchManyRequest">, Out<"WatchManyRequest">> = {
  toProto: (value) => {
    const id = watchId.toProto(value.id);
    switch (value.kind) {
      case "start":
        return { id, start: value.request.ok ? watchRequest.toProto(value.request.value) : null };
      case "taken":
        return { id, taken: value.frames };
      case "cancel":
        return { id, cancel: true };
    }
  },
  fromProto: (wire) => {
    const id = watchId.fromProto(wire.id);
    if (id instanceof Flaw) return id.within("id");
    if (wire.step === undefined) return new Flaw("is missing", "step");
    switch (wire.step) {
      case "start": {
        const asked = watchRequest.fromProto(wire.start);
        const request = asked instanceof Flaw ? failed(invalidField(asked)) : ok(asked);
        return { id, kind: "start", request };
      }
      case "taken":
        return { id, kind: "taken", frames: wire.taken ?? 0 };
      case "cancel":
        return wire.cancel === true ? { id, kind: "cancel" } : new Flaw("must be true", "cancel");
    }
  },
};

const answer: Codec<StreamedFrame, In<"WatchManyResponse">, Out<"WatchManyResponse">> = {
  toProto: ({ id, outcome }) => ({
    id: watchId.toProto(id),
    ...(outcome.ok
      ? { frame: watchFrame.toProto(outcome.value) }
      : { end: refusalToRpcStatus(outcome.error) }),
  }),
  fromProto: (wire) => {
    const id = watchId.fromProto(wire.id);
    if (id instanceof Flaw) return id.within("id");
    if (wire.end) return { id, outcome: failed(streamedRefusal(wire.end)) };
    const frame = watchFrame.fromProto(wire.frame);
    return frame instanceof Flaw ? frame.within("frame") : { id, outcome: ok(frame) };
  },
};

const loaded = defined(serviceOf("cadastre.v1.Directory")["WatchMany"], "the proto has WatchMany");
/** Field number and "length-delimited", as the message has it. */
const FRAME = (2 << 3) | 2;

export const WATCH_MANY: MethodRow<WatchStep, StreamedFrame> = methodRow(
  loaded,
  false,
  step,
  answer,
);

/** The answer with a frame that is encoded already, once for all its watchers (law 22). */
export function frameOfWatch(id: number, frame: Buffer): Buffer {
  return Buffer.concat([loaded.responseType.serialize({ id }), delimited(FRAME, frame)]);
}
