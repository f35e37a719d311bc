/**
 * One attempt to make a stream to a peer: a channel of its own, a Hello each way, the peer's store
 * remembered for good, and then the stream is the link's. It ends once: accepted, failed, declined
 * (the peer is told why first) or cancelled.
 */

import { type ServiceError, status } from "@grpc/grpc-js";
import { invalidArgumentText } from "../../../common/wire/fields.ts";
import { type Hello, helloToProto, protoToHello } from "../wire/peer-forward.ts";
import { readableCause } from "../../../common/wire/status-details.ts";
import { KNOCKED, type Refusal, refusalOf } from "./handshake.ts";
import { openPeerChannel, PEER_SERVICE, type PeerChannel } from "../peer-channel.ts";
import type { NetworkContext, PeerLink } from "../stream/peer-link.ts";
import {
  decodeFrame,
  encodeFrame,
  type FrameStream,
  type ReceivedFrame,
} from "../stream/frames.ts";
import { peerCredentials } from "./peer-identity.ts";
import { heedRefusal, refusalByStores } from "./standing.ts";
import { refusalOfStranger } from "./strangers.ts";
import { channelOptions } from "../tuning.ts";

/** A handshake that is slow but goes on gets so many timeouts in all. */
const ROUNDS_MAX = 4;

export interface DialAttemptOptions {
  readonly link: PeerLink;
  readonly address: string;
  readonly hello: Hello;
  readonly context: NetworkContext;
  readonly onAccepted: () => void;
  /** Why no stream was made. */
  readonly onFailed: (reason: string) => void;
  /** The stream that was made has ended. */
  readonly onBroken: () => void;
}

export class DialAttempt {
  readonly #options: DialAttemptOptions;
  readonly #channel: PeerChannel;
  readonly #frames: FrameStream & { cancel(): void };
  #cancelTimer: () => void = () => {};
  #isSettled = false;

  constructor(options: DialAttemptOptions) {
    this.#options = options;
    const { tuning } = options.context;
    const credentials = peerCredentials(options.context.trust, options.link.peer, options.address);
    this.#channel = openPeerChannel(options.address, channelOptions(tuning), credentials);
    const { path } = PEER_SERVICE.Exchange;
    const frames = this.#channel.client.makeBidiStreamRequest(path, encodeFrame, decodeFrame);
    this.#frames = frames;
    this.#watch(1);
    // The listeners stay for good: a stream without one for "error" would throw.
    frames.on("error", (error: ServiceError) => {
      if (!this.#isSettled) this.#warnIfRefused(error);
      this.#fail(readableCause(error.details || error.message));
    });
    frames.on("end", () => this.#fail("ended before its Hello"));
    frames.once("data", (frame: ReceivedFrame) => this.#onFirstFrame(frame));
    frames.write({ hello: helloToProto(options.hello) });
  }

  cancel(): void {
    if (this.#settle()) this.#cut();
  }

  /** TCP, TLS, HTTP/2 and the Hellos take a round trip each, and new peers a sync each. */
  #watch(round: number): void {
    const { timers, tuning } = this.#options.context;
    const bytesRead = this.#channel.bytesRead();
    this.#cancelTimer = timers.after(tuning.connectTimeoutMs, () => {
      timers.afterReading(() => {
        if (this.#isSettled) return;
        if (round < ROUNDS_MAX && this.#channel.bytesRead() > bytesRead) this.#watch(round + 1);
        else this.#fail(`no Hello within ${round * tuning.connectTimeoutMs} ms`);
      });
    });
  }

  #onFirstFrame(frame: ReceivedFrame): void {
    if (this.#isSettled) return;
    const answer = this.#readHello(frame);
    if (typeof answer === "string") {
      const event = frame.refusal ? "refusedByPeer" : "helloRefused";
      if (frame.refusal?.reason !== KNOCKED) this.#warn(event, answer);
      this.#fail(answer);
      return;
    }
    const { link, context } = this.#options;
    if (answer.servers !== undefined) context.standing.onServers(answer.servers);
    if (this.#isSettled) return;
    // What is to be refused is not remembered either.
    if (context.standing.isRemembered(link.peer) || refusalByStores(answer, context)) {
      this.#accept(answer);
      return;
    }
    // Nothing that the peer says is read before its store is remembered for good.
    this.#frames.pause();
    void context.standing.remember(link.peer, answer.storeUuid).then(() => this.#accept(answer));
  }

  /** The answer to our Hello from the peer that was meant, or what it is instead. */
  #readHello(frame: ReceivedFrame): Hello | string {
    const { link, context, hello } = this.#options;
    const { peer } = link;
    if (frame.refusal) {
      heedRefusal(peer, frame.refusal, context.standing);
      return frame.refusal.details;
    }
    if (!frame.hello) return "its first frame is no Hello";
    const answer = protoToHello(frame.hello);
    if (!answer.ok) return `bad Hello: ${invalidArgumentText(answer.error)}`;
    const refusal =
      refusalOf(answer.value, context, (server) => server === peer) ??
      refusalOfStranger(answer.value, context.standing, undefined);
    if (refusal !== undefined) return refusal.details;
    return answer.value.attempt === hello.attempt ? answer.value : "its Hello answers another one";
  }

  #accept(answer: Hello): void {
    if (this.#isSettled) return;
    const refusal = refusalByStores(answer, this.#options.context);
    if (refusal !== undefined) {
      this.#decline(refusal);
      return;
    }
    this.#settle();
    const { link, onAccepted, onBroken } = this.#options;
    onAccepted();
    const cut = (): void => this.#cut();
    const { bytesRead } = this.#channel;
    link.attach(this.#frames, { hello: answer, cut, bytesRead, isCalled: true, onEnd: onBroken });
    this.#frames.resume();
  }

  #decline({ reason, details }: Refusal): void {
    if (!this.#settle()) return;
    const { context, onFailed } = this.#options;
    this.#warn("helloRefused", details);
    this.#frames.write({ refusal: { reason, details } });
    this.#frames.end();
    // The peer ends the call when it has read that; if it does not, nothing is kept of it.
    context.timers.after(context.tuning.drainMs, () => this.#cut());
    onFailed(details);
  }

  #fail(reason: string): void {
    if (!this.#settle()) return;
    this.#cut();
    this.#options.onFailed(reason);
  }

  /** Answers whether this call is the first. */
  #settle(): boolean {
    if (this.#isSettled) return false;
    this.#isSettled = true;
    this.#cancelTimer();
    return true;
  }

  #cut(): void {
    this.#frames.cancel();
    this.#channel.cut();
  }

  /** One line says what the peer holds against us: retrying will not cure it. */
  #warnIfRefused(error: ServiceError): void {
    const { FAILED_PRECONDITION, PERMISSION_DENIED, UNIMPLEMENTED } = status;
    if (![FAILED_PRECONDITION, PERMISSION_DENIED, UNIMPLEMENTED].includes(error.code)) return;
    this.#warn("refusedByPeer", error.details);
  }

  #warn(event: string, details: string): void {
    const { link, address, context } = this.#options;
    const { peer } = link;
    context.logLimit.warn(event, String(peer), { peer, address, details });
  }
}
