/**
 * Whether a port would be open to this machine alone. A port without TLS needs a consent to be open
 * to more (decision 0138).
 */

import { lookup } from "node:dns/promises";
import { BlockList, isIPv6 } from "node:net";

export type Resolve = (host: string) => Promise<readonly { readonly address: string }[]>;

const LOOPBACK = new BlockList();
// This rule also covers the IPv6 spelling, ::ffff:127.0.0.1.
LOOPBACK.addSubnet("127.0.0.0", 8);
LOOPBACK.addAddress("::1", "ipv6");

/**
 * What to bind for `host:port` if its host has only loopback addresses; undefined if it has another
 * one, or cannot be resolved. The result has the IP address, because a listener that resolved the
 * name again could get another answer. `localhost` stays, so that HTTP ports bind both families.
 */
export async function loopbackBinding(
  address: string,
  resolve: Resolve = (host) => lookup(host, { all: true }),
): Promise<string | undefined> {
  const at = address.lastIndexOf(":");
  const host = address.slice(0, at).replace(/^\[(.*)\]$/, "$1");
  const found = host === "" ? [] : await resolve(host).catch(() => []);
  const first = found[0]?.address;
  const isLoopback = (ip: string): boolean => LOOPBACK.check(ip, isIPv6(ip) ? "ipv6" : "ipv4");
  if (first === undefined || !found.every((one) => isLoopback(one.address))) return undefined;
  if (host === "localhost") return address;
  return (isIPv6(first) ? `[${first}]` : first) + address.slice(at);
}
