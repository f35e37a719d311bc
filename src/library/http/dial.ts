/**
 * Opens HTTP requests to storage nodes, for `routes.fetch` and the proxy. Both must know whether
 * a request that failed can have left this process.
 */

import {
  type Agent,
  ClientRequest,
  maxHeaderSize as processHeaderBytes,
  request as httpRequest,
  type RequestOptions,
} from "node:http";
import { TLSSocket } from "node:tls";
import { urlToHttpOptions } from "node:url";
import { hasTls, workloadOf } from "./address.ts";
import { NodeAgent, type NodeRequestArgs } from "./node-agent.ts";
import type { PoolRequestArgs } from "./pool.ts";

export interface NodeAddress {
  readonly address: string;
  readonly nodeId?: string | undefined;
}

type Endpoint = Pick<RequestOptions, "auth" | "host" | "port"> & {
  readonly isTls: boolean;
  readonly workload: string | undefined;
};

export const RESPONSE_HEADER_BYTES_MAX: number = Math.max(64 * 1024, processHeaderBytes);
/** Parsed addresses. The cache is emptied when it is full. */
const ENDPOINTS = new Map<string, Endpoint>();
const ENDPOINTS_MAX = 16_384;

/**
 * Tracing agents wrap `http.request` and copy its headers as an object, which turns a list into
 * headers named "0", "1" and so on. Only a list keeps a caller's headers as they came, so such a
 * request is constructed directly, and must bring its own `traceHeaders`.
 */
export function openRequest(options: PoolRequestArgs): ClientRequest {
  return Array.isArray(options.headers) ? new ClientRequest(options) : httpRequest(options);
}

/**
 * The path is sent as it is. undefined: the address is not one that HTTP can use, or it has TLS and
 * the agent is not a NodeAgent.
 */
export function requestNode(
  agent: Agent,
  { address, nodeId = "" }: NodeAddress,
  request: Pick<PoolRequestArgs, "headers" | "isUnrepeatable" | "method" | "path">,
): ClientRequest | undefined {
  const endpoint = ENDPOINTS.get(address) ?? parseEndpoint(address);
  if (endpoint === undefined) return undefined;
  const { auth, host, isTls, port, workload } = endpoint;
  const { headers, isUnrepeatable, method, path } = request;
  // A proxy adds a few headers to those of its service.
  const maxHeaderSize = RESPONSE_HEADER_BYTES_MAX + 1_024;
  const options = { agent, auth, headers, host, isUnrepeatable, method, path, port, maxHeaderSize };
  if (!isTls) return openRequest(options);
  const secure: NodeRequestArgs = { ...options, defaultPort: 443, tlsNodeId: nodeId, workload };
  return agent instanceof NodeAgent ? openRequest(secure) : undefined;
}

/**
 * Calls `run` at the first moment at which bytes of the request can reach the other side. With TLS,
 * that is when the other side's certificate has been verified.
 */
export function whenConnected(request: ClientRequest, run: () => void): void {
  request.on("socket", (socket) => {
    const isUnverified = socket instanceof TLSSocket && !socket.authorized;
    if (isUnverified) socket.prependOnceListener("secureConnect", run);
    else if (socket.connecting) socket.prependOnceListener("connect", run);
    else run();
  });
}

function parseEndpoint(address: string): Endpoint | undefined {
  const isTls = hasTls(address);
  const url = isTls ? address : `http://${address}`;
  if (!URL.canParse(url)) return undefined;
  const { auth, hostname: host, port } = urlToHttpOptions(new URL(url));
  const endpoint = { auth, host, isTls, port, workload: workloadOf(address) };
  if (ENDPOINTS.size >= ENDPOINTS_MAX) ENDPOINTS.clear();
  ENDPOINTS.set(address, endpoint);
  return endpoint;
}
