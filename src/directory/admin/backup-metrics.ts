// The series of /metrics for scheduled backups, integrity checks and the waits after a restore.
// Those of backups have samples only on a server that takes them.
import type { Series } from "./series.ts";
import type { BackupMetrics } from "./port.ts";

export const BACKUP_SERIES: readonly Series[] = [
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
