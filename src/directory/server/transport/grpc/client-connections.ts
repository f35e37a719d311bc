/**
 * The connections of the client port, and the memory that they may hold. A connection that reaches
 * its own limit affects only its own calls. When all connections together reach a limit, the one
 * that holds the most is closed, so a modest client is never the one that pays.
 *
 * Answers get backpressure first, because a healthy client can ask for many large ones at once: see
 * stream-meter.ts. While they have no room, streams that nobody reads are reset.
 */

import type { Http2Server, ServerHttp2Session } from "node:http2";
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { LinkedList } from "../../../../common/base/collections/linked-list.ts";
import type { Injector } from "../../../net/connect/injector.ts";
import { LogLimit } from "../../../net/log-limit.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { Presented } from "../../../../common/tls/presented.ts";
import type { Gate } from "../auth/gate.ts";
import { METHODS } from "../../../../common/wire/methods.ts";
import { ConnectionLimit } from "../connection-limit.ts";
import { systemClock } from "../system.ts";
import { FLOOD_REFUSALS, Flow, pace, review, REVIEW_MS } from "./backpressure.ts";
import { Crowding, mayCrowd } from "./crowding.ts";
import type { DecodedRequests } from "./decoded-requests.ts";
import type { EarlyRefusal } from "./early-refusal.ts";
import { type MeteredConnection, StreamMeter } from "./stream-meter.ts";
import { WaitingFrames } from "./streams/waiting-frames.ts";

export interface ConnectionLimits {
  /** HTTP/2 streams: calls and watches. */
  readonly streamsMax: number;
  /** Announced to clients, which queue further calls. */
  readonly streamsPerConnectionMax: number;
  /** Applies to requests and to answers, each by themselves. */
  readonly bufferedBytesMax: number;
  readonly bufferedBytesPerConnectionMax: number;
  /** While answers have no room, a stream that has taken none for this long is reset. */
  readonly unreadMsMax: number;
}

const MIB = 1024 * 1024;

export const DEFAULT_CONNECTION_LIMITS: ConnectionLimits = {
  streamsMax: 32_768,
  // Above a connection's watches and the server's calls, whose limits give a clearer refusal.
  streamsPerConnectionMax: 8_192,
  bufferedBytesMax: 256 * MIB,
  // 256 concurrent calls with the largest part of an import.
  bufferedBytesPerConnectionMax: 80 * MIB,
  unreadMsMax: 10_000,
};

/** Small answers and answers to changes are sent without room, up to this multiple of the limit. */
const OVERDRAFT = 2;

interface Connection extends MeteredConnection {
  readonly socket: Socket;
  readonly flow: Flow;
  isAnnouncing: boolean;
}

export class ClientConnections {
  readonly crowding: Crowding = new Crowding(performance.eventLoopUtilization());
  readonly #http2: Http2Server;
  readonly #limit: ConnectionLimit;
  readonly #refuseEarly: EarlyRefusal;
  readonly #log: LogLimit;
  readonly #all = new Set<Connection>();
  /** Only a connection that has made a unary call can be part of a flood. */
  readonly #flows = new Set<Flow>();
  readonly #streams: Budget<Connection>;
  readonly #requests: Budget<Connection>;
  readonly #answers: Budget<Connection>;
  readonly #waiting: WaitingFrames;
  readonly #sweeper: NodeJS.Timeout;
  /** Runs only while a review could change something, so that it wakes no idle server. */
  #reviewer: NodeJS.Timeout | undefined;
  #refusedCount = 0;
  #isClosed = false;

  constructor(
    http2: Http2Server,
    limits: ConnectionLimits & { readonly connectionsMax: number },
    logger: Logger,
    refuseEarly: EarlyRefusal,
    decoded: Pick<DecodedRequests, "isFull">,
  ) {
    const { connectionsMax, unreadMsMax } = limits;
    this.#http2 = http2;
    this.#refuseEarly = refuseEarly;
    this.#limit = new ConnectionLimit({ port: "grpc", connectionsMax, clock: systemClock, logger });
    this.#log = new LogLimit(logger, systemClock);
    const bytes = {
      eachMax: limits.bufferedBytesPerConnectionMax,
      totalMax: limits.bufferedBytesMax,
    };
    this.#streams = new Budget({
      eachMax: limits.streamsPerConnectionMax,
      totalMax: limits.streamsMax,
    });
    this.#requests = new Budget(bytes);
    this.#answers = new Budget(bytes);
    this.#waiting = new WaitingFrames(bytes.eachMax);
    const sweep = (): void => this.#resetUnread(unreadMsMax, decoded.isFull);
    this.#sweeper = setInterval(sweep, unreadMsMax / 10).unref();
  }

  /**
   * Hands a new socket to gRPC if there is room for it, after the TLS handshake if there is one.
   */
  accept(raw: Socket, injector: Injector, gate: Gate | undefined): void {
    if (!this.#limit.admit(raw)) return;
    const inject = (socket: Socket, presented?: Presented): void => {
      // Node makes the session before `injectConnection` returns.
      const onSession = (session: ServerHttp2Session): void => {
        if (presented !== undefined) gate?.guard(session, presented);
        this.#open(raw, session);
      };
      this.#http2.on("session", onSession);
      injector.injectConnection(socket);
      this.#http2.off("session", onSession);
    };
    if (gate === undefined) inject(raw);
    else gate.handshake(raw, inject);
  }

  get count(): number {
    return this.#limit.count;
  }

  close(): void {
    clearInterval(this.#sweeper);
    clearInterval(this.#reviewer);
    this.#isClosed = true;
  }

  #open(socket: Socket, session: ServerHttp2Session): void {
    let isInUse = false;
    const connection: Connection = {
      socket,
      flow: new Flow(() => this.#announce(connection, session)),
      isAnnouncing: false,
      streams: new LinkedList(),
      waiting: this.#waiting,
      bytesMax: this.#requests.eachMax,
      addRequestBytes: (bytes) => this.#addRequestBytes(connection, bytes),
      addAnswerBytes: (bytes) => this.#addAnswerBytes(connection, bytes),
      hasAnswerRoom: () => this.#answers.hasRoom(connection),
      onStreamClosed: () => {
        this.#streams.add(connection, -1);
        if (!isInUse || !connection.streams.isEmpty) return;
        isInUse = false;
        this.#limit.onIdle(socket);
      },
    };
    this.#all.add(connection);
    this.#startReviews();
    for (const budget of [this.#streams, this.#requests, this.#answers]) budget.open(connection);
    session.once("close", () => this.#forget(connection));
    // Before grpc-js sees the stream, its headers or its data.
    session.prependListener("stream", (stream, headers) => {
      const isRefused = this.#refuseEarly(stream, headers, connection.flow);
      if (connection.flow.calls > 0 && this.#all.has(connection)) this.#flows.add(connection.flow);
      this.#startReviews();
      if (isRefused) return this.#onRefused();
      // Idle clients poll the status, and leaked ones must not lock others out by that.
      if (!isInUse && headers[":path"] !== METHODS.cluster.getStatus.path) {
        isInUse = true;
        this.#limit.onBusy(socket);
      }
      StreamMeter.attach(stream, connection);
      this.#streams.add(connection, 1);
      this.#shed(this.#streams, this.#streams.totalMax, "streams");
    });
  }

  #startReviews(): void {
    if (this.#isClosed) return;
    this.#reviewer ??= setInterval(() => this.#review(), REVIEW_MS).unref();
  }

  #review(): void {
    const flows = [...this.#flows];
    const isQuiet = flows.every(({ calls, streamsMax }) => calls === 0 && streamsMax === Infinity);
    this.#refusedCount = 0;
    review(flows, systemClock.nowMs());
    this.crowding.review(this.#all.size, performance.eventLoopUtilization());
    if (!isQuiet || mayCrowd(this.#all.size)) return;
    clearInterval(this.#reviewer);
    this.#reviewer = undefined;
  }

  #onRefused(): void {
    if (++this.#refusedCount === FLOOD_REFUSALS) pace([...this.#flows], true, systemClock.nowMs());
  }

  /** Node closes a session that has ten unacknowledged settings, so one is sent at a time. */
  #announce(connection: Connection, session: ServerHttp2Session): void {
    if (session.closed || session.destroyed || connection.isAnnouncing) return;
    const { streamsMax } = connection.flow;
    if (streamsMax < Infinity)
      this.#log.warn("connectionLimited", "", { client: addressOf(connection) });
    connection.isAnnouncing = true;
    session.settings({ maxConcurrentStreams: Math.min(streamsMax, this.#streams.eachMax) }, () => {
      connection.isAnnouncing = false;
      if (connection.flow.streamsMax !== streamsMax) this.#announce(connection, session);
    });
  }

  #addRequestBytes(connection: Connection, bytes: number): boolean {
    this.#requests.add(connection, bytes);
    if (bytes <= 0) return true;
    if (this.#requests.heldBy(connection) > this.#requests.eachMax) return false;
    this.#shed(this.#requests, this.#requests.totalMax, "bytes of requests");
    return true;
  }

  #addAnswerBytes(connection: Connection, bytes: number): void {
    this.#answers.add(connection, bytes);
    if (bytes < 0) this.#waiting.onRoom();
    else this.#shed(this.#answers, OVERDRAFT * this.#answers.totalMax, "bytes of answers");
  }

  #shed(budget: Budget<Connection>, limit: number, what: string): void {
    while (budget.total > limit) {
      const largest = budget.largestHolder();
      if (largest === undefined) return;
      const fields = { client: addressOf(largest), what, held: budget.heldBy(largest), limit };
      this.#log.warn("largestConnectionClosed", what, fields);
      this.#forget(largest);
      // Not from within the callbacks of its own session.
      setImmediate(() => largest.socket.destroy());
    }
  }

  /** A stream that is not read also keeps the decoded requests whose answers wait behind it. */
  #resetUnread(unreadMsMax: number, isHeapFull: boolean): void {
    for (const connection of this.#all) {
      if (!isHeapFull && this.#answers.hasRoom(connection)) continue;
      for (const meter of connection.streams.toArray()) {
        if (!meter.resetIfUnread(unreadMsMax)) continue;
        this.#log.warn("unreadStreamReset", "", { client: addressOf(connection), unreadMsMax });
      }
    }
  }

  #forget(connection: Connection): void {
    this.#all.delete(connection);
    this.#flows.delete(connection.flow);
    for (const budget of [this.#streams, this.#requests, this.#answers]) budget.close(connection);
    this.#waiting.onRoom();
  }
}

function addressOf({ socket }: Connection): string {
  return `${socket.remoteAddress}:${socket.remotePort}`;
}

// One resource that clients share (streams, bytes of requests, bytes of answers): how much each
// connection holds, and how much all of them hold.

class Budget<Holder> {
  readonly eachMax: number;
  readonly totalMax: number;
  readonly #held = new Map<Holder, number>();
  #total = 0;

  constructor(limits: { readonly eachMax: number; readonly totalMax: number }) {
    this.eachMax = limits.eachMax;
    this.totalMax = limits.totalMax;
  }

  get total(): number {
    return this.#total;
  }

  open(holder: Holder): void {
    this.#held.set(holder, 0);
  }

  /** Frees all that the holder has. Later changes for it are ignored. */
  close(holder: Holder): void {
    this.#total -= this.heldBy(holder);
    this.#held.delete(holder);
  }

  /** A negative amount gives back. */
  add(holder: Holder, amount: number): void {
    const held = this.#held.get(holder);
    if (held === undefined) return;
    this.#held.set(holder, held + amount);
    this.#total += amount;
  }

  heldBy(holder: Holder): number {
    return this.#held.get(holder) ?? 0;
  }

  hasRoom(holder: Holder): boolean {
    return this.#total < this.totalMax && this.heldBy(holder) < this.eachMax;
  }

  largestHolder(): Holder | undefined {
    let largest: Holder | undefined;
    let most = 0;
    for (const [holder, held] of this.#held) if (held > most) [largest, most] = [holder, held];
    return largest;
  }
}
