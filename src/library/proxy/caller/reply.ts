/**
 * What the proxy writes to its caller: a relayed response, or an error of its own. Inside an
 * application, it shares the ServerResponse with other middleware and with the handler.
 */

import { type IncomingMessage, type ServerResponse, STATUS_CODES } from "node:http";
import { refusalToHttp } from "../../client/http-signals.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { type AddedHeaders, pairsOf } from "../headers.ts";

export interface Writers {
  writeHead(status: number, message: string, headers?: string[]): unknown;
  write(chunk: Uint8Array): boolean;
  end(chunk?: Uint8Array): unknown;
  on(event: "drain", listener: () => void): unknown;
}

export type Status = Pick<IncomingMessage, "statusCode" | "statusMessage">;

export class Reply {
  readonly response: ServerResponse;
  /** The response's methods as they were before the application could wrap them. */
  writers: Writers;
  /** The proxy, and not the application, is setting headers at this moment. */
  isWritingHead = false;

  constructor(response: ServerResponse) {
    this.response = response;
    this.writers = response;
  }

  /**
   * Throws if Node cannot write this status or one of these headers. `isWhole`: the response comes
   * from another instance of this application, so middleware in front of ours has nothing to add.
   */
  head({ statusCode = 502, statusMessage = "" }: Status, headers: string[], isWhole = false): void {
    const { response, writers } = this;
    const isShared = Object.hasOwn(response, "writeHead") || response.getHeaderNames().length > 0;
    if (!isShared) return void writers.writeHead(statusCode, statusMessage, headers);
    // Middleware that has run here has run at the owner too, so the owner's headers replace ours.
    this.isWritingHead = true;
    try {
      const pairs = pairsOf(headers);
      const replaced = isWhole ? response.getHeaderNames() : pairs.map(([name]) => name);
      for (const name of replaced) if (response.hasHeader(name)) response.removeHeader(name);
      for (const [name, value] of pairs) response.appendHeader(name, value);
      if (isWhole) refuseCookies(response);
      writers.writeHead(statusCode, statusMessage);
    } finally {
      this.isWritingHead = false;
    }
  }

  refuse(refusal: Refusal, status?: number, added: AddedHeaders = {}): void {
    const error = refusalToHttp(refusal);
    const [statusCode, body] = [status ?? error.status, Buffer.from(`${error.body}\n`)];
    const headers = {
      ...error.headers,
      ...added,
      "cadastre-reason": refusal.reason,
      "content-length": String(body.length),
    };
    this.send(
      { statusCode, statusMessage: STATUS_CODES[statusCode] },
      Object.entries(headers).flat(),
      body,
    );
  }

  /**
   * An `EventSource` gives up after any status but 200, and reconnects after a broken stream. So
   * this response ends one byte short of its length, which every other client reports as an error.
   * Sending no response would make a load balancer answer 502, and take this instance for dead.
   */
  refuseEventSource(reason: Refusal["reason"], added: AddedHeaders): void {
    const { origin } = this.response.req.headers;
    const body = Buffer.from(`: ${reason}: the stream cannot be served now; connect again\n`);
    const headers = {
      ...added,
      "cadastre-reason": reason,
      "content-type": "text/event-stream",
      "cache-control": "no-store, no-transform",
      "x-accel-buffering": "no",
      // A failed CORS check is final too. The response holds nothing of the service's.
      ...(origin !== undefined && {
        "access-control-allow-origin": origin,
        "access-control-allow-credentials": "true",
      }),
      connection: "close",
      "content-length": String(body.length + 1),
    };
    this.send({ statusCode: 200, statusMessage: "OK" }, Object.entries(headers).flat(), body);
  }

  send(status: Status, headers: string[], body: Uint8Array): void {
    // Middleware in front of us, such as a timeout, may have answered already.
    if (this.response.headersSent) return;
    this.head(status, headers);
    this.writers.end(body);
  }

  /** Ends the connection so that the caller cannot take the response for complete. */
  break(): void {
    const { req: request, socket } = this.response;
    // An HTTP/1.0 body without a length ends with the connection, so only a reset shows the break.
    const needsReset =
      request.httpVersion === "1.0" && socket?.remotePort !== undefined && !("encrypted" in socket);
    if (needsReset) socket.resetAndDestroy();
    this.response.destroy();
  }
}

/**
 * Session middleware sets its cookie from within `writeHead`. That of a session which began at this
 * hop would replace the owner's, and the caller would lose what the owner has stored for it.
 */
function refuseCookies(response: ServerResponse): void {
  for (const setter of ["setHeader", "appendHeader"] as const) {
    const set = response[setter].bind(response);
    response[setter] = (name: string, value: never): ServerResponse =>
      name.toLowerCase() === "set-cookie" ? response : set(name, value);
  }
}
