// The cause and remedy of a failed TLS connection, in the same words for `status` and for the
// errors of other commands.

import { TLS_ABSENT, TLS_REQUIRED } from "./mode.ts";

export interface TlsFailure {
  readonly cause: string;
  readonly remedy: string;
}

/**
 * Undefined unless `error`, from a call to `address`, says that the two sides disagree about TLS.
 * grpc-js passes the error of a handshake on only as text.
 */
export function tlsFailureIn(error: string, address: string): TlsFailure | undefined {
  const mismatch = [TLS_ABSENT, TLS_REQUIRED].find((text) => error.includes(text));
  if (mismatch !== undefined) {
    const [cause, remedy = ""] = mismatch.split("; ");
    return { cause: `${cause} (${address})`, remedy };
  }
  const [, rejected] = /TLS handshake failed: ([\w '/-]+)/.exec(error) ?? [];
  if (rejected?.includes("altnames") === true) {
    const host = address.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
    const remedy = `issue it again with --host ${host}, or dial a host that it names`;
    return { cause: `the certificate of ${address} does not name ${host}`, remedy };
  }
  if (rejected?.includes("purpose") === true) {
    const cause = `the certificate of ${address} does not allow server authentication`;
    return { cause, remedy: "issue one with the key usages serverAuth and clientAuth" };
  }
  if (rejected?.includes("certificate") === true) {
    const remedy = "check its certificate and its issuers, and the CA file and the clock here";
    return { cause: `${rejected.trim()} (${address})`, remedy };
  }
  if (error.includes("the certificate is not trusted")) {
    const remedy = "if the certificate is from this cluster's CA, add that CA to its tls.ca";
    return { cause: `it does not trust the caller's certificate (${address})`, remedy };
  }
  return undefined;
}
