/**
 * What every listing of a Redis Cluster comes down to: a node that is said to serve runs of slots.
 */

export interface SlotClaim {
  readonly nodeId: string;
  /** `host:port`; undefined where the listing does not know it. */
  readonly address: string | undefined;
  readonly hasFailed: boolean;
  /** Both ends inclusive, not checked yet. */
  readonly runs: readonly { readonly first: number; readonly last: number }[];
  readonly line: number;
}

export function isNodeId(text: string): boolean {
  return /^[0-9a-f]{40}$/.test(text);
}

/** Redis writes an unknown host as nothing or `?`, and IPv6 with or without brackets. */
export function addressOf(host: string, port: number): string | undefined {
  if (!/^[\w.:%[\]-]{1,255}$/.test(host) || !(port > 0 && port <= 65_535)) return undefined;
  return host.includes(":") && !host.startsWith("[") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The keys of a slot that is being moved are on two nodes, and a range has only one owner. */
export const RESHARDING_REMEDY: string =
  "let the resharding finish, or run `redis-cli --cluster fix`, and list the cluster again";
