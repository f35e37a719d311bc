// How the drill changes each setting of a server. test/directory/server/config/drilled.test.ts
// requires an entry here for every setting.

const MIB = 1_048_576;

/** Each gets the first value in one rolling restart, the second in the next, then its default. */
export const ROLLED: Readonly<Record<string, readonly [unknown, unknown]>> = {
  "http.allowedHosts": [["cadastre.example"], ["*.example"]],
  insecure: [true, false],
  development: [true, false],
  "log.level": ["debug", "warn"],
  "log.format": ["pretty", "json"],
  // At first, a changed server's heartbeats are further apart than the others' election timeouts.
  "raft.tickMs": [100, 25],
  "raft.heartbeatTicks": [7, 2],
  "raft.electionTimeoutTicksMin": [70, 24],
  "raft.electionTimeoutTicksMax": [80, 60],
  "raft.leaseReads": [false, true],
  "storage.checkpointBytesMin": [4_096, 64 * MIB],
  "storage.logTrailingBytes": [0, 64 * MIB],
  "storage.snapshotBytesPerSecond": [MIB / 4, 64 * MIB],
  "nodes.expireAfterMs": [60_000, 0],
  "backup.dir": ["/var/backups/cadastre", "/var/backups/other"],
  "backup.everyMs": [10_000, 3_600_000],
  "backup.keep": [1, 2],
  "integrity.checkEveryMs": [2_000, 0],
  "limits.connectionsMax": [100, 500],
  "limits.streamsMax": [500, 100_000],
  "limits.streamsPerConnectionMax": [100, 10_000],
  "limits.watchesMax": [100, 10_000],
  "limits.watchesPerConnectionMax": [20, 5_000],
  "limits.bufferedBytesMax": [8 * MIB, 512 * MIB],
  "limits.bufferedBytesPerConnectionMax": [4 * MIB, 128 * MIB],
};

/** The settings that need steps of their own, by the file of this folder that names them. */
export const WITH_OWN_STEPS: Readonly<Record<string, string>> = {
  "members.test.ts": "cluster.servers cluster.join cluster.id",
  "settings.test.ts": `server.dataDir listen.grpc listen.peer listen.http shards shardReplicas
    splitAboveRanges`,
  "credentials.test.ts": `credentials tls.ca tls.cert tls.key auth.keySet auth.issuer auth.audience
    auth.revoked auth.subjects auth.keySetCa auth.keySetToken`,
  "tls.test.ts": "tls.mode",
  "upgrade.test.ts": "maxClusterVersion",
  "mistakes.test.ts": "server.id cluster.name",
};
