/** A certificate authority and a token issuer in a temporary folder, for tests. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { type CryptoKey, exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { LOOPBACK_HOSTS } from "../../src/cli/certs/folder.ts";
import { identityInNames } from "../../src/tls/identity.ts";
import { createAuthority, issueCertificate, type KeyPair } from "../../src/tls/issue.ts";
import { there } from "../there.ts";

const HOUR_MS = 3_600_000;

export type CertificateFiles = Readonly<Record<"ca" | "cert" | "key", string>>;

export interface CertificateOptions {
  /** Negative: it has expired. */
  readonly forMs?: number;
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

  static async create(): Promise<Pki> {
    const { privateKey, publicKey } = await generateKeyPair("ES256");
    const keySet = JSON.stringify({ keys: [await exportJWK(publicKey)] });
    return new Pki(await createAuthority(validity(HOUR_MS)), privateKey, keySet);
  }

  /** `who` is an identity's URI without its scheme: `node/a?keyspace=kv`. */
  async issue(who: string, options: CertificateOptions = {}): Promise<CertificateFiles> {
    const { forMs = HOUR_MS, over, by = this, hosts = LOOPBACK_HOSTS } = options;
    const parsed = identityInNames(`URI:cadastre://${who}`);
    const identity = there(parsed.ok ? parsed.value : undefined);
    const pair = await issueCertificate(by.authority, { identity, hosts, ...validity(forMs) });
    return {
      ca: this.ca,
      key: this.write(pair.key, over?.key),
      cert: this.write(pair.cert, over?.cert),
    };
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

function validity(forMs: number): { notBefore: Date; notAfter: Date } {
  return { notBefore: new Date(Date.now() - 2 * HOUR_MS), notAfter: new Date(Date.now() + forMs) };
}
