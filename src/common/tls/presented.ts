/**
 * What the other side of a connection has proved about itself in the handshake.
 */

import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type DetailedPeerCertificate, TLSSocket } from "node:tls";
import {
  CHAIN_LENGTH_MAX,
  type FinalPeriod,
  finalPeriodsOf,
  isValid,
  pathOf,
  periodOf,
} from "./chain.ts";
import { ANONYMOUS, type Identity, identityInNames } from "./identity.ts";
import { serialEntry } from "./revocations.ts";
import type { TlsMaterial } from "./tls-files.ts";
import { TLS_REQUIRED } from "./mode.ts";

/** A verified certificate or token. */
export interface Credential {
  readonly identity: Identity;
  readonly expiresAtMs: number;
  /** The line that revokes only this credential: `serial HEX` or `token JTI`. */
  readonly serial: string | undefined;
  /** Only a storage node's certificate has these. */
  readonly finalPeriods?: readonly FinalPeriod[];
}

export interface Unproved {
  readonly cause:
    | "plaintext"
    | "noCredential"
    // This also means "not valid yet", because released libraries retry only after this cause.
    | "expired"
    | "untrusted"
    | "noIdentity"
    | "revoked"
    | "busy";
  /** The cause and the remedy, for the caller and the log. */
  readonly message: string;
}

export type Presented = Credential | Unproved;

/** Stands in for the credential of a connection without TLS that `tls.mode` admits. */
export const PLAIN_CALLER: Credential = {
  identity: ANONYMOUS,
  expiresAtMs: Infinity,
  serial: undefined,
};

/** Parses the certificate, so call it once per connection. */
export function presentedOn(socket: Socket, material: TlsMaterial, nowMs: number): Presented {
  if (!(socket instanceof TLSSocket)) return { cause: "plaintext", message: TLS_REQUIRED };
  const chain = chainOn(socket);
  if (chain.length > 0 && !socket.authorized) {
    const code = String(socket.authorizationError);
    if (code === "CERT_HAS_EXPIRED") {
      return {
        cause: "expired",
        message: "the caller's certificate or its CA has expired; renew it",
      };
    }
    if (code === "CERT_NOT_YET_VALID") {
      const message = "the certificate or its CA is not valid yet; wait, or check the clocks";
      return { cause: "expired", message };
    }
    if (code === "INVALID_PURPOSE") {
      const message =
        "the certificate or its CA does not allow client authentication; " +
        "issue one with the key usage clientAuth";
      return { cause: "untrusted", message };
    }
    const message =
      `the certificate is not trusted (${code}); use one from this cluster's CA, followed by ` +
      "any intermediates, or add its CA to the CA file of the process that rejects it";
    return { cause: "untrusted", message };
  }
  return credentialIn(chain, material, nowMs);
}

/** For a certificate and its issuers that a handshake has verified. */
export function credentialIn(
  chain: readonly X509Certificate[],
  material: TlsMaterial,
  nowMs: number,
): Presented {
  const [certificate] = chain;
  if (certificate === undefined) {
    return { cause: "noCredential", message: "no credential; give a certificate or a token" };
  }
  const identity = identityInNames(certificate.subjectAltName);
  if (identity.ok && identity.value !== undefined) {
    // OpenSSL has just verified the chain, so it did not use an issuer that is invalid now.
    const path = pathOf(chain, material.authorities, nowMs).filter((one) => isValid([one], nowMs));
    const expiresAtMs = periodOf([certificate, ...path]).expiryMs;
    const serial = serialEntry(certificate.serialNumber);
    const credential = { identity: identity.value, expiresAtMs, serial };
    if (identity.value.role !== "node") return credential;
    return { ...credential, finalPeriods: finalPeriodsOf(path) };
  }
  const problem = identity.ok ? "it needs a URI name cadastre://ROLE/NAME" : identity.error;
  return { cause: "noIdentity", message: `the certificate has no identity: ${problem}` };
}

/** The other side's certificate, followed by its issuers if it was verified. */
export function chainOn(socket: TLSSocket): readonly X509Certificate[] {
  const chain: X509Certificate[] = [];
  let next: Partial<DetailedPeerCertificate> | undefined = socket.getPeerCertificate(
    socket.authorized,
  );
  while (next?.raw !== undefined && chain.length < CHAIN_LENGTH_MAX) {
    chain.push(new X509Certificate(next.raw));
    next = next.issuerCertificate === next ? undefined : next.issuerCertificate;
  }
  return chain;
}
