// Sends one request with the library's HTTP client, and collects what its handler is told.
import { endpointOf } from "../../../../src/library/http-client/endpoint.ts";
import { HttpExchange } from "../../../../src/library/http-client/exchange.ts";
import type { Pool } from "../../../../src/library/http-client/pool.ts";
import type { ResponseHead } from "../../../../src/library/http-client/response-head.ts";
import type {
  ExchangeHandler,
  OutgoingRequest,
} from "../../../../src/library/http-client/types.ts";
import { there } from "../../../kit/there.ts";

export interface Sending extends Partial<OutgoingRequest> {
  readonly nodeId?: string;
  readonly handler?: Partial<ExchangeHandler>;
}

export interface Outcome {
  isSent: boolean;
  body: string;
  head?: ResponseHead;
  trailers?: readonly string[];
  error?: NodeJS.ErrnoException;
}

export function startExchange(pool: Pool, address: string, sending: Sending = {}) {
  const { handler, nodeId, ...given } = sending;
  const request = { method: "GET", path: "/", headers: ["Host", "a"], ...given };
  const seen: Outcome = { isSent: false, body: "" };
  let end = (_outcome: Outcome): void => {};
  const outcome = new Promise<Outcome>((resolve) => (end = resolve));
  const exchange = new HttpExchange(pool, there(endpointOf(address, nodeId)), request, {
    onSending: (sink) => {
      seen.isSent = true;
      handler?.onSending?.(sink);
    },
    onResponse: (head) => void (seen.head = head),
    onData: (chunk) => {
      seen.body += String(chunk);
      return handler?.onData?.(chunk) ?? true;
    },
    onEnd: (last, trailers) => end({ ...seen, body: seen.body + String(last ?? ""), trailers }),
    onUpgrade: (head, socket) => handler?.onUpgrade?.(head, socket),
    onError: (error) => end({ ...seen, error }),
  });
  exchange.start();
  return { exchange, outcome };
}

/** Resolves with the response's body, and rejects if the exchange fails. */
export async function bodyFrom(...args: Parameters<typeof startExchange>): Promise<string> {
  const { body, error } = await startExchange(...args).outcome;
  if (error !== undefined) throw error;
  return body;
}
