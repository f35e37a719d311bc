/**
 * The name by which callers recognize a certificate that several nodes share (decision 0086): its
 * Cadastre identity, such as `reader/tenants`, or else one of its DNS or URI names.
 */

import { identityInNames, identityText } from "./identity.ts";

export const WORKLOAD_NAME: RegExp = /^[\w.@:|+*/-]{1,180}$/;

/** `subjectAltNames` are as Node prints them. A certificate with an identity has no other name. */
export function workloadNames(subjectAltNames: string | undefined): readonly string[] {
  const identity = identityInNames(subjectAltNames);
  if (!identity.ok) return [];
  const names =
    identity.value === undefined
      ? (subjectAltNames ?? "").split(", ").flatMap(otherName)
      : [identityText(identity.value)];
  return names.filter((name) => WORKLOAD_NAME.test(name));
}

/** A DNS name has no slash and a URI has a scheme, so neither can pose as an identity. */
function otherName(entry: string): string[] {
  const [, host, uri] = /^(?:DNS:([^/]+)|URI:(\w+:.+))$/.exec(entry) ?? [];
  return [host, uri].filter((name) => name !== undefined);
}
