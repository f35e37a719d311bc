/**
 * The revocation file: credentials that are refused although they are signed and have not expired.
 * Each line is an identity (`node/store-7`), `serial HEX` for one certificate, or `token JTI` for
 * one token. `#` starts a comment.
 */

import { type Identity, identityText, toIdentity } from "./identity.ts";

import { TlsError } from "./read-text.ts";

export class Revocations {
  #entries: ReadonlySet<string> = new Set();

  /** Throws a TlsError for a bad line, and then keeps the previous entries. */
  replace(text: string, path: string): void {
    const entries = text.split(/\r\n?|\n/).flatMap((raw, at) => {
      const line = raw.replace(/#.*/, "").trim();
      if (line === "") return [];
      const entry = entryOf(line);
      if (entry !== undefined) return [entry];
      throw new TlsError(`${path}:${at + 1}: write ROLE/NAME, "serial HEX" or "token JTI"`);
    });
    this.#entries = new Set(entries);
  }

  includes({ identity, serial }: { identity: Identity; serial: string | undefined }): boolean {
    if (this.#entries.size === 0) return false;
    return this.#entries.has(identityText(identity)) || this.#entries.has(serial ?? "");
  }
}

/** Accepts the spellings of `openssl x509 -serial` and `-text`. */
export function serialEntry(hex: string): string {
  return `serial ${hex.replaceAll(":", "").replace(/^0+/, "").toUpperCase()}`;
}

function entryOf(line: string): string | undefined {
  const [, hex] = /^serial[\s=]+([\da-f:]+)$/i.exec(line) ?? [];
  if (hex !== undefined) return serialEntry(hex);
  const [, jti] = /^token\s+(\S+)$/.exec(line) ?? [];
  if (jti !== undefined) return `token ${jti}`;
  const [, role, name] = /^([^/]*)\/(.*)$/.exec(line) ?? [];
  return toIdentity(role, name, undefined).ok ? line : undefined;
}
