// Every setting that the environment or a flag can give, in one table: path, variable, flag. The
// file may give all of them, too. Loads nothing, because the CLI reads it for every command line.

export interface Setting {
  /** Dotted path in the configuration. */
  readonly path: string;
  /** Environment variable. */
  readonly variable: string;
  /** Flag of `cadastre serve` without the dashes, for the settings that have one. */
  readonly flag?: string;
  readonly kind: "text" | "number" | "yaml" | "switch";
  readonly help: string;
}

export const SETTINGS: readonly Setting[] = [
  setting("server.id", "number", "id of this server, from 1", "id"),
  setting("server.dataDir", "text", "this server's data directory", "data-dir"),
  setting("listen.grpc", "text", "host:port for clients", "grpc"),
  setting("listen.peer", "text", "host:port for the other servers", "peer"),
  setting(
    "listen.http",
    "text",
    "host:port for health, metrics and, on servers, the console and JSON API",
    "http",
  ),
  setting("cluster.name", "text", "name of the cluster", "cluster-name"),
  setting("cluster.id", "text", "id of the cluster, 32 hex digits", "cluster-id"),
  setting("cluster.servers", "yaml", "all servers, as a YAML or JSON list"),
  setting("cluster.join", "yaml", "true: join an existing cluster as a new server"),
  setting(
    "credentials",
    "text",
    "one file in place of tls.ca, tls.cert and tls.key",
    "credentials",
  ),
  setting("tls.ca", "text", "PEM file of the certificate authorities to trust", "tls-ca"),
  setting("tls.cert", "text", "PEM file of this server's certificate", "tls-cert"),
  setting("tls.key", "text", "PEM file of the certificate's key", "tls-key"),
  setting("tls.mode", "text", "accept or prefer: also serve callers without TLS", "tls-mode"),
  setting("insecure", "switch", "listen beyond loopback without requiring TLS", "insecure"),
  setting("auth.keySet", "text", "JSON Web Key Set, as a file or an HTTPS URL; enables tokens"),
  setting("auth.keySetCa", "text", "PEM file of the authorities to trust for that URL"),
  setting("auth.keySetToken", "text", "file with the bearer token that the URL asks for"),
  setting("auth.issuer", "text", "the `iss` that tokens must have"),
  setting("auth.audience", "text", "the `aud` that tokens must have"),
  setting("auth.revoked", "text", "file of revoked identities, certificates and tokens"),
  setting("auth.subjects", "yaml", "rules that give roles to the subjects of tokens, as a list"),
  setting("http.allowedHosts", "yaml", "further host names for the HTTP port", "allowed-hosts"),
  setting("log.level", "text", "debug, info, warn or error", "log-level"),
  setting("log.format", "text", "pretty or json", "log"),
  setting("raft.tickMs", "number", "length of a tick in ms"),
  setting("raft.electionTimeoutTicksMin", "number", "shortest election timeout in ticks"),
  setting("raft.electionTimeoutTicksMax", "number", "longest election timeout in ticks"),
  setting("raft.heartbeatTicks", "number", "ticks between heartbeats"),
  setting("raft.leaseReads", "yaml", "true: linearizable reads trust the servers' clocks"),
  setting("storage.checkpointBytesMin", "number", "bytes of log between two checkpoints"),
  setting("storage.logTrailingBytes", "number", "bytes of log kept behind a checkpoint"),
  setting("storage.snapshotBytesPerSecond", "number", "how fast snapshots are sent, in bytes"),
  setting("shards", "number", "number of metadata shards, set at the first start"),
  setting("shardReplicas", "number", "servers for each shard; 0: all, or 3 if 7 or 9 started"),
  setting("splitAboveRanges", "number", "split a larger shard, once shards are enabled; 0: never"),
  setting(
    "maxClusterVersion",
    "number",
    "hold the cluster version here, so that an upgrade can be rolled back",
    "max-cluster-version",
  ),
  setting(
    "development",
    "yaml",
    "true: as on `cadastre dev`, state needs one disk by default, and one machine is no problem",
  ),
  setting(
    "nodes.expireAfterMs",
    "number",
    "remove storage nodes that have had no session for this long; 0: never",
  ),
  setting("backup.dir", "text", "folder for scheduled backups; none are taken without it"),
  setting("backup.everyMs", "number", "time between scheduled backups"),
  setting("backup.keep", "number", "how many scheduled backups this server keeps"),
  setting("integrity.checkEveryMs", "number", "time between comparisons of the replicas; 0: never"),
  setting("limits.connectionsMax", "number", "maximum client connections"),
  setting("limits.streamsMax", "number", "maximum open calls and watches"),
  setting(
    "limits.streamsPerConnectionMax",
    "number",
    "maximum open calls and watches per connection",
  ),
  setting("limits.watchesMax", "number", "watches"),
  setting("limits.watchesPerConnectionMax", "number", "maximum watches per connection"),
  setting(
    "limits.bufferedBytesMax",
    "number",
    "maximum buffered bytes of requests, and of responses",
  ),
  setting(
    "limits.bufferedBytesPerConnectionMax",
    "number",
    "maximum buffered bytes per connection",
  ),
];

function setting(path: string, kind: Setting["kind"], help: string, flag?: string): Setting {
  const words = path.replaceAll(/[A-Z]/g, (letter) => `_${letter}`).replaceAll(".", "_");
  const variable = `CADASTRE_${words.toUpperCase()}`;
  return { path, variable, kind, help, ...(flag === undefined ? {} : { flag }) };
}
