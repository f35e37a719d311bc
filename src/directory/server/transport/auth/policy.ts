/**
 * Who may make which calls. Every RPC and HTTP route declares the role that it needs, and an RPC
 * also declares what its request names. These pure functions are the only place that compares
 * either with a caller's identity.
 */

import { type Identity, identityText, type Role } from "../../../../common/tls/identity.ts";
import type { Presented } from "../../../../common/tls/presented.ts";
import type { Descriptor, Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { MethodRow, Role as NeededRole, Scope } from "../../../../common/wire/rpc.ts";

export interface Denied {
  readonly cause: string;
  readonly message: string;
}

export interface MethodRule {
  readonly role: NeededRole | undefined;
  readonly ownerMay?: boolean | undefined;
}

/** A request's scope, with the descriptors of those of its ranges that exist. */
export interface Named extends Scope {
  readonly found: readonly Descriptor[];
}

/** A peer's certificate is for the peer port, and grants nothing on the others. */
const GRANTS: Readonly<Record<Role, readonly (NeededRole | undefined)[]>> = {
  reader: ["reader"],
  router: ["reader"],
  node: ["reader", "node"],
  operator: ["reader", "operator"],
  admin: ["reader", "node", "operator", "admin"],
  peer: [],
};

export const UNSCOPED_ONLY: Denied = {
  cause: "keyspace",
  message: "this needs a credential that is not limited to keyspaces",
};

/** Undefined if the caller may use the method at all. Even `anyone` must use TLS. */
export function methodDenial(caller: Presented, rule: MethodRule): Denied | undefined {
  if (!("cause" in caller)) return roleDenial(caller.identity, rule);
  return rule.role === "anyone" && caller.cause !== "plaintext" ? undefined : caller;
}

/** Undefined if the identity may make this very request. */
export function requestDenial(
  identity: Identity,
  rule: MethodRule,
  named: Named,
): Denied | undefined {
  const denied = roleDenial(identity, rule);
  if (denied !== undefined || rule.role === "anyone") return denied;
  if (actsAsNode(identity, rule) && !isOwn(identity, named)) {
    const message = `${identityText(identity)} may act only as itself, and on its own ranges`;
    return { cause: "otherNode", message };
  }
  const { keyspaces: allowed } = identity;
  if (allowed === undefined) return undefined;
  const { keyspaces, ranges, found } = named;
  if (keyspaces === undefined && ranges === undefined) {
    return identity.role === "node" && named.node === identity.name ? undefined : UNSCOPED_ONLY;
  }
  const isInside =
    keyspaces !== "all" &&
    [...(keyspaces ?? []), ...found.map(({ keyspace }) => keyspace)].every((one) =>
      allowed.includes(one),
    );
  if (isInside) return undefined;
  const message = `${identityText(identity)} must name one of its keyspaces: ${allowed.join(", ")}`;
  return { cause: "keyspace", message };
}

/** Whether the decision depends on the keyspaces or owners of the ranges that a request names. */
export function needsRanges(identity: Identity, rule: MethodRule): boolean {
  if (roleDenial(identity, rule) !== undefined) return false;
  return identity.keyspaces !== undefined || actsAsNode(identity, rule);
}

export function scopeOf(row: MethodRow<unknown, unknown>, request: unknown): Scope {
  if (row.scope !== undefined) return row.scope(request);
  if (row.role !== "node") return {};
  const { owner, nodeId } = request as { owner?: { nodeId: string }; nodeId?: string };
  return { node: owner?.nodeId ?? nodeId };
}

export function deniedRefusal({ cause, message }: Denied): Refusal {
  return refusal("DENIED", message, { metadata: { cause } });
}

function roleDenial(identity: Identity, { role, ownerMay }: MethodRule): Denied | undefined {
  if (role === "anyone" || GRANTS[identity.role].includes(role)) return undefined;
  if (ownerMay === true && identity.role === "node") return undefined;
  const message = `${identityText(identity)} may not do this; it needs the role ${role}`;
  return { cause: "role", message };
}

function actsAsNode(identity: Identity, rule: MethodRule): boolean {
  return identity.role === "node" && rule.role !== "reader";
}

function isOwn({ name }: Identity, { node, ranges, found }: Named): boolean {
  if (node !== undefined) return node === name;
  return ranges !== undefined && found.every(({ owner }) => owner?.nodeId === name);
}
