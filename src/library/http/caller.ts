/**
 * The caller of a request, as a digest of its credentials (decision 0067). The owner computes
 * it from the credentials themselves, so a caller cannot simply name somebody else.
 */

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import { programCaller } from "../request/id-origin.ts";
import { digestOf, NO_CREDENTIALS, OUTSIDE } from "../request/operation.ts";

/** Who is behind a request: a program of the cluster, or a caller with this client certificate. */
export type Sender =
  | { readonly isLibrary: true; readonly idOrigin?: string | undefined }
  | {
      readonly isLibrary?: undefined;
      readonly certificate: string;
      /** Neither the caller nor a proxy has proved that it belongs to the cluster. */
      readonly isStranger?: true;
    };

/** HTTP headers or gRPC metadata, with names and values in turn. */
type RawHeaders = Pick<IncomingMessage, "rawHeaders">;

/** Tells the owner that a proxy's caller has chosen the operation id. */
export const CHOSEN_HEADER = "cadastre-chosen";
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

export function callerOf(request: RawHeaders, id: string, sender: Sender): string {
  return sender.isLibrary
    ? programCaller({ operationId: id, idOrigin: sender.idOrigin }, credentialsOf(request, id, ""))
    : OUTSIDE + credentialsOf(request, id, sender.certificate);
}

/** Whether the request says that a proxy has sent it. That proves nothing. */
export function isFromProxy(sent: IncomingMessage["headers"]): boolean {
  return "cadastre-hops" in sent && "x-forwarded-for" in sent;
}

export function hasCredentials({ rawHeaders }: RawHeaders): boolean {
  return rawHeaders?.some((name, at) => at % 2 === 0 && CREDENTIAL.test(name));
}

/** It reads the raw headers, because an application's middleware may have changed the others. */
function credentialsOf({ rawHeaders }: RawHeaders, id: string, certificate: string): string {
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
