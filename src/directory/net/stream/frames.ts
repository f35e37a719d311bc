/**
 * The frames of Peer.Exchange as bytes. Batches go straight to and from the core's types, which
 * saves plain objects and decimal strings on every message. The few Hellos and
 * refusals are plain objects.
 */

import type { ClientDuplexStream, ServerDuplexStream } from "@grpc/grpc-js";
import type { PeerFrame, PeerFrame__Output } from "../../../common/wire/generated/peer.ts";
import { type Batch, BATCH_FRAME } from "../wire/peer.ts";
import { Flaw } from "../../../common/wire/protobuf/codec.ts";
import { PEER_SERVICE } from "../peer-channel.ts";

export type SentFrame = Pick<PeerFrame, "hello" | "refusal"> & { readonly batch?: Batch };
export type ReceivedFrame = Pick<PeerFrame__Output, "hello" | "refusal"> & {
  readonly batch?: Batch;
};

/** Either end of Exchange. */
export type FrameStream =
  | ClientDuplexStream<SentFrame, ReceivedFrame>
  | ServerDuplexStream<ReceivedFrame, SentFrame>;

/** Field 2, length-delimited. A frame has one field. */
const BATCH_TAG = 0x12;

export function encodeFrame({ batch, ...rest }: SentFrame): Buffer {
  if (batch === undefined) return PEER_SERVICE.Exchange.requestSerialize(rest);
  return BATCH_FRAME.encode({ batch });
}

/** A malformed batch is an empty frame, which ends the stream. */
export function decodeFrame(bytes: Buffer): ReceivedFrame {
  if (bytes[0] === BATCH_TAG) {
    const frame = BATCH_FRAME.decode(bytes);
    return frame instanceof Flaw ? {} : frame;
  }
  const { hello = null, refusal = null } = PEER_SERVICE.Exchange.requestDeserialize(bytes);
  return { hello, refusal };
}
