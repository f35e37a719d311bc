/**
 * One stream to one peer after its Hello exchange: writes frames from the queue, reads batches,
 * says "still here" when idle, and ends itself when the peer falls silent.
 *
 * One frame is on its way at a time: the next is taken when the last has left for the socket. So a
 * peer that does not read stops the writer, not the process's memory, and a heartbeat waits for at
 * most one bulk frame. The write's callback may never come; only the next write waits for it.
 */

import type { MonotonicMs } from "../../../common/base/brands.ts";
import type { Envelope } from "../../raft/messages.ts";
import type { Clock, Timers } from "../../replica/ports.ts";
import type { InvalidArgument } from "../../../common/wire/fields.ts";
import type { Refusal__Output } from "../../../common/wire/generated/peer.ts";
import { type Hello, protoToServerList, serversToProto } from "../wire/peer-forward.ts";
import { Flaw } from "../../../common/wire/protobuf/codec.ts";
import type { FrameStream, ReceivedFrame } from "./frames.ts";
import type { SendQueue } from "./send-queue.ts";
import type { PeerTuning } from "../tuning.ts";

/** So much is part of a large frame. Pings alone never add up to it. */
const PROGRESS_BYTES = 16 * 1024;
/** A keep-alive that is nearly due is sent at once, which saves a timer. */
const EARLY_SHARE = 0.9;

type ServerList = NonNullable<Hello["servers"]>;

export interface PeerStreamOptions {
  readonly frames: FrameStream;
  /** Cuts the connection at once. Called exactly once. */
  readonly cut: () => void;
  /** What has arrived on the connection so far. */
  readonly bytesRead: () => number;
  readonly queue: SendQueue;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly tuning: PeerTuning;
  /** The peer says by its first batch that it has remembered this server. */
  readonly onFirstBatch: () => void;
  /** The peer wants no part of this stream; it ends. */
  readonly onRefusal: (refusal: Refusal__Output) => void;
  readonly onEnvelope: (envelope: Envelope) => void;
  readonly onInvalid: (error: Pick<InvalidArgument, "field" | "problem">) => void;
  /** What this server knows of the root's list, and what the peer is known to know. */
  readonly servers: () => ServerList | undefined;
  readonly peerServers: ServerList | undefined;
  readonly onServers: (list: ServerList) => void;
  /** Called exactly once, unless the owner ended it. */
  readonly onEnd: (reason: string) => void;
}

export class PeerStream {
  readonly #options: PeerStreamOptions;
  #isOpen = true;
  #isWriting = false;
  #isFlushDue = false;
  #hasBatch = false;
  #lastReceivedMs: MonotonicMs;
  #countedBytes = 0;
  #lastWrittenMs: MonotonicMs;
  #cancelTimer: () => void = () => {};
  #armedAtMs: MonotonicMs;
  #cancelNotice: (() => void) | undefined;
  /** Of the newest list of servers that either end has told the other. */
  #listRevision: number;
  #framesSent = 0;
  #messagesSent = 0;

  constructor(options: PeerStreamOptions) {
    this.#options = options;
    const nowMs = options.clock.nowMs();
    this.#lastReceivedMs = nowMs;
    this.#lastWrittenMs = nowMs;
    this.#armedAtMs = nowMs;
    this.#listRevision = options.peerServers?.revision ?? -1;
    this.#listen();
    this.#watch();
    // What is queued follows; the peer waits for a first batch, though it be empty.
    this.#write([]);
  }

  get framesSent(): number {
    return this.#framesSent;
  }

  get messagesSent(): number {
    return this.#messagesSent;
  }

  /** The queue has something: it is written soon, together with what else comes in this turn. */
  wake(): void {
    if (this.#isFlushDue || this.#isWriting) return;
    this.#isFlushDue = true;
    this.#options.timers.soon(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  /**
   * The queue has a commit notice. A caller that writes again at once makes an append, and the
   * notice rides in its frame. That saves each write a socket write and a wake-up per follower.
   */
  wakeLater(): void {
    this.#cancelNotice ??= this.#options.timers.after(this.#options.tuning.commitNoticeMs, () => {
      this.#cancelNotice = undefined;
      this.#flush();
    });
  }

  /** Ends the stream without telling its owner. Nothing is delivered afterwards. */
  end(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#cancelTimer();
    this.#cancelNotice?.();
    this.#options.cut();
  }

  #flush(): void {
    if (!this.#isOpen || this.#isWriting) return;
    const envelopes = this.#options.queue.takeFrame();
    if (envelopes.length === 0) return;
    this.#cancelNotice?.();
    this.#cancelNotice = undefined;
    this.#write(envelopes);
    this.#postponeTimer();
  }

  /** While frames flow both ways, the timer is moved before it fires, which saves a wake-up. */
  #postponeTimer(): void {
    const { keepAliveMs, silenceMsMax } = this.#options.tuning;
    const nowMs = this.#lastWrittenMs;
    if (!this.#isOpen || nowMs - this.#armedAtMs < (1 - EARLY_SHARE) * keepAliveMs) return;
    if (nowMs + keepAliveMs >= this.#lastReceivedMs + silenceMsMax) return;
    this.#cancelTimer();
    this.#noteProgress(this.#armedAtMs);
    this.#watch();
  }

  #write(envelopes: readonly Envelope[]): void {
    this.#isWriting = true;
    this.#lastWrittenMs = this.#options.clock.nowMs();
    this.#framesSent++;
    this.#messagesSent += envelopes.length;
    const servers = serversToProto(this.#newServers());
    const frame = { batch: { envelopes: envelopes.map((value) => ({ value })), servers } };
    this.#options.frames.write(frame, () => {
      this.#isWriting = false;
      this.#flush();
    });
  }

  /** The list, once, when it is newer than what was told. */
  #newServers(): ServerList | undefined {
    const servers = this.#options.servers();
    if (servers === undefined || servers.revision <= this.#listRevision) return undefined;
    this.#listRevision = servers.revision;
    return servers;
  }

  #listen(): void {
    const { frames } = this.#options;
    frames.on("data", (frame: ReceivedFrame) => this.#receive(frame));
    frames.on("error", (error: Error) => this.#fail(error.message));
    frames.on("end", () => this.#fail("ended by the peer"));
    frames.on("close", () => this.#fail("closed"));
    frames.on("cancelled", () => this.#fail("cancelled by the peer"));
  }

  #receive(frame: ReceivedFrame): void {
    if (!this.#isOpen) return;
    this.#lastReceivedMs = this.#options.clock.nowMs();
    if (frame.refusal) {
      this.#options.onRefusal(frame.refusal);
      this.#fail(`refused by the peer: ${frame.refusal.details}`);
      return;
    }
    if (!frame.batch) {
      this.#fail("a frame that is not a batch");
      return;
    }
    if (!this.#hasBatch) {
      this.#hasBatch = true;
      this.#options.onFirstBatch();
    }
    const servers = protoToServerList(frame.batch.servers);
    if (!servers.ok) this.#options.onInvalid(servers.error);
    else if (servers.value !== undefined) this.#hearServers(servers.value);
    // By that list the peer may be none any more.
    if (!this.#isOpen) return;
    for (const { value } of frame.batch.envelopes) {
      if (value instanceof Flaw) this.#options.onInvalid(value);
      else this.#options.onEnvelope(value);
      if (!this.#isOpen) return;
    }
  }

  #hearServers(list: ServerList): void {
    this.#listRevision = Math.max(this.#listRevision, list.revision);
    this.#options.onServers(list);
  }

  /** Sets one timer for the next keep-alive or the end of the allowed silence, if that is first. */
  #watch(wasSilent = false): void {
    const { clock, timers, tuning } = this.#options;
    const armedAtMs = (this.#armedAtMs = clock.nowMs());
    const keepAliveAtMs = this.#lastWrittenMs + tuning.keepAliveMs;
    const dueMs = Math.min(keepAliveAtMs, this.#lastReceivedMs + tuning.silenceMsMax);
    // Both can be overdue: a write may hang, and a silence may be due to a stall of this process.
    const waitMs = dueMs > armedAtMs ? Math.ceil(dueMs - armedAtMs) : tuning.keepAliveMs / 2;
    this.#cancelTimer = timers.after(waitMs, () => {
      if (!this.#isOpen) return;
      const idleMs = clock.nowMs() - this.#lastWrittenMs;
      if (!this.#isWriting && idleMs >= EARLY_SHARE * tuning.keepAliveMs) this.#write([]);
      // After a stall of this process the silence is ours: the answers lie in the socket, unread.
      // The peer may also have shared the stall, as on one host, so it gets until the next look.
      const hasStalled = clock.nowMs() - armedAtMs - waitMs > tuning.keepAliveMs;
      this.#noteProgress(armedAtMs);
      const isSilent = this.#isSilent();
      if (isSilent && (wasSilent || !hasStalled)) {
        timers.afterReading(() => {
          if (this.#isOpen && this.#isSilent()) this.#fail("silent");
        });
      }
      this.#watch(isSilent);
    });
  }

  /** On a slow link, one frame can take longer than the bound on silence. */
  #noteProgress(sinceMs: MonotonicMs): void {
    const bytesRead = this.#options.bytesRead();
    if (bytesRead - this.#countedBytes < PROGRESS_BYTES) return;
    this.#countedBytes = bytesRead;
    if (sinceMs > this.#lastReceivedMs) this.#lastReceivedMs = sinceMs;
  }

  #isSilent(): boolean {
    const { clock, tuning } = this.#options;
    return clock.nowMs() - this.#lastReceivedMs >= tuning.silenceMsMax;
  }

  #fail(reason: string): void {
    if (!this.#isOpen) return;
    this.end();
    this.#options.onEnd(reason);
  }
}
