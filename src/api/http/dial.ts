/**
 * Opens HTTP requests to storage nodes, for `routes.fetch` and for the proxy. Both must know whether
 * a request that failed can have left this process.
 */

import {
  type Agent,
  type ClientRequest,
  request as httpRequest,
  type RequestOptions,
} from "node:http";

export interface NodeAddress {
  readonly address: string;
  readonly nodeId?: string | undefined;
}

/** The path is sent as it is. undefined: the address is not one that HTTP can use. */
export function requestNode(
  agent: Agent,
  { address }: NodeAddress,
  { headers, method, path }: Pick<RequestOptions, "headers" | "method" | "path">,
): ClientRequest | undefined {
  const url = `http://${address}`;
  return URL.canParse(url) ? httpRequest(url, { agent, headers, method, path }) : undefined;
}

/** Calls `run` at the first moment at which bytes of the request can reach the other side. */
export function whenConnected(request: ClientRequest, run: () => void): void {
  request.once("socket", (socket) => {
    if (socket.connecting) socket.prependOnceListener("connect", run);
    else run();
  });
}
