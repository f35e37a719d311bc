/** The rows of docs/reference/performance.md, in its order and its words. */

export interface PageRow {
  /** The row's name in a run's JSON. */
  readonly name: string;
  readonly what: string;
  /** Completes "2 times better than". A row without one shows no comparison. */
  readonly peer?: string;
  /** The peer is Cadastre itself, so the row is neither a win nor a loss. */
  readonly isOwnPeer?: boolean;
  readonly isInReadme?: boolean;
  /** What the scenario has subtracted from its figure, and the page adds again. */
  readonly offset?: number;
}

const DEFAULT_LEASE_S = 10;

export const PAGE_ROWS: readonly PageRow[] = [
  {
    name: "routed-request",
    what: "CPU time of a routed request",
    peer: "plain `node:http`",
    isInReadme: true,
  },
  {
    name: "sidecar",
    what: "Requests through a sidecar",
    peer: "a bare Node proxy",
    isInReadme: true,
  },
  { name: "replicated-writes", what: "Writes to three replicas of your data", peer: "etcd" },
  {
    name: "state",
    what: "Updates of a key's state in the library",
    peer: "`store.update`",
    isOwnPeer: true,
  },
  {
    name: "sidecar-state",
    what: "Updates of a key's state through a sidecar",
    peer: "a proxy that stores nothing",
  },
  {
    name: "grants-client",
    what: "Grants through the library, 256 at a time",
    peer: "etcd's writes",
    isInReadme: true,
  },
  {
    name: "tls-grants",
    what: "Those grants with TLS, roles and the audit log",
    peer: "Cadastre without them",
    isOwnPeer: true,
  },
  { name: "grants-batch", what: "Grants in batches of 128", peer: "etcd's transactions" },
  { name: "grants-256-raw", what: "Grants as unary calls, 256 at a time", peer: "etcd's writes" },
  { name: "grant-1", what: "Latency of one grant", peer: "one etcd write", isInReadme: true },
  { name: "lookup-stream-txn", what: "Lookups in batches of 256", peer: "etcd's transactions" },
  { name: "lookups-256", what: "Lookups as unary calls, 256 at a time", peer: "etcd's reads" },
  {
    name: "watch-fanout",
    what: "Delay of a change to 1,000 watchers, p99",
    peer: "etcd",
    isInReadme: true,
  },
  { name: "failover", what: "Outage if the Raft leader is killed", peer: "etcd", isInReadme: true },
  { name: "failover-paused", what: "Outage if the Raft leader freezes", peer: "etcd" },
  { name: "gray-failures", what: "Leases lost to slow disks and dead connections", peer: "etcd" },
  {
    name: "node-failover",
    what: "Longest outage of a killed node's keys, with 10 s leases",
    offset: DEFAULT_LEASE_S,
  },
  { name: "service-failover", what: "Outage if a sidecar's service is killed" },
  {
    name: "node-drain-pause",
    what: "Pause of a range in a drain, p99",
    peer: "the last release",
    isOwnPeer: true,
  },
  {
    name: "million-ranges",
    what: "A server's memory for a million ranges",
    peer: "etcd with a million keys",
    isInReadme: true,
  },
  { name: "renewals", what: "The leader's CPU for the leases of 1,000 nodes", peer: "etcd" },
  { name: "fleet-served", what: "Time until 1,000 new nodes serve 100,000 ranges" },
  {
    name: "fleet-limited-500-recovery",
    what: "Recovery of 500 stalled nodes, on throttled servers",
    peer: "etcd's leases",
  },
];

export function isOnPage({ name }: { readonly name: string }): boolean {
  return PAGE_ROWS.some((row) => row.name === name);
}
