/**
 * Turns the address of a storage node or a service into the endpoint that the HTTP client dials.
 */

import { urlToHttpOptions } from "node:url";
import { hasTls, workloadOf } from "../request/address.ts";
import type { Endpoint } from "./types.ts";

/** Parsed addresses. The cache is emptied when it is full. */
const ENDPOINTS = new Map<string, Endpoint>();
const ENDPOINTS_MAX = 16_384;

/** undefined: the address is not one that HTTP can use. */
export function endpointOf(address: string, nodeId = ""): Endpoint | undefined {
  const endpoint = ENDPOINTS.get(address) ?? parseEndpoint(address);
  if (endpoint?.tlsNodeId === undefined) return endpoint;
  return { ...endpoint, name: `${nodeId} ${address}`, tlsNodeId: nodeId };
}

function parseEndpoint(address: string): Endpoint | undefined {
  const isTls = hasTls(address);
  const text = isTls ? address : `http://${address}`;
  if (!URL.canParse(text)) return undefined;
  const url = new URL(text);
  const { auth, hostname, port = isTls ? 443 : 80 } = urlToHttpOptions(url);
  const authorization = auth && `Basic ${Buffer.from(auth).toString("base64")}`;
  const endpoint = {
    name: address,
    // With "https:", undici would reconnect whenever the Host header changes.
    origin: `http://${url.hostname}:${port}`,
    host: hostname ?? "",
    port: Number(port),
    headers: { host: url.host, ...(authorization && { authorization }) },
    tlsNodeId: isTls ? "" : undefined,
    workload: workloadOf(address),
  };
  if (ENDPOINTS.size >= ENDPOINTS_MAX) ENDPOINTS.clear();
  ENDPOINTS.set(address, endpoint);
  return endpoint;
}
