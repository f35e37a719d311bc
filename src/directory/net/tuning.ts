/**
 * Every number of the peer transport, with its reason, and the options that all its channels and
 * its server share. Tests shorten the times; nothing else changes them.
 */

import type { ChannelOptions } from "@grpc/grpc-js";
import { assert } from "../../common/base/assert.ts";

export interface PeerTuning {
  /** A dial ends when the peer sends nothing for so long. grpc-js itself waits for ever. */
  readonly connectTimeoutMs: number;
  /** A stream on which neither a frame nor much of one arrived for this long is torn down. */
  readonly silenceMsMax: number;
  /** An empty batch is sent when nothing else was for this long. */
  readonly keepAliveMs: number;
  /** Wait between dials: doubles from min to max, each drawn from its upper half. */
  readonly backoffMsMin: number;
  readonly backoffMsMax: number;
  /** Between knocks at a peer that does not dial; one that knows this server is faster. */
  readonly knockMs: number;
  /**
   * How long a message that only tells the commit index waits for another message to share a frame
   * with. It is also how much later an idle follower applies an entry.
   */
  readonly commitNoticeMs: number;
  /** A frame is closed when it reaches this; one larger message travels alone. */
  readonly frameBytesMax: number;
  /** Bulk up to this much may share a frame with urgent messages: it does not delay them. */
  readonly mixedBulkBytesMax: number;
  readonly urgentMessagesMax: number;
  readonly bulkMessagesMax: number;
  readonly bulkBytesMax: number;
  /** A snapshot's sender or receiver that does nothing for so long is given up by the other. */
  readonly snapshotIdleMs: number;
  /**
   * A connection that was made to us is asked for a sign of life so often, and may take as long to
   * give it. Streams between servers notice sooner by themselves; this is for everything else.
   */
  readonly signOfLifeMs: number;
  /** How long close() lets forwarded calls be answered. */
  readonly drainMs: number;
}

export const DEFAULT_TUNING: PeerTuning = {
  connectTimeoutMs: 2_000,
  silenceMsMax: 2_000,
  keepAliveMs: 500,
  backoffMsMin: 100,
  backoffMsMax: 1_000,
  knockMs: 1_500,
  commitNoticeMs: 3,
  frameBytesMax: 256 * 1024,
  mixedBulkBytesMax: 16 * 1024,
  urgentMessagesMax: 8_192,
  bulkMessagesMax: 4_096,
  bulkBytesMax: 16 * 1024 * 1024,
  snapshotIdleMs: 8_000,
  signOfLifeMs: 10_000,
  drainMs: 300,
};

assert(
  DEFAULT_TUNING.silenceMsMax >= 3 * DEFAULT_TUNING.keepAliveMs,
  "a live peer says something several times before it is taken for silent",
);

assert(
  DEFAULT_TUNING.signOfLifeMs >= DEFAULT_TUNING.snapshotIdleMs,
  "a snapshot that still comes is not cut for the lack of another sign",
);

/** One frame: the largest message, or several up to frameBytesMax, and room for the wrapping. */
const GRPC_MESSAGE_BYTES_MAX: number = 4 * 1024 * 1024;

const MESSAGE_LIMITS = {
  "grpc.max_send_message_length": GRPC_MESSAGE_BYTES_MAX,
  "grpc.max_receive_message_length": GRPC_MESSAGE_BYTES_MAX,
  "grpc.enable_channelz": 0,
} as const;

/**
 * The called side asks every connection for a sign of life: of one whose HTTP/2 has broken down,
 * Node reads no more and so never sees its end, and who says nothing at all is no peer.
 */
export function serverOptions(tuning: PeerTuning): ChannelOptions {
  return {
    ...MESSAGE_LIMITS,
    "grpc.keepalive_time_ms": tuning.signOfLifeMs,
    "grpc.keepalive_timeout_ms": tuning.signOfLifeMs,
  };
}

/**
 * With a retry buffer, grpc-js confirms a write at once instead of when it has left, which would
 * void the streams' rule of one frame at a time.
 */
export function channelOptions(tuning: PeerTuning): ChannelOptions {
  return {
    ...MESSAGE_LIMITS,
    "grpc.retry_buffer_size": 0,
    "grpc.per_rpc_retry_buffer_size": 0,
    "grpc.initial_reconnect_backoff_ms": tuning.backoffMsMin,
    "grpc.max_reconnect_backoff_ms": tuning.backoffMsMax,
    "grpc.keepalive_time_ms": tuning.silenceMsMax,
    "grpc.keepalive_timeout_ms": tuning.silenceMsMax,
  };
}

/** Of one connection that carries one snapshot: a window of several chunks fills a fast link. */
const SNAPSHOT_WINDOW_BYTES: number = 1024 * 1024;

export function snapshotChannelOptions(tuning: PeerTuning): ChannelOptions {
  return { ...channelOptions(tuning), "grpc-node.flow_control_window": SNAPSHOT_WINDOW_BYTES };
}
