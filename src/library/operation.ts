/**
 * What an operation id belongs to besides its key: a route and a caller (docs/reference/nodes.md).
 */

import { hash } from "node:crypto";
import { localRefusal } from "./client/errors.ts";
import type { Refusal } from "../common/wire/api.ts";

/** A caller is one of these prefixes, and then the digest of its credentials. */
export const OUTSIDE = "outside:";
export const LIBRARY = "library:";
export const NO_CREDENTIALS = "none";
/** Covers a repeat's way to its owner, which its stated age leaves out, and the drift of clocks. */
export const AGE_MARGIN_MS = 1_000;
/** 132 bits in base64url. */
const DIGEST_CHARS = 22;

/** A short form of a route or of credentials, which is fit for a header and for storing. */
export function digestOf(text: string): string {
  return hash("sha256", text, "base64url").slice(0, DIGEST_CHARS);
}

/**
 * Whether a repeat may have the result of the first caller. A record of 0.3.0 names none. Programs
 * that use the library are trusted with each other's ids, and may renew a token between attempts.
 */
export function isSameCaller(first: string | undefined, again: string | undefined): boolean {
  if (first === undefined || again === undefined) return true;
  return (
    (first.startsWith(LIBRARY) && again.startsWith(LIBRARY)) || hasSameCredentials(first, again)
  );
}

/** A program without credentials may prove itself in another way, so no outsider equals it. */
export function hasSameCredentials(first: string | undefined, again: string | undefined): boolean {
  if (first === again) return true;
  const [one, other] = [first, again].map((caller) => caller?.slice(caller.indexOf(":") + 1));
  return one === other && one !== NO_CREDENTIALS;
}

export function otherCaller(): Refusal {
  const message =
    "this operation id was used with other credentials; repeat it with those, or check whether " +
    "it was applied and use a new id";
  return localRefusal("EXPIRED_ID", message, { metadata: { cause: "credentials" } });
}

export function routeOf({
  method,
  url,
}: {
  method?: string | undefined;
  url?: string | undefined;
}): string {
  return `${method} ${url}`;
}
