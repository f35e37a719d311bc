/**
 * The caller of an HTTP request, as a digest of its credentials (decision 0067). The owner computes
 * it from the credentials themselves, so a caller cannot simply name somebody else.
 */

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import { digestOf, LIBRARY, NO_CREDENTIALS, OUTSIDE } from "../operation.ts";

/** A client certificate ends at the first proxy, which passes its fingerprint on. */
export const CERTIFICATE_HEADER = "cadastre-certificate";
/** A node adds it when it forwards a request of the library. Every proxy removes it. */
export const LIBRARY_HEADER = "cadastre-library";
const CREDENTIAL = /^(?:authorization|cookie|x-api-key)$/i;
const FINGERPRINTS = new WeakMap<Socket, string>();

/** The empty string: the client has presented no certificate. */
export function certificateOf({ socket }: IncomingMessage): string {
  if (!("encrypted" in socket)) return "";
  const known = FINGERPRINTS.get(socket);
  if (known !== undefined) return known;
  const fingerprint = (socket as TLSSocket).getPeerCertificate?.()?.fingerprint256 ?? "";
  FINGERPRINTS.set(socket, fingerprint);
  return fingerprint;
}

export function outsideCaller(request: IncomingMessage, id: string, certificate: string): string {
  return OUTSIDE + credentialsOf(request, id, certificate);
}

/** The caller of a request that a proxy or the library has routed. `sent` are its headers. */
export function routedCaller(
  request: IncomingMessage,
  id: string,
  sent: IncomingMessage["headers"] = request.headers,
): string {
  if (isFromProxy(sent)) return outsideCaller(request, id, String(sent[CERTIFICATE_HEADER] ?? ""));
  // A handler of `node.http` may be mounted behind the middleware.
  return request.cadastre?.caller ?? LIBRARY + credentialsOf(request, id, "");
}

/** Proxies of every release add both headers. A node that forwards after a move adds the first. */
export function isFromProxy(sent: IncomingMessage["headers"]): boolean {
  const hasBoth = sent["cadastre-hops"] !== undefined && sent["x-forwarded-for"] !== undefined;
  return hasBoth && sent[LIBRARY_HEADER] === undefined;
}

/** It reads the raw headers, because an application's middleware may have changed the others. */
function credentialsOf({ rawHeaders }: IncomingMessage, id: string, certificate: string): string {
  const lines = certificate === "" ? [] : [certificate];
  for (let at = 0; at < (rawHeaders?.length ?? 0); at += 2) {
    const name = rawHeaders[at] as string;
    if (!CREDENTIAL.test(name)) continue;
    // A hop may join several Cookie headers into one.
    for (const part of String(rawHeaders[at + 1]).split("; "))
      lines.push(`${name.toLowerCase()}:${part}`);
  }
  // The id is a salt, so that stored digests do not show which operations share a password.
  return lines.length === 0
    ? NO_CREDENTIALS
    : digestOf([id, ...lines.toSorted(compareStrings)].join("\n"));
}

/** A service that answers so has done nothing, so the id stays free for other credentials. */
export function isDenial(status: number): boolean {
  return status === 401 || status === 403;
}
