/**
 * The two forms in which a caller gets a handler's response: a standard Response from
 * `routes.fetch`, and a plain object from `routes.request`, which saves the web stream.
 */

import type { ResponseHead } from "../http-client/response-head.ts";
import { markDecoded } from "./decode.ts";

/** The handler's response, as `routes.request` returns it. */
export interface RoutedResponse {
  readonly status: number;
  /**
   * As in `node:http`: names are in lower case, and only `set-cookie` is a list. If the body was
   * decompressed, `content-encoding` and `content-length` are left out.
   */
  readonly headers: Readonly<Record<string, string | string[]>>;
  /** The whole body; empty if there is none. */
  readonly body: Buffer;
}

/** `body` is null if the method or the status allows none. */
export type Presenter<Value> = (
  head: ResponseHead,
  body: Buffer | null,
  isDecoded: boolean,
) => Value;

export function toWebResponse(
  head: ResponseHead,
  body: Buffer | ReadableStream<Uint8Array> | null,
  isDecoded: boolean,
): Response {
  const { rawHeaders, statusCode: status, statusMessage: statusText } = head;
  const response = new Response(body, { status, statusText });
  const { headers } = response;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    headers.append(rawHeaders[at] ?? "", rawHeaders[at + 1] ?? "");
  }
  if (isDecoded) markDecoded(response);
  return response;
}

export const toRoutedResponse: Presenter<RoutedResponse> = (head, body, isDecoded) => {
  const headers = head.headers as Record<string, string | string[]>;
  if (isDecoded) {
    delete headers["content-encoding"];
    delete headers["content-length"];
  }
  return { status: head.statusCode, headers, body: body ?? Buffer.alloc(0) };
};
