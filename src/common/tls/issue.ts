/**
 * A small certificate authority, for development and tests: ECDSA P-256 keys and X.509
 * certificates in PEM format. The X.509 library is slow to load, and is an ES module, so it is
 * imported on demand.
 */

// The X.509 library needs this polyfill before it loads.
// oxlint-disable-next-line import/no-unassigned-import
import "reflect-metadata";
import { createPrivateKey, KeyObject, randomBytes, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import type { X509Certificate } from "@peculiar/x509";
import { type Identity, identityToUri } from "./identity.ts";

export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

export interface CertificateRequest extends Validity {
  readonly identity: Identity;
  /** DNS names and IP addresses. Without any, the certificate is for a client only. */
  readonly hosts: readonly string[];
}

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
/** X.509's limit. The identity is in the URI, so the common name is only a label. */
const COMMON_NAME_CHARS_MAX = 64;

export async function createAuthority(validity: Validity): Promise<KeyPair> {
  const x509 = await import("@peculiar/x509");
  const keys = await newKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    ...validity,
    // Two authorities are trusted during a rotation, and must not share a name.
    name: [{ CN: [`Cadastre development CA ${randomBytes(4).toString("hex")}`] }],
    keys,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return toPem(certificate, keys);
}

export async function issueCertificate(
  authority: KeyPair,
  { identity, hosts, notBefore, notAfter }: CertificateRequest,
): Promise<KeyPair> {
  const x509 = await import("@peculiar/x509");
  const issuer = new x509.X509Certificate(authority.cert);
  const pkcs8 = createPrivateKey(authority.key).export({ type: "pkcs8", format: "der" });
  const keys = await newKeys();
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const certificate = await x509.X509CertificateGenerator.create({
    notBefore,
    notAfter,
    subject: [{ CN: [`${identity.role} ${identity.name}`.slice(0, COMMON_NAME_CHARS_MAX)] }],
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: await webcrypto.subtle.importKey("pkcs8", pkcs8, ALGORITHM, false, ["sign"]),
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(
        hosts.length > 0 ? [clientAuth, serverAuth] : [clientAuth],
      ),
      new x509.SubjectAlternativeNameExtension([
        { type: "url", value: identityToUri(identity) },
        ...hosts.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const),
      ]),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return toPem(certificate, keys);
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
}

function toPem(certificate: X509Certificate, keys: webcrypto.CryptoKeyPair): KeyPair {
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
  return { cert: `${certificate.toString("pem")}\n`, key: String(key) };
}
