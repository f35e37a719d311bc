/**
 * The layout of docs/reference/performance.md: its headline rows, and the topics of all other rows.
 */

/** A row's name, a label for the chart and the README, and what a reader must know beside it. */
type Headline = readonly [name: string, label: string, detail: string];

export const HEADLINES: readonly Headline[] = [
  [
    "routed-request",
    "CPU time of routes.request",
    "a small routed request, client and node together",
  ],
  ["sidecar", "Requests through a sidecar", "small GETs to its own service"],
  ["replicated-writes", "Writes to three replicas", "256 writers on `cadastre/level`"],
  ["grants-client", "Grants through the library", "one range each, 256 at a time"],
  ["grants-batch", "Grants in batches", "128 ranges a call, from raw HTTP/2"],
  ["grants-256-raw", "Grants as unary calls", "256 at a time, from raw HTTP/2"],
  ["grant-1", "Latency of one grant", "on an idle cluster, p50, from grpc-js"],
  ["lookup-stream-txn", "Lookups in batches", "linearizable, 256 keys each, on raw HTTP/2 streams"],
  [
    "lookups-256",
    "Lookups as unary calls",
    "256 at a time, from raw HTTP/2; the limit is a grpc-js echo server",
  ],
  ["watch-fanout", "Delay to 1,000 watchers", "at 500 changes a second, p99"],
  ["failover", "Outage if the leader is killed", "until the next grant, p50"],
  ["failover-paused", "Outage if the leader freezes", "until the next grant, p50"],
  ["million-ranges", "Memory for a million ranges", "resident on the largest server"],
  ["node-drain-pause", "Pause of a range in a drain", "its longest request, p99 over the ranges"],
  ["overload", "Goodput under overload", "unary grants offered at three times the capacity"],
];

/** A row's name, what it measures and what it is compared with, in the README's words. */
type ReadmeRow = readonly [name: string, ours: string, peer: string];

/** The README takes its wins and its losses from here, the earlier ones first. */
export const README_ROWS: readonly ReadmeRow[] = [
  ["routed-request", "CPU time of a routed request", "plain `node:http`"],
  ["grants-client", "Grants through the library, 256 at a time", "etcd's writes"],
  ["failover", "Outage if the Raft leader is killed", "etcd"],
  ["grant-1", "Latency of one grant", "one etcd write"],
  ["sidecar", "Requests through a sidecar", "a bare Node proxy"],
  ["lookups-256", "Lookups of one key, 256 at a time", "etcd's reads"],
  ["million-ranges", "Memory for a million ranges", "etcd with a million keys"],
  ["watch-fanout", "Delay of a change to 1,000 watchers, p99", "etcd"],
  ["lookup-stream-txn", "Lookups in batches", "etcd's batched reads"],
  ["grants-batch", "Grants in batches of 128", "etcd's batched writes"],
  ["idle-server", "CPU of an idle server", "etcd"],
  ["failover-paused", "Outage if the Raft leader freezes", "etcd"],
  ["replicated-writes-raw", "Writes to three replicas of your data", "etcd's writes"],
  [
    "fleet-limited-500-recovery",
    "Recovery of 500 stalled nodes, on throttled servers",
    "etcd's leases",
  ],
];

export const README_ROW_COUNT = 8;

/** Rows that stay in the JSON for scripts, and are not on the page. */
export const UNLISTED: ReadonlySet<string> = new Set([
  // The former name of another row.
  "renewals-per-node",
  // Differences between two clusters, which are smaller than their noise.
  "shards-idle",
  "shards-idle-memory",
]);

/** Each heading with the names of its scenarios. Other pages link to these headings. */
export const TOPICS: Readonly<Record<string, RegExp>> = {
  "Requests and routing": /^(route|sidecar$|proxy|guard|stampede)/,
  Grants: /^grant/,
  "Lookups and watches": /^(lookup|watch)/,
  Overload: /^overload/,
  TLS: /^tls/,
  "Failover and hand-overs": /^(failover|gray-|node-|service-|deploy|move-)/,
  Leases: /^(renewals|mass-expiry)/,
  "Replicated data": /^(replicated|rolling-restart|state$|sidecar-state)/,
  "Large maps": /^(million-ranges|large-node|shards|fleet|heartbeat-fleet)/,
  Balancing: /^(re)?balance/,
  "Starting and idling": /^(start|idle)/,
};
