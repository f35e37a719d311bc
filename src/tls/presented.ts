/**
 * What the other side of a connection has proved about itself in the handshake.
 */

import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { type Identity, identityInNames } from "./identity.ts";
import { serialEntry } from "./revocations.ts";
import { expiryMsOf } from "./tls-files.ts";

/** A verified certificate or token. */
export interface Credential {
  readonly identity: Identity;
  readonly expiresAtMs: number;
  /** The line that revokes only this credential: `serial HEX` or `token JTI`. */
  readonly serial: string | undefined;
}

export interface Unproved {
  readonly cause:
    | "plaintext"
    | "noCredential"
    | "expired"
    | "untrusted"
    | "noIdentity"
    | "revoked"
    | "busy";
  /** The cause and the remedy, for the caller and the log. */
  readonly message: string;
}

export type Presented = Credential | Unproved;

/** Parses the certificate, so call it once per connection. */
export function presentedOn(socket: Socket): Presented {
  if (!(socket instanceof TLSSocket)) {
    const message = "this port requires TLS; give a CA file, and a certificate or a token";
    return { cause: "plaintext", message };
  }
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) {
    return { cause: "noCredential", message: "no credential; give a certificate or a token" };
  }
  if (!socket.authorized) {
    const code = String(socket.authorizationError);
    if (code === "CERT_HAS_EXPIRED") {
      return { cause: "expired", message: "the certificate or its CA has expired; renew it" };
    }
    const message = `the certificate is not trusted (${code}); use one from this cluster's CA`;
    return { cause: "untrusted", message };
  }
  const identity = identityInNames(certificate.subjectAltName);
  if (identity.ok && identity.value !== undefined) {
    const expiresAtMs = expiryMsOf(certificate);
    return { identity: identity.value, expiresAtMs, serial: serialEntry(certificate.serialNumber) };
  }
  const problem = identity.ok ? "it needs a URI name cadastre://ROLE/NAME" : identity.error;
  return { cause: "noIdentity", message: `the certificate has no identity: ${problem}` };
}
