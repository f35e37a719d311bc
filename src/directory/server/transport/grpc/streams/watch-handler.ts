/**
 * One server stream: a slot, the request out of its bytes, and a pump for its frames.
 */

import type { ServerWritableStream } from "@grpc/grpc-js";
import { failed } from "../../../../../common/base/result.ts";
import type { Refusal } from "../../../../../common/wire/api.ts";
import { refusal } from "../../../../../common/wire/refusal.ts";
import { refusalToStatus } from "../../../../../common/wire/status-details.ts";
import type { Admission } from "../admission.ts";
import { FramePump, type PumpOptions, type StreamRules } from "./frame-pump.ts";
import { shareFraming } from "../http2-internals.ts";
import { meterOf } from "../stream-meter.ts";

/** Small frames may gather, and the stream never just ends. */
export const WATCH_RULES: StreamRules = {
  admissionClass: "watch",
  unsentBytesMax: 64 * 1024,
  atEnd: refusal("TRANSIENT", "the stream ended; resume it at another server"),
};

/** Clients open these by themselves, so they must not use up the slots of ordinary watches. */
export const SHARD_MAP_RULES: StreamRules = {
  ...WATCH_RULES,
  admissionClass: "shardMapWatch",
  unsentBytesMax: 0,
};

/** The next state is asked for when the last one is sent: a slow reader gets the latest then. */
export const HEALTH_WATCH_RULES: StreamRules = {
  admissionClass: "healthWatch",
  unsentBytesMax: 0,
  atEnd: undefined,
};

export interface WatchHandlerOptions extends PumpOptions<unknown, unknown> {
  readonly admission: Admission;
  /** Where streams stand that whoever closes the server must end; others end by themselves. */
  readonly streams: Set<OpenStream> | undefined;
}

export interface OpenStream {
  /** Ends the stream with this refusal after the frame that is under way. */
  readonly end: (reason: Refusal) => void;
}

export function watchHandler(
  options: WatchHandlerOptions,
): (call: ServerWritableStream<Buffer, Buffer>) => void {
  const { row, admission, streams } = options;
  const { admissionClass } = options.rules;
  return (call) => {
    const meter = meterOf(call);
    if (meter.wasRefused) return;
    meter.takeRequest(call.request.length);
    const full = admission.enter(admissionClass, meter);
    const request = full === undefined ? row.decodeRequest(call.request) : failed(full);
    if (!request.ok) {
      if (full === undefined) admission.leave(admissionClass, meter.connection);
      call.emit("error", refusalToStatus(request.error));
      return;
    }
    shareFraming(call);
    const stream = new FramePump(
      {
        peer: call.getPeer(),
        meter,
        write: (frame, onTaken) => meter.write(call, frame, onTaken),
        finish: (ending) =>
          ending === "done" ? call.end() : call.emit("error", refusalToStatus(ending)),
      },
      options,
    );
    call.on("cancelled", () => stream.end(null));
    streams?.add(stream);
    // A reader that takes nothing holds what was written for it, whatever became of the stream.
    const isLeft = new Promise<void>((resolve) => call.on("cancelled", () => resolve()));
    const isOver = stream.run(request.value).then(() => streams?.delete(stream));
    void Promise.all([isLeft, isOver]).then(() =>
      admission.leave(admissionClass, meter.connection),
    );
  };
}
