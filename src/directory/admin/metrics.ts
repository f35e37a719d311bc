// The series of /metrics. Those of the process and its event loop are a library's; those of
// Cadastre are a table from the snapshot of the port to samples, written in the text format
// 0.0.4. Base units, `_total` for counters; a series that exists keeps its name.
import type {
  BackupMetrics,
  GroupMetrics,
  HistogramSnapshot,
  MetricsSnapshot,
  PlacementMetrics,
} from "./port.ts";
import type { Labels, Sample, Series } from "./series.ts";
import { VERDICT_SERIES, VITALS_SERIES } from "./verdict-metrics.ts";

const BACKUP_SERIES: readonly Series[] = [
  ofBackups(
    "cadastre_backup_last_success_timestamp_seconds",
    "gauge",
    "Unix time of this server's newest scheduled backup; 0 if there is none.",
    ({ last }) => (last?.atMs ?? 0) / 1_000,
  ),
  ofBackups(
    "cadastre_backup_interval_seconds",
    "gauge",
    "Configured time between scheduled backups.",
    ({ everyMs }) => everyMs / 1_000,
  ),
  ofBackups(
    "cadastre_backup_size_bytes",
    "gauge",
    "Size of this server's newest scheduled backup.",
    ({ last }) => last?.bytes ?? 0,
  ),
  ofBackups(
    "cadastre_backup_failures_total",
    "counter",
    "Scheduled backups that failed.",
    ({ failures }) => failures,
  ),
  {
    name: "cadastre_digest_checks_total",
    type: "counter",
    help: "Comparisons of this replica's state with the other replicas, by result.",
    samples: ({ safety }) =>
      (safety?.digests ?? []).flatMap(({ counts, group }) =>
        Object.entries(counts).map(([result, value]) => ({
          labels: { group: String(group), result },
          value,
        })),
      ),
  },
  {
    name: "cadastre_restore_blocked",
    type: "gauge",
    help: "1 while a restore or recovery holds grants back, by reason.",
    samples: ({ safety }) =>
      (safety?.restoreBlocks ?? []).flatMap(({ blocks, group }) =>
        Object.entries(blocks).map(([reason, isBlocked]) => ({
          labels: { group: String(group), reason },
          value: Number(isBlocked),
        })),
      ),
  },
];

/** The text of all `cadastre_*` series, each line ended. */
export function metricsText(snapshot: MetricsSnapshot): string {
  const { logSync, rpcs = [] } = snapshot;
  const syncs = logSync === undefined ? [] : [{ labels: {}, times: logSync }];
  const calls = rpcs.map(({ method, times }) => ({ labels: { method }, times }));
  return (
    seriesText([...SERIES, ...OWNERSHIP_SERIES, ...BACKUP_SERIES, ...VERDICT_SERIES], snapshot) +
    seriesText(VITALS_SERIES, snapshot) +
    histogramText(RPC_TIMES, calls) +
    histogramText(LOG_SYNC, syncs)
  );
}

export function seriesText<Snapshot>(
  table: readonly Series<Snapshot>[],
  snapshot: Snapshot,
): string {
  const series = table.map((one) => {
    const lines = one
      .samples(snapshot)
      .map(({ labels, value }) => `${one.name}${labelsText(labels)} ${numberText(value)}\n`);
    return `${headText(one.name, one.type, one.help)}${lines.join("")}`;
  });
  return series.join("");
}

const LOG_SYNC = {
  name: "cadastre_log_sync_seconds",
  help: "Synced writes to the log store.",
};

const RPC_TIMES = {
  name: "cadastre_rpc_seconds",
  help: "Time that this server took to answer unary calls.",
};

const SERIES: readonly Series[] = [
  gauge("has_leader", "1 when a leader of the group is known.", (g) => Number(g.hasLeader)),
  gauge("is_leader", "1 when this server leads the group.", (g) => Number(g.isLeader)),
  gauge("term", "Raft term of the group.", (g) => g.term),
  gauge("commit_index", "Last index known to be committed.", (g) => g.commitIndex),
  gauge("applied_index", "Last index applied to the state machine.", (g) => g.appliedIndex),
  gauge("last_index", "Last index of the log.", (g) => g.lastIndex),
  gauge("log_entries", "Entries held in the log.", (g) => g.logEntries),
  gauge("log_bytes", "Bytes of the entries held in the log.", (g) => g.logBytes),
  gauge("log_base_index", "Index before the first entry held in the log.", (g) => g.baseIndex),
  gauge("snapshot_index", "Index of the snapshot a restart begins with.", (g) => g.snapshotIndex),
  gauge("proposals_pending", "Proposals that wait for their result.", (g) => g.proposalsPending),
  {
    name: "cadastre_leader_changes_total",
    type: "counter",
    help: "Changes of the group's leader seen by this server.",
    samples: ({ groups }) => groups.map((g) => ({ labels: groupLabel(g), value: g.leaderChanges })),
  },
  {
    name: "cadastre_elections_won_total",
    type: "counter",
    help: "Elections that this server has won. Planned transfers of leadership do not count.",
    samples: ({ groups }) => groups.map((g) => ({ labels: groupLabel(g), value: g.electionsWon })),
  },
  {
    name: "cadastre_proposals_total",
    type: "counter",
    help: "Proposals made by this server, by outcome.",
    samples: ({ groups }) => groups.flatMap((g) => byLabel("result", g.proposals, groupLabel(g))),
  },
  {
    name: "cadastre_reads_total",
    type: "counter",
    help: "Reads answered by this server by consistency.",
    samples: ({ groups }) => groups.flatMap((g) => byLabel("consistency", g.reads, groupLabel(g))),
  },
  {
    name: "cadastre_checkpoints_total",
    type: "counter",
    help: "Checkpoints of the group's state, by outcome.",
    samples: ({ groups }) => groups.flatMap((g) => byLabel("result", g.checkpoints, groupLabel(g))),
  },
  {
    name: "cadastre_checkpoint_seconds_total",
    type: "counter",
    help: "Time spent on checkpoints that were taken.",
    samples: ({ groups }) =>
      groups.map((g) => ({ labels: groupLabel(g), value: g.checkpointSeconds })),
  },
  {
    name: "cadastre_last_checkpoint_bytes",
    type: "gauge",
    help: "Size of the last checkpoint taken by this process.",
    samples: ({ groups }) =>
      groups.flatMap(({ lastCheckpointBytes: value, ...g }) =>
        value === undefined ? [] : [{ labels: groupLabel(g), value }],
      ),
  },
  {
    name: "cadastre_snapshot_fetches_total",
    type: "counter",
    help: "Snapshots fetched from other servers, by outcome.",
    samples: ({ groups }) =>
      groups.flatMap((g) => byLabel("result", g.snapshotFetches, groupLabel(g))),
  },
  {
    name: "cadastre_snapshot_received_bytes_total",
    type: "counter",
    help: "Bytes of snapshots received from other servers.",
    samples: ({ groups }) =>
      groups.map((g) => ({ labels: groupLabel(g), value: g.snapshotReceivedBytes })),
  },
  {
    name: "cadastre_snapshot_sends",
    type: "gauge",
    help: "Snapshots being sent to other servers.",
    samples: ({ snapshotSends }) => [{ labels: {}, value: snapshotSends.active }],
  },
  {
    name: "cadastre_snapshot_sends_total",
    type: "counter",
    help: "Snapshots sent to other servers, by outcome.",
    samples: ({ snapshotSends }) => byLabel("result", snapshotSends.results, {}),
  },
  {
    name: "cadastre_snapshot_sent_bytes_total",
    type: "counter",
    help: "Bytes of snapshots sent to other servers.",
    samples: ({ snapshotSends }) => [{ labels: {}, value: snapshotSends.sentBytes }],
  },
  {
    name: "cadastre_watches",
    type: "gauge",
    help: "Open watch streams.",
    samples: ({ watches }) => [{ labels: {}, value: watches }],
  },
  {
    name: "cadastre_overload_refusals_total",
    type: "counter",
    help: "Calls refused with OVERLOADED by admission control.",
    samples: ({ refusedCalls = 0 }) => [{ labels: {}, value: refusedCalls }],
  },
  {
    name: "cadastre_patience_seconds",
    type: "gauge",
    help: "How long this server asks clients to delay hedges and probes. 0 unless it is crowded.",
    samples: ({ patienceMs = 0 }) => [{ labels: {}, value: patienceMs / 1_000 }],
  },
  {
    name: "cadastre_renewals_total",
    type: "counter",
    help: "Session renewals, by outcome.",
    samples: ({ renewals }) => byLabel("result", renewals, {}),
  },
];

const OWNERSHIP_SERIES: readonly Series[] = [
  {
    name: "cadastre_cluster_version",
    type: "gauge",
    help: "The cluster version that this server has applied.",
    samples: ({ clusterVersion: value }) => (value === undefined ? [] : [{ labels: {}, value }]),
  },
  {
    name: "cadastre_servers",
    type: "gauge",
    help: "Servers that are members of the cluster, running or not.",
    samples: ({ serverCount: value }) => (value === undefined ? [] : [{ labels: {}, value }]),
  },
  ofShards("ranges", "Ranges of the keyspace in the shard.", (shard) =>
    byKeyspace(shard, "rangeCount"),
  ),
  ofShards("unowned_ranges", "Ranges without an owner.", (shard) =>
    byKeyspace(shard, "unownedCount"),
  ),
  ofShards("nodes", "Registered storage nodes by their state in the shard.", (shard) =>
    byLabel("state", shard.nodes, groupLabel(shard)),
  ),
  ofShards("lease_expiries_total", "Leases that have expired.", (shard) => [
    { labels: groupLabel(shard), value: shard.leaseExpiries },
  ]),
  ofShards("owner_changes_total", "Grants of ranges by cause.", (shard) =>
    byLabel("cause", shard.ownerChanges, groupLabel(shard)),
  ),
  ofShards("load_reports_rejected_total", "Load reports rejected as invalid.", (shard) =>
    shard.load ? [{ labels: groupLabel(shard), value: shard.load.rejectedReports }] : [],
  ),
  ofShards(
    "capacity_used_ratio",
    "Share of the storage nodes' request capacity in use, if the largest node or zone were lost.",
    (shard) => byLabel("lost", shard.load?.capacityUsed ?? {}, groupLabel(shard)),
  ),
  ofShards(
    "storage_used_ratio",
    "Share of the storage nodes' usable disk space in use, if the largest node or zone were lost.",
    (shard) => byLabel("lost", shard.load?.storageUsed ?? {}, groupLabel(shard)),
  ),
  ofShards(
    "load_forecast_ratio",
    "Requests expected in 15 minutes, as a multiple of the present rate.",
    (shard) =>
      shard.load?.growth === undefined
        ? []
        : [{ labels: groupLabel(shard), value: shard.load.growth }],
  ),
  ofShards("placement_moves_total", "Moves decided by this server's planner, by reason.", (shard) =>
    byLabel("reason", shard.moves, groupLabel(shard)),
  ),
  ofShards("unfinished_moves", "Moves of ranges that have not ended, by step.", (shard) =>
    byLabel("step", shard.copies?.unfinished ?? {}, groupLabel(shard)),
  ),
  ofShards("moves_total", "Moves of ranges that have ended, by result.", (shard) =>
    byLabel("result", shard.copies?.ended ?? {}, groupLabel(shard)),
  ),
  ofShards("missing_copies", "In-sync copies that a keyspace with replicas lacks.", (shard) =>
    byLabel("keyspace", shard.copies?.missing ?? {}, groupLabel(shard)),
  ),
  ofShards("undeleted_copies", "Retired copies that storage nodes still keep.", (shard) => [
    { labels: groupLabel(shard), value: shard.copies?.undeleted ?? 0 },
  ]),
  {
    name: "cadastre_rpcs_total",
    type: "counter",
    help: "Unary calls answered by this server, by method and result.",
    samples: ({ rpcs = [] }) =>
      rpcs.flatMap(({ method, results }) => byLabel("result", results, { method })),
  },
];

function ofShards(
  name: string,
  help: string,
  samplesOf: (shard: PlacementMetrics) => readonly Sample[],
): Series {
  const type = name.endsWith("_total") ? "counter" : "gauge";
  return {
    name: `cadastre_${name}`,
    type,
    help,
    samples: ({ placement = [] }) => placement.flatMap(samplesOf),
  };
}

function byKeyspace(
  shard: PlacementMetrics,
  count: "rangeCount" | "unownedCount",
): readonly Sample[] {
  return shard.keyspaces.map((one) => ({
    labels: { ...groupLabel(shard), keyspace: one.name, placement: one.placement },
    value: one[count],
  }));
}

function gauge(name: string, help: string, valueOf: (group: GroupMetrics) => number): Series {
  return {
    name: `cadastre_${name}`,
    type: "gauge",
    help,
    samples: ({ groups }) => groups.map((g) => ({ labels: groupLabel(g), value: valueOf(g) })),
  };
}

function groupLabel({ group }: Pick<GroupMetrics, "group">): Labels {
  return { group: String(group) };
}

export function byLabel(
  name: string,
  counts: Readonly<Record<string, number>>,
  labels: Labels,
): readonly Sample[] {
  return Object.entries(counts).map(([key, value]) => ({
    labels: { ...labels, [name]: key },
    value,
  }));
}

function histogramText(
  { name, help }: { readonly name: string; readonly help: string },
  histograms: readonly { readonly labels: Labels; readonly times: HistogramSnapshot }[],
): string {
  const texts = histograms.map(({ labels, times: { boundsSeconds, counts, sumSeconds } }) => {
    let total = 0;
    const buckets = [...boundsSeconds, Infinity].map((bound, index) => {
      total += counts[index] ?? 0;
      return `${name}_bucket${labelsText({ ...labels, le: numberText(bound) })} ${total}\n`;
    });
    const own = labelsText(labels);
    const sums = `${name}_sum${own} ${numberText(sumSeconds)}\n${name}_count${own} ${total}\n`;
    return buckets.join("") + sums;
  });
  return texts.length === 0 ? "" : headText(name, "histogram", help) + texts.join("");
}

function headText(name: string, type: string, help: string): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
}

function labelsText(labels: Labels): string {
  const parts = Object.entries(labels).map(([key, value]) => `${key}="${escaped(value)}"`);
  return parts.length === 0 ? "" : `{${parts.join(",")}}`;
}

function escaped(value: string): string {
  return value.replaceAll("\\", "\\\\").replaceAll("\n", "\\n").replaceAll('"', '\\"');
}

function numberText(value: number): string {
  if (value === Infinity) return "+Inf";
  return String(value);
}

// The series of /metrics for scheduled backups, integrity checks and the waits after a restore.
// Those of backups have samples only on a server that takes them.

function ofBackups(
  name: string,
  type: Series["type"],
  help: string,
  valueOf: (backups: BackupMetrics) => number,
): Series {
  return {
    name,
    type,
    help,
    samples: ({ safety }) =>
      safety?.backups === undefined ? [] : [{ labels: {}, value: valueOf(safety.backups) }],
  };
}
