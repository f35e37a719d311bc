/**
 * The revocation file: credentials that are refused although they are signed and have not expired.
 * Each line is an identity (`node/store-7`), `serial HEX` for one certificate, `token JTI` for one
 * token, or `subject SUB` for a subject in any role. `#` starts a comment.
 */

import { type Identity, identityText, ROLES, SUBJECT, toIdentity } from "./identity.ts";

import { TlsError } from "./read-text.ts";

export class Revocations {
  #entries: ReadonlySet<string> = new Set();

  /** Throws a TlsError for a bad line, and then keeps the previous entries. */
  replace(text: string, path: string): void {
    const entries = text.split(/\r\n?|\n/).flatMap((raw, at) => {
      const line = raw.replace(/#.*/, "").trim();
      if (line === "") return [];
      // In `reader/a#b`, the `#` may start a comment or belong to a subject. Both are revoked.
      const readings = [entryOf(line), subjectEntryOf(raw.replace(/\s#.*/, "").trim())];
      const found = readings.filter((entry) => entry !== undefined);
      if (found.length > 0) return found;
      const forms = 'ROLE/NAME, "serial HEX", "token JTI" or "subject SUB"';
      throw new TlsError(`${path}:${at + 1}: write ${forms}`);
    });
    this.#entries = new Set(entries);
  }

  includes({ identity, serial }: { identity: Identity; serial: string | undefined }): boolean {
    if (this.#entries.size === 0) return false;
    if (this.#entries.has(`subject ${identity.subject ?? identity.name}`)) return true;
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

/** A subject may contain `#`, so a comment behind one needs a space before it. */
function subjectEntryOf(line: string): string | undefined {
  const [, subject = ""] = /^subject\s+(.*)$/.exec(line) ?? [];
  if (SUBJECT.test(subject)) return `subject ${subject}`;
  const [, role, name = ""] = /^([^/]*)\/(\S*)$/.exec(line) ?? [];
  return ROLES.some((one) => one === role && one !== "peer") && SUBJECT.test(name)
    ? line
    : undefined;
}
