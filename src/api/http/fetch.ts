/**
 * One HTTP attempt of `routes.fetch`. A response counts as the handler's only if it carries the
 * `cadastre-answered` header. So a handler's own 409 is never read as a routing signal, and a 404
 * from another program that took over the address is never read as "no such key".
 */

import { type Agent, type IncomingMessage, STATUS_CODES } from "node:http";
import { failed, ok, type Result } from "../../base/result.ts";
import { localRefusal } from "../../client/errors.ts";
import { httpToSignal } from "../../client/http-signals.ts";
import type { AttemptControl, Destination } from "../../client/routing/types.ts";
import type { Signal } from "../../client/signals.ts";
import type { Reason } from "../../wire/errors.ts";
import { type CheckedClaim, claimToHeaders } from "../claim.ts";
import { isReadMethod, TIMEOUT_HEADER } from "./answer.ts";
import { readBody } from "./body.ts";
import { decodeResponse } from "./decode.ts";
import { requestNode, whenConnected } from "./dial.ts";
import { ANSWERED_HEADER, FRAMING_HEADERS, STATUSES_WITHOUT_BODY } from "./response.ts";

/**
 * The server in front of the handler objects to the request itself, so no retry can succeed. 404
 * and 405 are not among these, because they are what another program at the address would say.
 */
const BAD_REQUESTS: ReadonlySet<number> = new Set([
  400, 406, 411, 412, 413, 414, 415, 416, 417, 422, 428, 431,
]);
const TOO_MANY_REQUESTS = 429;

/** As for the global `fetch`. The body is buffered, because it may be sent more than once. */
export interface FetchOptions extends Pick<RequestInit, "method" | "headers" | "body"> {
  /** The path and query on the node. Default: "/". */
  readonly path?: string | undefined;
}

export interface PreparedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | undefined;
}

interface Transport {
  readonly agent: Agent;
  readonly maxResponseBytes: number;
  /** Leaves a compressed body as it is, for a response that is passed on. */
  readonly isRaw?: boolean;
}

type Attempt = Result<Response, Signal>;
type Failure = Result<never, Signal>;

interface Sent {
  readonly address: string;
  readonly method: string;
  /** The failure for a request that got no response from a node. */
  fail(why: string, metadata?: object): Failure;
}

/** Throws a TypeError where the global `fetch` would. */
export async function prepareRequest(options: FetchOptions): Promise<PreparedRequest> {
  const { body = null, headers = {}, method = "GET", path = "/" } = options;
  if (!path.startsWith("/")) throw new TypeError(`path is "${path}"; begin it with /`);
  const request = new Request(`http://node${path}`, { method, headers, body, duplex: "half" });
  const { pathname, search } = new URL(request.url);
  return {
    method: request.method.toUpperCase(),
    path: pathname + search,
    headers: Object.fromEntries([...request.headers].filter(([n]) => !FRAMING_HEADERS.has(n))),
    body: body === null ? undefined : new Uint8Array(await request.arrayBuffer()),
  };
}

export function sendRequest(
  transport: Transport,
  {
    address,
    claim,
    timeoutMs,
  }: Pick<Destination, "address" | "timeoutMs"> & { claim: CheckedClaim },
  { body, headers, method, path }: PreparedRequest,
  control?: AttemptControl,
): Promise<Attempt> {
  return new Promise((resolve) => {
    const length = body && { "content-length": body.length };
    const request = requestNode(
      transport.agent,
      { address, nodeId: claim.nodeId },
      {
        method,
        path,
        headers: { ...headers, ...length, ...claimToHeaders(claim), [TIMEOUT_HEADER]: timeoutMs },
      },
    );
    if (request === undefined) return resolve(unanswered("TRANSIENT", address, "not host:port"));
    let isConnected = false;
    const fail = (why: string, metadata = {}): Failure => {
      if (!isConnected) return unanswered("TRANSIENT", address, why, { connected: "false" });
      return unanswered(isReadMethod(method) ? "TRANSIENT" : "UNCERTAIN", address, why, metadata);
    };
    const timer = setTimeout(() => request.destroy(new Error("timed out")), timeoutMs);
    const end = (attempt: Attempt): void => {
      clearTimeout(timer);
      resolve(attempt);
    };
    whenConnected(request, () => (isConnected = true));
    request.on("error", (error) => end(fail(error.message)));
    request.once("response", (response) => {
      response.on("data", () => control?.noteProgress());
      readResponse(response, { ...transport, address, method, fail }).then(end, (error: Error) =>
        end(fail(error.message)),
      );
    });
    request.end(body);
    control?.onAbandoned(() => request.destroy(new Error("abandoned")));
  });
}

async function readResponse(
  response: IncomingMessage,
  context: Transport & Sent,
): Promise<Attempt> {
  const { address, maxResponseBytes, method } = context;
  const { headers, statusCode: status = 0, statusMessage: statusText = "" } = response;
  const body = await readBody(response, maxResponseBytes);
  const tooLarge = (): Attempt =>
    rejected(
      "INTERNAL",
      `${address} answered over ${maxResponseBytes} bytes; raise maxResponseBytes`,
    );
  if (body === undefined) {
    response.destroy();
    return tooLarge();
  }
  if (headers[ANSWERED_HEADER] !== undefined) {
    const pairs = Object.entries(response.headersDistinct).flatMap(([name, values = []]) =>
      values.map((value): [string, string] => [name, value]),
    );
    const hasBody = method !== "HEAD" && !STATUSES_WITHOUT_BODY.has(status);
    const init = { status, statusText, headers: pairs };
    const encoding = context.isRaw ? undefined : headers["content-encoding"];
    return decodeResponse(hasBody ? body : null, init, {
      bytesMax: maxResponseBytes,
      encoding,
    }).then(
      (decoded) => (decoded === undefined ? tooLarge() : ok(decoded)),
      (error: Error) => {
        const message = `the response of ${address} cannot be decoded (${error.message})`;
        return rejected("INTERNAL", `${message}; check the handler's content-encoding`);
      },
    );
  }
  return failureOf(response, body, context);
}

/** What a response without the `cadastre-answered` header means. */
export function failureOf(
  { headers, statusCode: status = 0 }: IncomingMessage,
  body: Buffer,
  context: Sent,
): Failure {
  const { address, method } = context;
  // The reason is repeated in a header, for HEAD and for a body that middleware has compressed.
  const reason = headers["cadastre-reason"];
  const isReadable = method !== "HEAD" && headers["content-encoding"] === undefined;
  const text = isReadable ? body.toString() : JSON.stringify({ error: { reason } });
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

function rejected(reason: Reason, message: string): Attempt {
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
