/**
 * Identities: a role, a name, and optionally the keyspaces that the role is limited to. A
 * certificate carries its identity as a URI among its subject alternative names:
 *
 *     cadastre://node/store-7?keyspace=users&keyspace=orders
 */

import { failed, ok, type Result } from "../base/result.ts";

export const ROLES = ["reader", "node", "operator", "admin", "router", "peer"] as const;
export type Role = (typeof ROLES)[number];

export interface Identity {
  readonly role: Role;
  /** The node id of a `node` and the server id of a `peer`. For other roles, any name. */
  readonly name: string;
  /** Undefined: all keyspaces. */
  readonly keyspaces: readonly string[] | undefined;
  /** The token's subject, where the configuration has mapped it to a node id. */
  readonly subject?: string;
}

/**
 * A caller without TLS that `tls.mode` admits. It has every right. No credential can have this
 * identity, because its name is empty.
 */
export const ANONYMOUS: Identity = { role: "admin", name: "", keyspaces: undefined };

export const IDENTITY_KEYSPACES_MAX = 64;
/** Wide enough for an e-mail address or a Kubernetes service account. */
const NAME = /^[\w.@:|+-]{1,128}$/;
/** OpenID Connect limits a subject to 255 characters. It must be printable and trimmed. */
export const SUBJECT: RegExp = /^(?!\s)[^\p{C}\p{Zl}\p{Zp}]{1,255}(?<!\s)$/u;
const KEYSPACE = /^[\w.-]{1,64}$/;
const SERVER_ID = /^[1-9]\d{0,9}$/;
const URI = /^cadastre:\/\/([^/?]*)\/([^/?]*)(?:\?(.*))?$/s;
const SCOPED_ROLES: readonly Role[] = ["reader", "node", "operator"];

/** Checks the parts of an identity. The error never quotes them: they may come from anybody. */
export function toIdentity(
  role: unknown,
  name: unknown,
  keyspaces: unknown,
): Result<Identity, string> {
  const known = ROLES.find((one) => one === role);
  if (known === undefined) return failed(`the role must be one of ${ROLES.join(", ")}`);
  if (typeof name !== "string" || !NAME.test(name)) {
    return failed("the name must be 1 to 128 letters, digits or characters of _.@:|+-");
  }
  return withKeyspaces(known, name, keyspaces);
}

/** Completes an identity whose name the caller has checked. */
export function withKeyspaces(
  known: Role,
  name: string,
  keyspaces: unknown,
): Result<Identity, string> {
  if (known === "peer" && !SERVER_ID.test(name)) {
    return failed("the name of a peer must be its server id");
  }
  if (keyspaces === undefined) return ok({ role: known, name, keyspaces });
  if (!SCOPED_ROLES.includes(known)) {
    return failed(`only the roles ${SCOPED_ROLES.join(", ")} can be limited to keyspaces`);
  }
  if (isKeyspaceList(keyspaces)) return ok({ role: known, name, keyspaces });
  return failed(`the keyspaces must be a list of 1 to ${IDENTITY_KEYSPACES_MAX} keyspace names`);
}

function isKeyspaceList(value: unknown): value is readonly string[] {
  if (!Array.isArray(value) || value.length === 0) return false;
  const isName = (one: unknown): boolean => typeof one === "string" && KEYSPACE.test(one);
  return value.length <= IDENTITY_KEYSPACES_MAX && value.every(isName);
}

/** As logs and the revocation file spell it: `node/store-7`. */
export function identityText(identity: Identity): string {
  return identity === ANONYMOUS ? "anonymous" : `${identity.role}/${identity.name}`;
}

/** The caller for the history, which names nobody for a call without TLS. */
export function provenCaller<Caller extends { readonly identity: Identity }>(
  caller: Caller | undefined,
): Caller | undefined {
  return caller?.identity === ANONYMOUS ? undefined : caller;
}

/** The name for the ledger, which is `store-7 (SUBJECT)` for a node with a mapped subject. */
export function recordedName({ name, subject }: Identity): string {
  return subject === undefined ? name : `${name} (${subject})`;
}

export function identityToUri(identity: Identity): string {
  const query = identity.keyspaces?.map((keyspace) => `keyspace=${keyspace}`).join("&");
  return `cadastre://${identityText(identity)}${query === undefined ? "" : `?${query}`}`;
}

/**
 * The identity among a certificate's subject alternative names, as Node prints them, or undefined
 * if there is none. Node quotes a name that has special characters and escapes its commas, so one
 * name cannot pose as two. Anything unexpected in the URI is an error: ignoring a misspelt
 * `keyspace` would grant all keyspaces.
 */
export function identityInNames(names: string | undefined): Result<Identity | undefined, string> {
  const [uri, second] = (names ?? "").split(", ").filter((name) => /^URI:"?cadastre:/i.test(name));
  if (uri === undefined) return ok(undefined);
  if (second !== undefined) return failed("there is more than one cadastre:// URI");
  const [, role, name, query] = URI.exec(uri.slice("URI:".length)) ?? [];
  if (role === undefined) return failed("the URI must be cadastre://ROLE/NAME");
  const keyspaces = query?.split("&").map((part) => /^keyspace=(.*)$/s.exec(part)?.[1]);
  return toIdentity(role, name, keyspaces);
}
