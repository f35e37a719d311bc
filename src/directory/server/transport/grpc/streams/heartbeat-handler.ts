/**
 * One Heartbeat stream on gRPC. It has one beat at a time, so its beats need no slots of their own,
 * and client work can never crowd them out (law 36).
 */

import type { ServerDuplexStream } from "@grpc/grpc-js";
import { ok, type Result } from "../../../../../common/base/result.ts";
import type { Refusal } from "../../../../../common/wire/api.ts";
import type { ApiServices, Caller } from "../../../../../common/wire/api-services.ts";
import { refusal } from "../../../../../common/wire/refusal.ts";
import {
  type Beat,
  BELL,
  HEARTBEAT,
  type HeartbeatStream,
  type OpenHeartbeat,
} from "../../../../../common/wire/streams/heartbeat.ts";
import type { Admission } from "../admission.ts";
import { type BugReports, bugToRefusal } from "../bugs.ts";
import type { CallSlices } from "../call-slices.ts";
import type { DecodedRequests } from "../decoded-requests.ts";
import { DuplexStream } from "./duplex-stream.ts";
import type { OpenStream } from "./watch-handler.ts";

export interface HeartbeatOptions {
  /** A router has none. */
  readonly open: OpenHeartbeat | undefined;
  readonly services: ApiServices;
  /** Checks a beat against the caller's credential. A server without TLS has no check. */
  readonly deny: ((beat: Beat, caller: Caller | undefined) => Refusal | undefined) | undefined;
  readonly admission: Admission;
  readonly decoded: DecodedRequests;
  readonly slices: CallSlices;
  readonly reports: BugReports;
  readonly streams: Set<OpenStream>;
}

/** This is transient, so that a router in a running node's list of servers does not end it. */
const NO_SERVER = refusal("TRANSIENT", "this is a router, which serves only the map; ask a server");
const TOO_EARLY = refusal(
  "INVALID",
  "a beat came before the last one's answer; send one at a time",
);

/** Of each list. So few take less of the heap than their stream does. */
export const TICKETS_WITHOUT_ROOM = 16;

export function heartbeatHandler(
  options: HeartbeatOptions,
): (call: ServerDuplexStream<Buffer, Buffer>) => void {
  const { admission, decoded, deny, open, reports, services, slices, streams } = options;
  return (call) => {
    let node: HeartbeatStream | undefined;
    const onOver = (): void => node?.close();
    const admissionClass = "heartbeat";
    const stream = DuplexStream.open(call, { admission, admissionClass, streams, onOver });
    if (stream === undefined) return;
    if (open === undefined) return stream.refuse(NO_SERVER);
    const { meter } = stream;
    const onBug = (bug: unknown): void => stream.refuse(bugToRefusal(bug, HEARTBEAT.path, reports));
    const ring = (): void => stream.write(HEARTBEAT.encodeAnswer(BELL), ignore);
    let [isBusy, isLast] = [false, false];
    const serve = async (bytes: Buffer): Promise<void> => {
      if (stream.isOver) return;
      if (isBusy) return stream.refuse(TOO_EARLY);
      isBusy = true;
      meter.keepRequest(bytes.length);
      const turn = slices.turn(true);
      if (turn !== undefined) await turn;
      if (stream.isOver) return;
      const admitted = admitBeat(bytes, decoded);
      if (!admitted.ok) return stream.refuse(admitted.error);
      const { beat, charge } = admitted.value;
      let answer;
      try {
        const denied = deny?.(beat, meter.caller);
        if (denied !== undefined) return stream.refuse(denied);
        node ??= open({ caller: meter.caller, services, ring, onBug });
        answer = await node.beat(beat);
      } finally {
        decoded.release(charge);
      }
      meter.keepRequest(-bytes.length);
      isBusy = false;
      if (!answer.ok) return stream.refuse(answer.error);
      if (!stream.isOver) stream.write(HEARTBEAT.encodeAnswer(answer.value), ignore);
      if (isLast) stream.finish();
    };
    call.on("data", (bytes: Buffer) => void serve(bytes).catch(onBug));
    call.on("end", () => {
      isLast = true;
      if (!isBusy) stream.finish();
    });
  };
}

/**
 * A beat is never refused for its size, because it carries a renewal. Without room it loses most of
 * its tickets and its optional lists, which the node sends again in a later beat.
 */
function admitBeat(
  bytes: Buffer,
  decoded: DecodedRequests,
): Result<{ readonly beat: Beat; readonly charge: number }, Refusal> {
  const read = HEARTBEAT.decodeRequest(bytes);
  if (!read.ok) return read;
  const beat = read.value;
  const charge = decoded.admit(
    [
      beat.done,
      beat.refused,
      beat.copies,
      beat.unready,
      beat.activity,
      beat.stored,
      beat.storedPage,
    ],
    true,
  );
  if (charge !== undefined) return ok({ beat, charge });
  const done = beat.done.slice(0, TICKETS_WITHOUT_ROOM);
  const refused = beat.refused.slice(0, TICKETS_WITHOUT_ROOM);
  const copies = beat.copies?.slice(0, TICKETS_WITHOUT_ROOM);
  const unready = beat.unready?.slice(0, TICKETS_WITHOUT_ROOM);
  const unread = { activity: undefined, stored: undefined, storedPage: undefined };
  return ok({ beat: { ...beat, done, refused, copies, unready, ...unread }, charge: 0 });
}

function ignore(): void {}
