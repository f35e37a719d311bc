/** A certificate authority and a token issuer in a temporary folder, for tests. */

import { createPrivateKey, KeyObject, randomUUID, webcrypto } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { type CryptoKey, exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { LOOPBACK_HOSTS } from "../../../src/cli/verbs/certs/folder.ts";
import { identityInNames } from "../../../src/common/tls/identity.ts";
import { issueCertificate, type KeyPair } from "../../../src/common/tls/issue.ts";
// This comes after issue.ts, which loads its polyfill.
import * as x509 from "@peculiar/x509";
import { there } from "../../kit/there.ts";

const HOUR_MS = 3_600_000;

export type CertificateFiles = Readonly<Record<"ca" | "cert" | "key", string>>;

export interface CertificateOptions {
  /** Negative: it has expired. */
  readonly forMs?: number;
  /** Positive: it is not valid yet. */
  readonly inMs?: number;
  /** Appended to the certificate's file. */
  readonly issuers?: readonly Pki[];
  /** Replaces these files. */
  readonly over?: CertificateFiles;
  readonly by?: Pki;
  readonly hosts?: readonly string[];
}

export class Pki {
  readonly dir = mkdtempSync(path.join(tmpdir(), "cadastre-pki-"));
  readonly authority: KeyPair;
  readonly ca: string;
  readonly keySet: string;
  readonly #tokenKey: CryptoKey;
  #files = 0;

  private constructor(authority: KeyPair, tokenKey: CryptoKey, keySet: string) {
    this.authority = authority;
    this.#tokenKey = tokenKey;
    this.ca = this.write(authority.cert);
    this.keySet = this.write(keySet);
  }

  /** With `by`, the authority is an intermediate. */
  static async create(options: CertificateOptions = {}): Promise<Pki> {
    const { privateKey, publicKey } = await generateKeyPair("ES256");
    const keySet = JSON.stringify({ keys: [await exportJWK(publicKey)] });
    return new Pki(await authorityOf(options), privateKey, keySet);
  }

  /** `who` is an identity's URI without its scheme: `node/a?keyspace=kv`. */
  async issue(who: string, options: CertificateOptions = {}): Promise<CertificateFiles> {
    const { issuers = [], over, by = this, hosts = LOOPBACK_HOSTS } = options;
    const parsed = identityInNames(`URI:cadastre://${who}`);
    const identity = there(parsed.ok ? parsed.value : undefined);
    const pair = await issueCertificate(by.authority, { identity, hosts, ...validity(options) });
    return {
      ca: this.ca,
      key: this.write(pair.key, over?.key),
      cert: this.write(pair.cert + pemOf(...issuers), over?.cert),
    };
  }

  /** A web server's certificate, which has no Cadastre identity. */
  async issueForHost(host: string): Promise<CertificateFiles> {
    const names = new x509.SubjectAlternativeNameExtension([{ type: "dns", value: host }]);
    const { cert, key } = await pairOf({ by: this }, [names]);
    return { ca: this.ca, cert: this.write(cert), key: this.write(key) };
  }

  /** A server's certificate with only one of the two key usages that it needs. */
  async issueWithUsage(who: string, usage: "serverAuth" | "clientAuth"): Promise<CertificateFiles> {
    const { cert, key } = await pairOf({ by: this }, [
      new x509.SubjectAlternativeNameExtension([
        { type: "url", value: `cadastre://${who}` },
        { type: "dns", value: "localhost" },
        { type: "ip", value: "127.0.0.1" },
      ]),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage[usage]]),
    ]);
    return { ca: this.ca, cert: this.write(cert), key: this.write(key) };
  }

  /** By default, for the reader `alice`, for an hour. */
  token(claims: Readonly<Record<string, unknown>> = {}): Promise<string> {
    const exp = (Date.now() + HOUR_MS) / 1_000;
    const payload: JWTPayload = {
      sub: "alice",
      cadastre_role: "reader",
      aud: "cadastre",
      exp,
      ...claims,
    };
    return new SignJWT(payload).setProtectedHeader({ alg: "ES256" }).sign(this.#tokenKey);
  }

  write(text: string, file = path.join(this.dir, String(this.#files++))): string {
    writeFileSync(file, text);
    return file;
  }

  remove(): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}

export function pemOf(...all: readonly Pki[]): string {
  return all.map(({ authority }) => authority.cert).join("");
}

function validity({ inMs = -2 * HOUR_MS, forMs = HOUR_MS }: CertificateOptions) {
  return { notBefore: new Date(Date.now() + inMs), notAfter: new Date(Date.now() + forMs) };
}

function authorityOf(options: CertificateOptions): Promise<KeyPair> {
  return pairOf(options, [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
  ]);
}

async function pairOf(options: CertificateOptions, extensions: x509.Extension[]): Promise<KeyPair> {
  const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const key = String(KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }));
  const parent = options.by?.authority;
  const der = createPrivateKey(parent?.key ?? key).export({ type: "pkcs8", format: "der" });
  const subject = `CN=${randomUUID()}`;
  const certificate = await x509.X509CertificateGenerator.create({
    ...validity(options),
    subject,
    issuer: parent === undefined ? subject : new x509.X509Certificate(parent.cert).subjectName,
    publicKey: keys.publicKey,
    signingKey: await webcrypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]),
    signingAlgorithm: algorithm,
    extensions: [...extensions, await x509.SubjectKeyIdentifierExtension.create(keys.publicKey)],
  });
  return { cert: `${certificate.toString("pem")}\n`, key };
}
