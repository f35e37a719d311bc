/**
 * Which roles may make which calls. Every RPC and HTTP route declares the role that it needs, and
 * this table is the only place that compares it with a caller's.
 */

import { identityText, type Role } from "../../tls/identity.ts";
import type { Presented } from "../../tls/presented.ts";

export type NeededRole = "anyone" | "reader" | "node" | "operator" | "admin";

export interface Denied {
  readonly cause: string;
  readonly message: string;
}

/** A peer's certificate is for the peer port, and grants nothing on the others. */
const GRANTS: Readonly<Record<Role, readonly NeededRole[]>> = {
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

/** Undefined if the caller's role is enough. Even `anyone` must use TLS. */
export function roleDenial(caller: Presented, needed: NeededRole): Denied | undefined {
  if ("cause" in caller) {
    return needed === "anyone" && caller.cause !== "plaintext" ? undefined : caller;
  }
  if (needed === "anyone" || GRANTS[caller.identity.role].includes(needed)) return undefined;
  const message = `${identityText(caller.identity)} may not do this; it needs the role ${needed}`;
  return { cause: "role", message };
}
