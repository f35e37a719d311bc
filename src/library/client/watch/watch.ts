/**
 * A watch that outlives its streams: one stream at a time, at any replica; when it ends, breaks its
 * promise or stays silent, the watch goes on at another server from the last token (law 21).
 *
 * What arrives half is dropped with its stream: the token has not moved past it, so it comes again.
 */

import type { CallDependencies } from "../calls/call.ts";
import { defined } from "../../../common/base/assert.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import type { Result } from "../../../common/base/result.ts";
import { WHOLE_SPAN } from "../../../common/base/span.ts";
import type { Refusal, WatchFrame, WatchRequest } from "../../../common/wire/api.ts";
import { reasonRow } from "../../../common/wire/errors.ts";
import { booleanOf } from "../../../common/wire/protobuf/mistyped.ts";
import { type Attempt, localRefusal, notApplied } from "../errors.ts";
import { isRedialled } from "../redialing-channel.ts";
import type { WatchInput } from "../requests.ts";
import { DELAYS, Retry } from "../retry.ts";
import { isRemoved, type Servers, type WatchPlace } from "../servers.ts";
import { limited, linkAborts, returnable } from "../wait.ts";
import { FrameAssembler, type Positions, type SnapshotFrame } from "./watch-assembler.ts";

/** Servers send progress every few seconds; a stream that is silent for so long is dead. */
export const SILENCE_MS = 10_000;
/** Two marks of progress have failed to come: who leaves the stream then shuns its server. */
const QUIET_MS = 4_000;
/** Each round of servers that were all silent gives the next one twice the time, up to this. */
const SILENCE_FACTOR_MAX = 4;
/** Enough to say what went on before an error, however long the watch lasted. */
const ATTEMPTS_KEPT = 16;

/** How to watch. */
export interface WatchOptions {
  /** Ends the watch, without an error. */
  readonly signal?: AbortSignal | undefined;
  /**
   * A stream that sends no frame for this long is replaced. A pause that the last frame announced
   * in `nextFrameMs` does not count. While all servers are silent, a first frame gets up to four
   * times as long. Default: 10,000 ms.
   */
  readonly silenceMs?: number | undefined;
  /** Called whenever a stream ends and the watch resumes on another. */
  readonly onInterrupted?: ((attempt: Attempt) => void) | undefined;
  /**
   * For maps too large to hold as records: receives the parts of each snapshot as they arrive, and
   * the yielded frame then has no ranges. An interrupted snapshot starts again from the beginning.
   */
  readonly takeSnapshotPart?: ((part: SnapshotFrame) => Promise<void>) | undefined;
  /** Called with each part of a large frame that has arrived, while the rest is still to come. */
  readonly onPart?: ((part: WatchFrame) => void) | undefined;
}

/** A symbol, because it is no option for users. It is awaited before each stream but the first. */
export const BEFORE_RESUMING: unique symbol = Symbol("before resuming");

export interface PacedWatchOptions extends WatchOptions {
  readonly [BEFORE_RESUMING]?: (signal: AbortSignal) => Promise<void>;
}

export type WatchContext = Omit<CallDependencies, "defaultDeadlineMs">;

/** What one watch carries from stream to stream. */
interface WatchState {
  token: Bytes | undefined;
  readonly positions: Positions;
  /** A server no longer had our token: the next snapshot replaces everything. */
  startsOver: boolean;
  readonly retry: Retry;
  readonly tried: Set<string>;
  attempts: Attempt[];
  /** Streams in a row that have sent nothing in time. */
  silentCount: number;
  /** When the consumer last took a frame. */
  deliveredAtMs: number;
}

/** See {@link Client.watch}. Returning the iterator ends the watch at once, also while it waits. */
export function watchFrames(
  context: WatchContext,
  input: WatchInput,
  options: WatchOptions,
): AsyncIterableIterator<WatchFrame, void> {
  const signals = [context.closed, options.signal];
  return returnable(signals, (signal) => streams(context, input, options, signal));
}

/** One stream after another. */
async function* streams(
  context: WatchContext,
  input: WatchInput,
  options: PacedWatchOptions,
  signal: AbortSignal,
): AsyncGenerator<WatchFrame, void> {
  const state: WatchState = {
    token: input.resumeToken,
    positions: new Map(),
    startsOver: false,
    retry: new Retry(DELAYS.directory, context, signal),
    tried: new Set(),
    attempts: [],
    silentCount: 0,
    deliveredAtMs: context.clock.nowMs(),
  };
  let place: WatchPlace = "spread";
  while (!signal.aborted) {
    const address = nextServer(context.servers, state.tried, place);
    const startMs = context.clock.nowMs();
    const ended = yield* oneStream(context, { input, options, state, address, signal });
    if (signal.aborted) {
      const isQuiet = context.clock.nowMs() - state.deliveredAtMs > QUIET_MS;
      // A frame that is delivered clears what was tried.
      if (isQuiet || state.tried.has(address)) context.servers.noteSilentWatch(address);
      return;
    }
    const { reason, message } = ended;
    const attempt = { address, reason, message, elapsedMs: context.clock.nowMs() - startMs };
    state.attempts = [...state.attempts, attempt].slice(-ATTEMPTS_KEPT);
    decide(ended, input, state);
    context.servers.noteFailure(address, ended);
    options.onInterrupted?.(attempt);
    if (isRedialled(ended)) state.tried.delete(address);
    // Where one was removed or forgotten, many may be: back to who has answered last.
    place = isRemoved(ended) || isRedialled(ended) ? "lastGood" : "spread";
    await state.retry.wait(leastPauseMs(context.servers, state, address, ended));
    await options[BEFORE_RESUMING]?.(signal);
  }
}

/** That one server can't at present is no reason to keep the others waiting; overload is. */
function leastPauseMs(servers: Servers, state: WatchState, at: string, ended: Refusal): number {
  const hasUntried = servers.addresses.some((one) => one !== at && !state.tried.has(one));
  const goesElsewhere = reasonRow(ended.reason).retry === "otherServer" && hasUntried;
  return goesElsewhere ? 0 : (ended.retryAfterMs ?? 0);
}

/** One stream, until it ends: yields whole frames, returns why it ended. */
async function* oneStream(
  context: WatchContext,
  at: {
    readonly input: WatchInput;
    readonly options: WatchOptions;
    readonly state: WatchState;
    readonly address: string;
    readonly signal: AbortSignal;
  },
): AsyncGenerator<WatchFrame, Refusal> {
  const { servers, timers, seen } = context;
  const { state, address, signal } = at;
  const { silenceMs = SILENCE_MS, takeSnapshotPart } = at.options;
  const linked = linkAborts(signal);
  const request = watchRequest(at.input, state.token);
  const { directory } = servers.channel(address).services;
  const stream = directory.watch(request, { signal: linked.signal })[Symbol.asyncIterator]();
  const assembler = new FrameAssembler(state.positions, state.token === undefined);
  const floors = seen.floors();
  // A slow server would only begin the snapshot again (law 51).
  const silentRounds = Math.floor(state.silentCount / servers.count);
  let limitMs = silenceMs * Math.min(SILENCE_FACTOR_MAX, 2 ** silentRounds);
  try {
    for (;;) {
      const next = await limited(stream.next(), timers, limitMs, signal);
      if (next.kind === "aborted") return interruption(`${address}: cancelled`);
      if (next.kind === "timedOut") {
        state.silentCount++;
        return interruption(`${address} sent nothing for ${limitMs} ms`);
      }
      if (next.value.done === true) return interruption(`${address} ended the watch`);
      const result: Result<WatchFrame, Refusal> = next.value.value;
      if (!result.ok) return result.error;
      const { header, kind, nextFrameMs = 0 } = result.value;
      limitMs = nextFrameMs + silenceMs;
      const claim = { presentState: kind === "snapshot", isCurrent: false };
      const verdict = seen.judge(header, floors, claim);
      if (verdict === "otherCluster") return otherCluster(address, header.clusterId);
      if (verdict === "stale") {
        return interruption(
          `${address} is at revision ${header.revision}, older than what was seen`,
        );
      }
      const frame = result.value;
      const isTaken = frame.kind === "snapshot" && takeSnapshotPart !== undefined;
      const assembled = assembler.push(isTaken ? { ...frame, ranges: [] } : frame);
      if (isTaken && assembled.kind !== "violation") await takeSnapshotPart(frame);
      if (assembled.kind === "more") {
        at.options.onPart?.(frame);
        continue;
      }
      if (assembled.kind === "violation") return interruption(`${address}: ${assembled.what}`);
      servers.noteAnswer(address, header);
      yield delivered(assembled.frame, state);
      state.deliveredAtMs = context.clock.nowMs();
    }
  } finally {
    linked.abort();
    linked.release();
    void stream.return?.();
  }
}

/** The frame as its consumer gets it; the watch resumes after it from now on. */
function delivered(frame: WatchFrame, state: WatchState): WatchFrame {
  state.token = frame.resumeToken;
  state.tried.clear();
  state.attempts = [];
  state.silentCount = 0;
  state.retry.reset();
  if (frame.kind !== "snapshot" || !state.startsOver) return frame;
  state.startsOver = false;
  return { ...frame, afterCompaction: true };
}

/** Throws what the caller must deal with; otherwise the watch goes on. */
function decide(ended: Refusal, input: WatchInput, state: WatchState): void {
  if (ended.reason === "COMPACTED" && booleanOf(input.failIfCompacted) !== true) {
    state.startsOver = state.token !== undefined;
    state.token = undefined;
    return;
  }
  const { retry } = reasonRow(ended.reason);
  if (retry !== "never" && retry !== "refresh") return;
  throw notApplied(ended, state.attempts);
}

export function nextServer(servers: Servers, tried: Set<string>, watch: WatchPlace): string {
  const wish = { group: undefined, watch, exclude: tried };
  let address = servers.pick(wish);
  if (address === undefined) {
    tried.clear();
    servers.noteNoneAnswers();
    address = defined(servers.pick(wish), "a client has at least one server");
  }
  tried.add(address);
  return address;
}

function watchRequest(input: WatchInput, resumeToken: Bytes | undefined): WatchRequest {
  return {
    keyspace: input.keyspace,
    span: input.span ?? WHOLE_SPAN,
    nodeId: input.nodeId,
    resumeToken,
    failIfCompacted: input.failIfCompacted ?? false,
    everyRevision: input.everyRevision ?? false,
    withAddresses: input.withAddresses ?? false,
    promptProgress: input.promptProgress ?? false,
    ownerIncarnation: input.ownerIncarnation,
    group: input.group,
    severalShards: true,
    sparseProgress: input.sparseProgress,
  };
}

function interruption(message: string): Refusal {
  return localRefusal("TRANSIENT", message);
}

export function otherCluster(address: string, clusterId: string): Refusal {
  return localRefusal(
    "CLUSTER_MISMATCH",
    `${address} answers for another cluster, ${clusterId}; check the endpoints, or restart ` +
      "this process if the cluster was created anew",
    { metadata: { address, clusterId } },
  );
}
