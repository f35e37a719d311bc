/**
 * Node addresses with TLS. Users write `https://host:port`, and the cluster records
 * `https:host:port`. A client that puts `http://` before that rejects it. With slashes, it would
 * send the request in plain text to a host named "https".
 *
 * A node that shares its certificate with others appends `#NAME`, the name on that certificate.
 */

import { WORKLOAD_NAME } from "../../common/tls/workload-name.ts";
import { isAddress } from "./claim.ts";

/** `https:80` is port 80 of a host named "https". */
const TLS_PREFIX = /^https:(?:\/\/|(?=.*:))/i;

/** Takes either spelling. */
export function hasTls(address: string): boolean {
  return TLS_PREFIX.test(address);
}

/** The `host:port` of an address with or without TLS. */
export function withoutScheme(address: string): string {
  return hasTls(address) ? address.replace(TLS_PREFIX, "").replace(/#.*/s, "") : address;
}

/** The name on the certificate that the node shares; undefined if it has its own. */
export function workloadOf(address: string): string | undefined {
  return hasTls(address) ? /#(.*)/s.exec(address)?.[1] : undefined;
}

export function registeredAddress(address: string): string {
  return address.replace(TLS_PREFIX, "https:");
}

export function isNodeAddress(text: unknown): text is string {
  if (typeof text !== "string") return false;
  const workload = workloadOf(text);
  if (workload !== undefined && !WORKLOAD_NAME.test(workload)) return false;
  return isAddress(withoutScheme(text)) && (!hasTls(text) || URL.canParse(text));
}
