/**
 * The revocation file: credentials that are refused although they are signed and have not expired.
 * Each line is an identity (`node/store-7`), `serial HEX` for one certificate, `token JTI` for one
 * token, or `subject SUB` for a subject in any role. `#` starts a comment.
 */

import { createHash } from "node:crypto";
import { compareStrings } from "../base/collections/ordered-map.ts";
import { type Identity, identityText, ROLES, SUBJECT, toIdentity } from "./identity.ts";

import { TlsError } from "./read-text.ts";

/** What may follow `ROLE/`. Other punctuation is likelier a slip, which would revoke nobody. */
const PLAIN_SUBJECT = /^(?![/#])[\p{L}\p{N}_.@:|+/#=~%-]+(?<!\/)$/u;

/** No identity, subject or serial number is longer, so a longer entry revokes nothing. */
const ENTRY_CHARS_MAX = 1_024;

/** A workload's certificate may have no identity, and is then revoked by its serial number. */
export interface Revocable {
  readonly identity: Identity | undefined;
  readonly serial: string | undefined;
}

export interface PublishedList {
  readonly digest: string;
  readonly entries: readonly string[];
}

export class Revocations {
  #published: PublishedList | undefined;
  #entries: ReadonlySet<string> = new Set();

  /** Throws a TlsError for a bad line, and then keeps the previous entries. */
  replace(text: string, path: string): void {
    const entries = text.split(/\r\n?|\n/).flatMap((raw, at) => {
      const line = raw.replace(/#.*/, "").trim();
      if (line === "") return [];
      if (/^subject\s.*[*\ufffd]/.test(line)) {
        throw new TlsError(`${path}:${at + 1}: write each subject in full, in UTF-8 and without *`);
      }
      // In `reader/a#b`, the `#` may start a comment or belong to a subject. Both are revoked.
      const subjects = [line, raw.replace(/\s#.*/, "").trim()].flatMap(subjectEntriesOf);
      const found = [entryOf(line), ...subjects].filter((entry) => entry !== undefined);
      if (found.length > 0) return found;
      const forms = 'ROLE/NAME, "serial HEX", "token JTI" or "subject SUB"';
      throw new TlsError(`${path}:${at + 1}: write ${forms}`);
    });
    this.#entries = new Set(entries);
    this.#published = undefined;
  }

  includes(credential: Revocable): boolean {
    if (this.#entries.size === 0) return false;
    return revokingEntries(credential).some((entry) => this.#entries.has(entry));
  }

  /** What other processes get. Only servers and routers take tokens, so those are left out. */
  get published(): PublishedList {
    if (this.#published !== undefined) return this.#published;
    const entries = [...this.#entries].filter(isPublished).toSorted(compareStrings);
    const digest = createHash("sha256").update(entries.join("\n")).digest("hex").slice(0, 32);
    return (this.#published = { digest, entries });
  }
}

/** The entries of which any one revokes the credential. */
export function revokingEntries({ identity, serial }: Revocable): readonly string[] {
  const own = serial === undefined ? [] : [serial];
  if (identity === undefined) return own;
  const { role, name, subject = name } = identity;
  return [...own, `subject ${subject}`, `${role}/${subject}`, identityText(identity)];
}

/** Leaves the entries out for a caller that has them already. */
export function unlessKnown(list: PublishedList, knownDigests: readonly string[]): PublishedList {
  return { digest: list.digest, entries: knownDigests.includes(list.digest) ? [] : list.entries };
}

function isPublished(entry: string): boolean {
  return !entry.startsWith("token ") && entry.length <= ENTRY_CHARS_MAX;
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

function subjectEntriesOf(line: string): readonly string[] {
  const [, subject = ""] = /^subject\s+(.*)$/.exec(line) ?? [];
  if (SUBJECT.test(subject)) {
    // A subject that was copied from YAML or JSON brings its quotes along.
    return [subject, subject.replace(/^(["'])(.+)\1$/, "$2")].map((one) => `subject ${one}`);
  }
  const [, role, name = ""] = /^([^/]*)\/(.*)$/.exec(line) ?? [];
  const isRole = ROLES.some((one) => one === role && one !== "peer");
  return isRole && SUBJECT.test(name) && PLAIN_SUBJECT.test(name) ? [line] : [];
}
