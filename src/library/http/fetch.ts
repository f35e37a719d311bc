/**
 * One HTTP attempt of a routed call. A response counts as the handler's only if it carries the
 * `cadastre-answered` header. So a handler's own 409 is never read as a routing signal, and a 404
 * from another program that took over the address is never read as "no such key".
 */

import { STATUS_CODES } from "node:http";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { localRefusal } from "../client/errors.ts";
import { processTimers } from "../client/grpc/process-time.ts";
import { CAUSE_HEADER, httpToSignal } from "../client/http-signals.ts";
import type { Timers } from "../client/ports.ts";
import type { AttemptControl, Destination } from "../client/routing/types.ts";
import type { Signal } from "../client/signals.ts";
import type { Reason } from "../../common/wire/errors.ts";
import { PROOF_HEADER } from "../request/caller-proof.ts";
import {
  CHAIN_HEADER,
  type CheckedClaim,
  claimToHeaders,
  ID_ORIGIN_HEADER,
} from "../request/claim.ts";
import { isReadMethod, TIMEOUT_HEADER } from "./answer.ts";
import { endpointOf } from "../http-client/endpoint.ts";
import { HttpExchange } from "../http-client/exchange.ts";
import type { NodeAgent } from "../http-client/node-agent.ts";
import type { ResponseHead } from "../http-client/response-head.ts";
import type { Endpoint, ExchangeHandler } from "../http-client/types.ts";
import { decodeBody } from "./decode.ts";
import type { PreparedRequest } from "./prepare.ts";
import type { Presenter } from "./received.ts";
import { ANSWERED_HEADER, STATUSES_WITHOUT_BODY, STREAM_HEADER } from "./response.ts";
import type { BodySource, IncomingBody } from "./streams/incoming-body.ts";
import type { StreamOpener } from "./streams/open-streams.ts";

/**
 * The server in front of the handler objects to the request itself, so no retry can succeed. 404
 * and 405 are not among these, because they are what another program at the address would say.
 */
const BAD_REQUESTS: ReadonlySet<number> = new Set([
  400, 406, 411, 412, 413, 414, 415, 416, 417, 422, 428, 431,
]);
const TOO_MANY_REQUESTS = 429;

export interface Transport<Value> {
  readonly present: Presenter<Value>;
  readonly agent: NodeAgent;
  /** Those of the client, in whose time the attempt's timeout is given. Default: real time. */
  readonly timers?: Timers | undefined;
  readonly maxResponseBytes: number;
  /** Leaves a compressed body as it is, for a response that is passed on. */
  readonly isRaw?: boolean;
  /** Asks for a stream. The attempt then ends with the headers of the handler's response. */
  readonly openStream?: StreamOpener<Value>;
}

type Attempt<Value> = Result<Value, Signal>;
type Failure = Result<never, Signal>;

interface Sent {
  readonly address: string;
  readonly method: string;
  /** The failure for a request that got no response from a node. */
  fail(why: string, metadata?: object): Failure;
}

export function sendRequest<Value>(
  transport: Transport<Value>,
  to: Pick<Destination, "address" | "timeoutMs"> & {
    claim: CheckedClaim;
    proof?: string | undefined;
  },
  request: PreparedRequest,
  control?: AttemptControl,
): Promise<Attempt<Value>> {
  return new Promise((resolve) => {
    const { address, claim, timeoutMs } = to;
    const { body, method, path } = request;
    const endpoint = endpointOf(address, claim.nodeId);
    if (endpoint === undefined) return resolve(unanswered("TRANSIENT", address, "not host:port"));
    const headers = headersOf(endpoint, claim, timeoutMs, request, to.proof);
    if (transport.openStream !== undefined) headers.push(STREAM_HEADER, "1");
    const reader = new ResponseReader(transport, { address, method }, control, (attempt) => {
      cancel();
      if (!reader.isStreaming) exchange.abort();
      resolve(attempt);
    });
    const exchange = new HttpExchange(
      transport.agent,
      endpoint,
      { method, path, headers, body },
      reader,
    );
    reader.source = exchange;
    exchange.start();
    const cancel = (transport.timers ?? processTimers).after(timeoutMs, () => reader.timeOut());
    control?.onAbandoned(() => reader.giveUp("abandoned"));
  });
}

function headersOf(
  endpoint: Endpoint,
  claim: CheckedClaim,
  timeoutMs: number,
  { body, headers: given }: PreparedRequest,
  proof: string | undefined,
): string[] {
  const own = claimToHeaders(claim);
  if (proof !== undefined) own[PROOF_HEADER] = proof;
  own[TIMEOUT_HEADER] = String(timeoutMs);
  if (body !== undefined) own["content-length"] = String(Buffer.byteLength(body));
  const list: string[] = [];
  for (const name in endpoint.headers)
    if (!Object.hasOwn(given, name)) list.push(name, endpoint.headers[name] ?? "");
  for (const name in own) list.push(name, own[name] ?? "");
  for (const name of Object.keys(given)) {
    // A handler may copy its request's headers into a call that it does not await.
    const isCopied = name === CHAIN_HEADER || name === STREAM_HEADER || name === ID_ORIGIN_HEADER;
    if (!isCopied && !Object.hasOwn(own, name)) list.push(name, given[name] ?? "");
  }
  return list;
}

/** Collects one response, up to the limit, or hands it to a stream. It reports the outcome. */
class ResponseReader<Value> implements ExchangeHandler, Sent {
  readonly address: string;
  readonly method: string;
  source: BodySource | undefined;
  readonly #transport: Transport<Value>;
  readonly #control: AttemptControl | undefined;
  #report: ((attempt: Attempt<Value> | Promise<Attempt<Value>>) => void) | undefined;
  readonly #chunks: Buffer[] = [];
  #bytes = 0;
  #head: ResponseHead | undefined;
  #stream: IncomingBody | undefined;
  #isSent = false;

  constructor(
    transport: Transport<Value>,
    { address, method }: Omit<Sent, "fail">,
    control: AttemptControl | undefined,
    report: (attempt: Attempt<Value> | Promise<Attempt<Value>>) => void,
  ) {
    this.address = address;
    this.method = method;
    this.#transport = transport;
    this.#control = control;
    this.#report = report;
    if (control !== undefined) control.isUnsent = true;
  }

  get isStreaming(): boolean {
    return this.#stream !== undefined;
  }

  fail(why: string, metadata: object = {}): Failure {
    const { address, method } = this;
    if (!this.#isSent) return unanswered("TRANSIENT", address, why, { connected: "false" });
    return unanswered(isReadMethod(method) ? "TRANSIENT" : "UNCERTAIN", address, why, metadata);
  }

  giveUp(why: string): void {
    if (this.#report !== undefined) this.#end(this.fail(why));
    else this.#stream?.breakOff(why);
  }

  timeOut(): void {
    if (this.#head?.headers[ANSWERED_HEADER] === undefined) return this.giveUp("timed out");
    this.giveUp(
      "timed out: its response began but did not end; " +
        "if it is a stream, pass stream: true to routes.fetch",
    );
  }

  onSending(): void {
    this.#isSent = true;
    if (this.#control !== undefined) this.#control.isUnsent = false;
  }

  onResponse(head: ResponseHead): void {
    const { openStream } = this.#transport;
    this.#head = head;
    if (openStream === undefined || this.source === undefined) return;
    if (head.headers[ANSWERED_HEADER] === undefined || !hasBody(this, head)) return;
    try {
      const { body, value } = openStream(head, this.source);
      this.#stream = body;
      this.#end(ok(value));
    } catch (error) {
      this.#end(undecodable(this, error as Error));
    }
  }

  onData(chunk: Buffer): boolean {
    if (this.#stream !== undefined) return this.#stream.onData(chunk);
    const { maxResponseBytes } = this.#transport;
    this.#control?.noteProgress();
    this.#bytes += chunk.length;
    if (this.#bytes > maxResponseBytes) this.#end(tooLarge(this, maxResponseBytes));
    else this.#chunks.push(chunk);
    return true;
  }

  onEnd(last: Buffer | undefined): void {
    if (last !== undefined) this.onData(last);
    this.#stream?.onEnd();
    if (this.#head === undefined || this.#report === undefined) return;
    this.#end(outcomeOf(this.#head, Buffer.concat(this.#chunks), this.#transport, this));
  }

  onError({ message }: Error): void {
    this.giveUp(message);
  }

  #end(attempt: Attempt<Value> | Promise<Attempt<Value>>): void {
    this.#report?.(attempt);
    this.#report = undefined;
  }
}

function outcomeOf<Value>(
  response: ResponseHead,
  body: Buffer,
  { isRaw, maxResponseBytes, present }: Transport<Value>,
  sent: Sent,
): Attempt<Value> | Promise<Attempt<Value>> {
  const { headers } = response;
  if (headers[ANSWERED_HEADER] === undefined) {
    // An exception must not escape into the parser, whatever a foreign server has sent.
    return Promise.resolve()
      .then(() => failureOf(response, body, sent))
      .catch((error: Error) => sent.fail(error.message));
  }
  const encoding = headers["content-encoding"];
  if (encoding !== undefined && !isRaw && hasBody(sent, response) && body.length > 0) {
    return decodeBody(body, encoding, maxResponseBytes)
      .then((plain) =>
        plain ? ok(present(response, plain, plain !== body)) : tooLarge(sent, maxResponseBytes),
      )
      .catch((error: Error) => undecodable(sent, error));
  }
  try {
    return ok(present(response, hasBody(sent, response) ? body : null, false));
  } catch (error) {
    return undecodable(sent, error as Error);
  }
}

function hasBody({ method }: Sent, { statusCode }: ResponseHead): boolean {
  return method !== "HEAD" && !STATUSES_WITHOUT_BODY.has(statusCode);
}

function tooLarge({ address }: Sent, bytesMax: number): Failure {
  return rejected("INTERNAL", `${address} answered over ${bytesMax} bytes; raise maxResponseBytes`);
}

function undecodable({ address }: Sent, error: Error): Failure {
  const message = `the response of ${address} cannot be decoded (${error.message})`;
  return rejected("INTERNAL", `${message}; check the handler's content-encoding`);
}

/** What a response without the `cadastre-answered` header means. */
export function failureOf(
  { headers, statusCode: status }: ResponseHead,
  body: Buffer,
  context: Sent,
): Failure {
  const { address, method } = context;
  // The reason is repeated in a header, for HEAD and for a body that middleware has compressed.
  const reason = headers["cadastre-reason"];
  const isReadable = method !== "HEAD" && headers["content-encoding"] === undefined;
  const error = { reason, metadata: { cause: headers[CAUSE_HEADER] }, descriptors: [] };
  const text = isReadable ? body.toString() : JSON.stringify({ error });
  const signal = httpToSignal({ address, mutates: true, body: text });
  if (signal.isAnswered) return failed(signal);
  if (status === 401 || status === 403) {
    return unanswered("DENIED", address, `answered ${status}; check the request's credentials`);
  }
  if (BAD_REQUESTS.has(status)) {
    const why = `answered ${status} (${STATUS_CODES[status]}) before any handler ran`;
    return unanswered("INVALID", address, `${why}; correct the request's path, headers or body`);
  }
  // A rate limiter in front of the node does not make it unreachable.
  const metadata = status === TOO_MANY_REQUESTS ? { connected: "true" } : {};
  return context.fail(`status ${status} did not come from a Cadastre handler`, metadata);
}

function rejected(reason: Reason, message: string): Failure {
  return failed({ refusal: localRefusal(reason, message), isAnswered: true });
}

export function unanswered(
  reason: Reason,
  address: string,
  why: string,
  metadata: object = {},
): Failure {
  const refusal = localRefusal(reason, `${address}: ${why}`, {
    metadata: { address, ...metadata },
  });
  return failed({ refusal, isAnswered: false });
}
