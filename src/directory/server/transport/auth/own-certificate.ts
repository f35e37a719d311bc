/**
 * Checks a server's certificate as its callers will. With `tls.mode: accept` nobody dials with TLS
 * yet, so a bad certificate would otherwise show only at the next step, by cutting the server off.
 */

import { isIP } from "node:net";
import { isAnchored, isValid, missingKeyUsage } from "../../../../common/tls/chain.ts";
import { ownPath, type TlsMaterial } from "../../../../common/tls/tls-files.ts";
import { splitAddress } from "../../config/schema.ts";

const WILDCARD = /^(?:0\.0\.0\.0|[0:]+)$/;

/** Why callers that dial `addresses` with TLS will reject the certificate, and the remedy. */
export function certificateProblem(
  material: TlsMaterial,
  addresses: readonly string[],
  nowMs: number,
): string | undefined {
  const { authorities, certificate, identity } = material;
  if (certificate === undefined) return undefined;
  const path = ownPath(material, nowMs);
  if (!isValid(path, nowMs)) return "the certificate or an issuer is not valid now; renew it";
  // A router may have an issuer of its own, but servers verify each other by the same CAs.
  if (identity?.role === "peer" && !isAnchored(path, authorities)) {
    return "the certificate leads to no CA in tls.ca; append its issuers, or add its CA to tls.ca";
  }
  const all = new Set(addresses.map((address) => splitAddress(address).host));
  const hosts = [...all].filter((host) => !WILDCARD.test(host));
  const missing = hosts.find(
    (host) => !(isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)),
  );
  if (missing !== undefined) {
    return `the certificate does not name ${missing}; issue one with --host ${hosts.join(",")}`;
  }
  return usageProblem(material);
}

/** A server or router both listens and dials with its certificate. */
export function usageProblem({ certificate }: TlsMaterial): string | undefined {
  const usage = certificate && missingKeyUsage(certificate);
  return usage && `the certificate lacks the key usage ${usage}; issue one that has it`;
}
