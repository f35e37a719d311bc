/**
 * What an operation id belongs to besides its key: a route and a caller (docs/operation-ids.md).
 */

import { hash } from "node:crypto";

/** 132 bits in base64url. */
const DIGEST_CHARS = 22;

/** A short form of a route or of credentials, which is fit for a header and for storing. */
export function digestOf(text: string): string {
  return hash("sha256", text, "base64url").slice(0, DIGEST_CHARS);
}
