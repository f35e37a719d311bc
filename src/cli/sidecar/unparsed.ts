/**
 * Answers for the requests that Node's HTTP server rejects, which Node itself would give without a
 * body. The parser stays strict: if we repaired such a request, a proxy in front of us could
 * disagree with us about where it ends.
 */

import type { Server, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { type PortError, refuse } from "./refuse.ts";

interface ParserError extends NodeJS.ErrnoException {
  /** The parser's own words, which hold nothing of the request. */
  readonly reason?: string;
}

type Answer = readonly [status: number, error: PortError];

export const NO_HOST: PortError = invalid("the request has no Host header; HTTP/1.1 requires one");
const UNKNOWN_EXPECTATION = invalid("the Expect header is not 100-continue; leave it out");
const NO_HTTP2 =
  "a caller speaks HTTP/2, as gRPC does, which is not supported; " +
  "use HTTP/1.1, or for gRPC the library's node.grpc and routes.grpc";
const TIMED_OUT: PortError = {
  reason: "TRANSIENT",
  message: "the request's headers did not arrive in time; send it again, or raise --header-timeout",
};
const BAD_URL =
  "the URL has a character that HTTP does not allow, such as one outside ASCII; " +
  "percent-encode it, as encodeURI does";

export interface UnparsedOptions {
  /** The error for headers that exceed the parser's limit. */
  readonly tooLarge: PortError;
  /** Hears of a rejection whose answer the caller cannot read. */
  readonly onRefused: (why: string) => void;
}

export function answerUnparsed(server: Server, { onRefused, tooLarge }: UnparsedOptions): void {
  server.on("checkExpectation", (_request, response) => refuse(response, 417, UNKNOWN_EXPECTATION));
  server.on("clientError", (error: ParserError, socket: Duplex) => {
    const isParserError = error.code?.startsWith("HPE_") === true;
    // The parser repeats its error for each further chunk, while the caller reads our answer.
    if (isParserError && socket.writableEnded) return;
    if (error.code === "HPE_PAUSED_H2_UPGRADE") onRefused(NO_HTTP2);
    const answer = answerTo(error, tooLarge);
    const { _httpMessage: open } = socket as { _httpMessage?: ServerResponse | null };
    if (answer === undefined || !socket.writable || open?.headersSent) return void socket.destroy();
    // The service may already have this request's headers, or an earlier request.
    refuse(socket, ...answer, open ? "unknown" : "not-applied");
    // After a timeout the parser would read on, and an open response must not follow ours.
    if (!isParserError || open) socket.destroy();
  });
}

/** undefined: the connection itself has failed. */
function answerTo({ code, reason }: ParserError, tooLarge: PortError): Answer | undefined {
  if (code === "ERR_HTTP_REQUEST_TIMEOUT") return [408, TIMED_OUT];
  if (code?.startsWith("HPE_") !== true) return undefined;
  if (code === "HPE_HEADER_OVERFLOW") return [431, tooLarge];
  if (code === "HPE_INVALID_URL") return [400, invalid(BAD_URL)];
  if (code === "HPE_PAUSED_H2_UPGRADE") return [400, invalid(NO_HTTP2)];
  const status = code === "HPE_CHUNK_EXTENSIONS_OVERFLOW" ? 413 : 400;
  const remedy = "correct it, and percent-encode any space in its URL";
  return [status, invalid(`the request is not valid HTTP/1.1 (${reason ?? code}); ${remedy}`)];
}

function invalid(message: string): PortError {
  return { reason: "INVALID", message };
}
