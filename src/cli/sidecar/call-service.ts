/**
 * The sidecar's own requests to its service: health checks and hooks. Each has a new connection,
 * because an idle one would occupy a single-threaded service.
 */

import { type IncomingMessage, request, type RequestOptions } from "node:http";
import { finished } from "node:stream/promises";
import { splitAddress } from "../../directory/server/config/schema.ts";

/** Where the service listens. One that the sidecar runs may have another port after a restart. */
export interface Upstream {
  /** host:port. */
  readonly address: string;
}

/** Resolves when the whole response has arrived, and discards its body. */
export function callService(
  { address }: Upstream,
  options: Pick<RequestOptions, "method" | "path" | "headers" | "signal">,
  body?: string,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request({ ...splitAddress(address), ...options, agent: false }, (response) => {
      finished(response.resume()).then(() => resolve(response), reject);
    })
      .on("error", reject)
      .end(body);
  });
}
