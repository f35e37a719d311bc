/**
 * The errors that a port gives before the proxy has seen a request. They have the form of the
 * proxy's own errors, and end the connection.
 */

import { ServerResponse, STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import type { Reason } from "../../common/wire/errors.ts";

/** Closing with unread input would reset the connection before the caller has read the error. */
const LINGER_MS = 2_000;

export interface PortError {
  readonly reason: Reason;
  readonly message: string;
}

export function refuse(
  to: ServerResponse | Duplex,
  status: number,
  error: PortError,
  outcome: "not-applied" | "unknown" = "not-applied",
): void {
  const body = JSON.stringify({ error });
  const headers = {
    "content-type": "application/json",
    "content-length": Buffer.byteLength(body),
    "cadastre-reason": error.reason,
    "cadastre-outcome": outcome,
    connection: "close",
  };
  if (to instanceof ServerResponse) return void to.writeHead(status, headers).end(body);
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
  to.on("error", () => {}).resume();
  to.end([`HTTP/1.1 ${status} ${STATUS_CODES[status]}`, ...lines, "", body].join("\r\n"));
  setTimeout(() => to.destroy(), LINGER_MS).unref();
}
