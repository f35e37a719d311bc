/**
 * The check of the Host header, against DNS rebinding. A web page whose own name has been made to
 * resolve to this server may read its answers, but the browser still sends that name. No foreign
 * page has an IP address of ours or `localhost` as its name, so those always pass.
 */

import { isIPv4, isIPv6 } from "node:net";

/** `allowed` holds names, `*.DOMAIN` or `*`. The port is ignored, because a tunnel changes it. */
export function isHostAllowed(header: string | undefined, allowed: readonly string[]): boolean {
  // Every browser sends the header.
  if (header === undefined) return true;
  const host = canonical(header.replace(/:\d*$/, ""));
  if (host === "localhost" || isIPv4(host) || isIPv6(host.replace(/^\[(.*)\]$/, "$1"))) return true;
  return allowed
    .map(canonical)
    .some((name) => (name.startsWith("*") ? host.endsWith(name.slice(1)) : host === name));
}

function canonical(name: string): string {
  return name.toLowerCase().replace(/\.$/, "");
}
