/**
 * One HTTP attempt of `routes.fetch`. A response counts as the handler's only if it carries the
 * `cadastre-answered` header. So a handler's own 409 is never read as a routing signal, and a 404
 * from another program that took over the address is never read as "no such key".
 */

import { type Agent, type IncomingMessage, request as httpRequest } from "node:http";
import { failed, ok, type Result } from "../../base/result.ts";
import { localRefusal } from "../../client/errors.ts";
import { httpToSignal } from "../../client/http-signals.ts";
import type { Destination } from "../../client/routing/types.ts";
import type { Signal } from "../../client/signals.ts";
import type { Reason } from "../../wire/errors.ts";
import { type CheckedClaim, claimToHeaders } from "../claim.ts";
import { ANSWERED_HEADER, FRAMING_HEADERS, isReadMethod, TIMEOUT_HEADER } from "./answer.ts";
import { readBody } from "./body.ts";

export const RESPONSE_BYTES_MAX: number = 64 * 1024 * 1024;
const STATUSES_WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);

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
}

type Attempt = Result<Response, Signal>;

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
  { address, timeoutMs }: Pick<Destination, "address" | "timeoutMs">,
  claim: CheckedClaim,
  { body, headers, method, path }: PreparedRequest,
): Promise<Attempt> {
  const url = `http://${address}${path}`;
  if (!URL.canParse(url)) return Promise.resolve(silence(address, "not host:port", false));
  return new Promise((resolve) => {
    const length = body && { "content-length": body.length };
    const request = httpRequest(url, {
      agent: transport.agent,
      method,
      headers: { ...headers, ...length, ...claimToHeaders(claim), [TIMEOUT_HEADER]: timeoutMs },
    });
    let isConnected = false;
    const fail = (why: string): Attempt =>
      silence(address, why, isConnected && !isReadMethod(method));
    const timer = setTimeout(() => request.destroy(new Error("timed out")), timeoutMs);
    const end = (attempt: Attempt): void => {
      clearTimeout(timer);
      resolve(attempt);
    };
    request.once("socket", (socket) => {
      isConnected = !socket.connecting;
      if (!isConnected) socket.once("connect", () => (isConnected = true));
    });
    request.on("error", (error) => end(fail(error.message)));
    request.once("response", (response) => {
      readResponse(response, { ...transport, address, method, fail }).then(end, (error: Error) =>
        end(fail(error.message)),
      );
    });
    request.end(body);
  });
}

async function readResponse(
  response: IncomingMessage,
  context: Transport & { address: string; method: string; fail(why: string): Attempt },
): Promise<Attempt> {
  const { address, maxResponseBytes, method } = context;
  const { headers, statusCode: status = 0, statusMessage: statusText = "" } = response;
  const body = await readBody(response, maxResponseBytes);
  if (body === undefined) {
    response.destroy();
    const message = `${address} answered over ${maxResponseBytes} bytes; raise maxResponseBytes`;
    return rejected("INTERNAL", message);
  }
  if (headers[ANSWERED_HEADER] !== undefined) {
    const pairs = Object.entries(response.headersDistinct).flatMap(([name, values = []]) =>
      values.map((value): [string, string] => [name, value]),
    );
    const hasBody = method !== "HEAD" && !STATUSES_WITHOUT_BODY.has(status);
    return ok(new Response(hasBody ? body : null, { status, statusText, headers: pairs }));
  }
  // The response to a HEAD request has no body, so the reason is repeated in a header.
  const reason = headers["cadastre-reason"];
  const text = method === "HEAD" ? JSON.stringify({ error: { reason } }) : body.toString();
  const signal = httpToSignal({ address, mutates: true, body: text });
  if (signal.isAnswered) return failed(signal);
  if (status === 401 || status === 403) {
    return rejected("DENIED", `${address} answered ${status}; check the request's credentials`);
  }
  return context.fail(`status ${status} did not come from a Cadastre handler`);
}

function rejected(reason: Reason, message: string): Attempt {
  return failed({ refusal: localRefusal(reason, message), isAnswered: true });
}

function silence(address: string, why: string, mayBeApplied: boolean): Attempt {
  const reason = mayBeApplied ? "UNCERTAIN" : "TRANSIENT";
  const refusal = localRefusal(reason, `${address}: ${why}`, { metadata: { address } });
  return failed({ refusal, isAnswered: false });
}
