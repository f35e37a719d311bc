/**
 * A request to a service whose keys have state (law 60). It takes the steps of request-path.ts:
 *
 *   1. wait for the key's turn, or take a snapshot, and read the key's version;
 *   2. answer from a receipt, or send the request with a URL for the state;
 *   3. if the service has changed the state, buffer its response and commit both;
 *   4. wait until the range's in-sync copies have what the response depends on;
 *   5. pass the response on, as any other, with a check of the lease before each write.
 */

import type { BodySink } from "../../../library/http-client/types.ts";
import type { ResponseHead } from "../../../library/http-client/response-head.ts";
import { isBoundToBody } from "../../../library/http/answer.ts";
import type { NodeState } from "../../../library/join/storage-node.ts";
import { nameOf } from "../../../library/node/admitter.ts";
import type { RunningRequest } from "../../../library/node/life/running-requests.ts";
import { runWithReceipt } from "../../../library/node/moving/receipts.ts";
import { keysReadBy } from "../../../library/node/moving/store-reads.ts";
import { ALARM_RUN_MS_MAX } from "../../../library/node/state/alarms.ts";
import type { OpenState } from "../../../library/node/state/states.ts";
import type { Call } from "../../../library/proxy/caller/call.ts";
import type { AddedHeaders } from "../../../library/proxy/headers.ts";
import type { HttpUpstreamOptions } from "../../../library/proxy/http-upstream-request.ts";
import { ServiceRequest } from "../../../library/proxy/service/upstream.ts";
import { Rejection } from "../../../library/request/context.ts";
import { toError } from "../../../library/request/errors.ts";
import { otherBody } from "../../../library/request/operation.ts";
import { RunningHandler } from "../../../library/request/running-handler.ts";
import { BodyDigest } from "./body-digest.ts";
import type { Grant, StatePort } from "./state-port.ts";
import {
  fromStored,
  type StoredResponse,
  toStored,
  uncommitted,
  type WholeResponse,
} from "./stored-response.ts";

const RESPONSE_BYTES_MAX = 1024 * 1024;
/** So much of a streamed response is read while it waits for the copies. */
const HELD_BYTES_MAX = 64 * 1024;
/** The request then goes back to its proxy, which gives an owner 5 s to take a write. */
const TURN_WAIT_MS = 3_000;
const TOO_LARGE = "the service's response to a change exceeds 1 MiB; answer with less";

export interface StateRequestParts extends NodeState {
  readonly port: StatePort;
  readonly admitted: RunningRequest;
}

/** What the service has sent of its response, while that is held back. */
interface Held {
  readonly head: ResponseHead;
  readonly chunks: Buffer[];
  bytes: number;
  /** Set when the response is complete. */
  trailers?: readonly string[];
  /** It is read to its end, to be committed. */
  isBuffered: boolean;
}

export class StateRequest extends ServiceRequest {
  readonly #parts: StateRequestParts;
  readonly #options: HttpUpstreamOptions;
  #grant: Grant | undefined;
  #held: Held | undefined;
  /** Takes the place of the service's response. */
  #own: WholeResponse | undefined;
  /** The response is no longer held back. */
  #isReleased = false;
  #digest: BodyDigest | undefined;
  /** Ends the present wait for the service or for the request's body. */
  #resume: (() => void) | undefined;

  constructor(call: Call, options: HttpUpstreamOptions, parts: StateRequestParts) {
    // A response from a receipt says nothing of the service's health.
    super(call, { ...options, onResponse: undefined });
    this.#options = options;
    this.#parts = parts;
  }

  /** `send` sends this request with the added headers, when its turn has come. */
  start(send: (added: AddedHeaders) => void): this {
    this.#serve(send).catch((error: unknown) => this.#onFailure(error));
    return this;
  }

  override look(): void {
    super.look();
    const hasTurn =
      this.#resume !== undefined && this.#parts.admitted.contexts[0].readOnly !== true;
    if (hasTurn && this.ageMs > ALARM_RUN_MS_MAX)
      this.cut(`the request has had its key's turn for ${ALARM_RUN_MS_MAX / 1_000} s`);
  }

  override onSending(sink: BodySink | undefined): void {
    super.onSending(sink && this.#isBoundToBody ? (this.#digest = new BodyDigest(sink)) : sink);
  }

  override onResponse(head: ResponseHead): void {
    this.#options.onResponse?.();
    const grant = this.#grant;
    if (grant === undefined) return;
    grant.onResponse();
    this.endPoll();
    const isBuffered = grant.open.isChanged && head.statusCode < 500;
    const held = { head, chunks: [], bytes: 0, isBuffered };
    this.#held = held;
    grant.onFailure = (why) => this.#onFailedCall(held, why);
    if (grant.failure !== undefined) this.#onFailedCall(held, grant.failure);
    else if (!isBuffered) this.#resume?.();
  }

  override onData(chunk: Buffer): boolean {
    const held = this.#held;
    if (held === undefined) return super.onData(chunk);
    held.chunks.push(chunk);
    held.bytes += chunk.length;
    if (!held.isBuffered) return held.bytes < HELD_BYTES_MAX;
    if (held.bytes > RESPONSE_BYTES_MAX) this.#replace("responseSize", TOO_LARGE);
    return true;
  }

  override onEnd(last: Buffer | undefined, rawTrailers: readonly string[]): void {
    if (this.#grant !== undefined) this.#parts.port.end(this.#grant);
    const held = this.#held;
    if (held === undefined) return super.onEnd(last, rawTrailers);
    if (last !== undefined) this.onData(last);
    held.trailers = rawTrailers;
    this.#resume?.();
  }

  protected override abort(): void {
    super.abort();
    if (this.#grant !== undefined) this.#parts.port.end(this.#grant);
    this.#resume?.();
  }

  async #serve(send: (added: AddedHeaders) => void): Promise<void> {
    const { admitted, mover, states, timers } = this.#parts;
    const { contexts } = admitted;
    const [context] = contexts;
    const isWrite = context.readOnly !== true;
    const isWanted = (): boolean => !this.isOver && this.ageMs < TURN_WAIT_MS;
    const running = new RunningHandler(contexts, {
      timers,
      chain: "",
      parent: undefined,
      isWanted,
    });
    admitted.handler = running;
    const open = states.open(context, admitted);
    const operation = isWrite ? nameOf(context, context.route ?? "", [context.key]) : undefined;
    // The turn comes first, because an earlier attempt may still be committing its receipt.
    const handle = async (): Promise<void> => {
      const version = await open.version();
      const run = (): Promise<void> => this.#exchange(open, version, send);
      const replay = (result: unknown): Promise<void> => this.#replay(result);
      await runWithReceipt<unknown>(mover, operation, contexts, run, replay);
    };
    await running.run(handle).finally(() => open.close());
    if (this.isOver) return;
    if (await mover.replicate([context.fenceToken], isWrite, keysReadBy(running))) this.#release();
    else this.cut("the range's replicas have not confirmed the request");
  }

  async #exchange(
    open: OpenState,
    version: string,
    send: (added: AddedHeaders) => void,
  ): Promise<void> {
    const { withoutReceipt: refusal } = this.#options;
    if (refusal !== undefined) throw new Rejection(refusal.reason, refusal.message, refusal);
    if (!this.mayWrite()) return;
    const grant = (this.#grant = this.#parts.port.grantFor(open));
    // The time for connecting begins now.
    this.ageMs = 0;
    await this.#wait(() => send(this.#parts.port.begin(grant, version)));
    const held = this.#held;
    if (this.isOver || this.#own !== undefined || held?.isBuffered !== true) return;
    if (this.#isBoundToBody && this.#digest?.value === undefined) await this.#digestRest();
    if (this.isOver) return;
    const body = Buffer.concat(held.chunks);
    try {
      await open.commit(toStored({ head: held.head, body }, this.#digest?.value));
      this.call.leavesIdFree = undefined;
    } catch (error) {
      if (!(error instanceof Rejection) || error.refusal.reason !== "INVALID") throw error;
      this.#replace("stateSize", error.message);
    }
  }

  async #replay(result: unknown): Promise<void> {
    const first = (result as Partial<StoredResponse> | undefined)?.bodyDigest;
    // From here on, no error may say that the operation was not applied.
    this.isReached = true;
    if (first !== undefined && this.#isBoundToBody && this.mayWrite()) {
      await this.#digestRest();
      const { message, metadata, reason } = otherBody();
      if (this.#digest?.value !== first) throw new Rejection(reason, message, { metadata });
    }
    this.call.leavesIdFree = undefined;
    this.#own = fromStored(result);
  }

  get #isBoundToBody(): boolean {
    const { isIdChosen, request } = this.call;
    return isIdChosen && isBoundToBody(request, this.#parts.admitted.contexts[0].operationId);
  }

  /** Reads what no service is going to read of the request's body. */
  #digestRest(): Promise<void> {
    const { body } = this.call;
    const digest = (this.#digest ??= new BodyDigest(undefined));
    return this.#wait(() => {
      digest.detach(() => this.#resume?.());
      if (body === undefined) digest.end();
      else if (this.exchange === undefined) body.sendTo(digest, () => this.mayWrite());
      this.accept();
    });
  }

  async #wait(begin: () => void): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#resume = resolve;
      begin();
    });
    this.#resume = undefined;
  }

  /** Nothing is committed, and the caller gets no complete response that says otherwise. */
  #onFailedCall(held: Held, why: string): void {
    held.isBuffered = false;
    if (held.head.statusCode >= 400) return this.#resume?.();
    if (this.isCommitted) return this.cut(why);
    this.#replace("stateCall", why);
    // The response's head is passed on only with its first bytes, so it can still be replaced.
    if (this.#isReleased) this.#release();
  }

  #replace(cause: string, why: string): void {
    this.#own = uncommitted(cause, why);
    this.abort();
  }

  #release(): void {
    const held = this.#held;
    this.#held = undefined;
    this.#isReleased = true;
    if (!this.mayWrite()) return;
    if (this.#own !== undefined) {
      super.onResponse(this.#own.head);
      super.onEnd(this.#own.body, []);
    } else if (held !== undefined) {
      super.onResponse(held.head);
      const last = held.trailers && held.chunks.pop();
      const hasRoom = held.chunks.map((chunk) => super.onData(chunk)).every(Boolean);
      if (held.trailers !== undefined) super.onEnd(last, held.trailers);
      else if (hasRoom) this.exchange?.resume();
    }
  }

  #onFailure(error: unknown): void {
    if (this.isOver) return;
    if (error instanceof Rejection && (!this.isReached || error.refusal.reason === "EXPIRED_ID"))
      return this.fail({ refusal: error.refusal, isAnswered: true });
    this.#parts.mover.suspectStore();
    this.cut(toError(error).message);
  }
}
