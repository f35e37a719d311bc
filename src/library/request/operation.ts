/**
 * What an operation id belongs to besides its key: a route, a caller and a body
 * (docs/reference/nodes.md).
 */

import { type Hash, hash } from "node:crypto";
import { localRefusal } from "../client/errors.ts";
import type { Refusal } from "../../common/wire/api.ts";

/** A caller is one of these prefixes, and then the digest of its credentials. */
export const OUTSIDE = "outside:";
export const LIBRARY = "library:";
export const NO_CREDENTIALS = "none";
/** Begins the caller of a nested write. A digest of its handler's caller follows. */
export const FOR_PARENT: string = `${LIBRARY}for-`;
/** Covers a repeat's way to its owner, which its stated age leaves out, and the drift of clocks. */
export const AGE_MARGIN_MS = 1_000;
/** 132 bits in base64url. */
const DIGEST_CHARS = 22;
const DERIVED = "nested:";
/** The form of the ids that a route cache counts up. */
const GENERATED_ID = /^client-[\da-f]{16}\/\d+$/;

/** A short form of a route, credentials or a body, which is fit for a header and for storing. */
export function digestOf(data: string | Uint8Array): string {
  return hash("sha256", data, "base64url").slice(0, DIGEST_CHARS);
}

/** As `digestOf`, for data that has come in parts. */
export function digestOfParts(sha256: Hash): string {
  return sha256.digest("base64url").slice(0, DIGEST_CHARS);
}

export function derivedId(name: string): string {
  return DERIVED + digestOf(name);
}

/**
 * Whether the id could come with another body: a caller has chosen it, or a handler that may do
 * something else in its next run has derived it. A route cache never changes a body.
 */
export function isChosenId(id: string | undefined): boolean {
  return id !== undefined && !GENERATED_ID.test(id);
}

/** Whether the id has the form of those that the library generates or derives. */
export function isLibraryId(id: string): boolean {
  return GENERATED_ID.test(id) || id.startsWith(DERIVED);
}

/** Whether a failure may leave the id free. A handler of 0.7.0 retries a write under another id. */
export function mayFreeId({
  idOrigin,
  operationId,
}: {
  readonly idOrigin?: string | undefined;
  readonly operationId?: string | undefined;
}): boolean {
  return idOrigin !== undefined || operationId?.startsWith(DERIVED) !== true;
}

/** A multipart body has a random boundary, so two of the same content differ. */
export function isComparable(contentType: string | undefined): boolean {
  return !/^multipart\//i.test(contentType ?? "");
}

/** A record of an earlier release has no digest, and nor has a body that cannot be compared. */
export function isSameBody(first: string | undefined, again: string | undefined): boolean {
  return first === undefined || again === undefined || first === again;
}

export function otherBody(): Refusal {
  const message =
    "this operation id was used with another body, and this request was not run; " +
    "repeat the first body (a handler must send the same in every run), or use a new id";
  return localRefusal("EXPIRED_ID", message, { metadata: { cause: "body" } });
}

/**
 * Whether a repeat may have the result of the first caller (id-origin.ts). A record of 0.3.0 names
 * none, and one of 0.7.0 names no parent. The PostgreSQL fence has the same rule in SQL.
 */
export function isSameCaller(first: string | undefined, again: string | undefined): boolean {
  if (first === undefined || again === undefined || hasSameCredentials(first, again)) return true;
  // A program may renew its token between attempts, but a repeat without any is another caller's.
  const arePrograms = first.startsWith(LIBRARY) && again.startsWith(LIBRARY);
  if (!arePrograms || again === LIBRARY + NO_CREDENTIALS) return false;
  const firstParent = parentIn(first);
  const parent = parentIn(again);
  return firstParent === undefined || parent === undefined || firstParent === parent;
}

/** The digest of the handler's caller, if this is the caller of a nested write. */
export function parentIn(caller: string): string | undefined {
  const end = FOR_PARENT.length + DIGEST_CHARS;
  const isNested = caller.length > end && caller.startsWith(FOR_PARENT);
  return isNested ? caller.slice(FOR_PARENT.length, end) : undefined;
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
