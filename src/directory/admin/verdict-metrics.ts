// The series of /metrics for the cluster's verdict and its problems. They alone depend on other
// servers, so a scrape waits only briefly for them and otherwise gets the previous answer.
import { VERDICTS } from "../../common/base/verdict.ts";
import type { VerdictMetrics } from "./port.ts";
import type { Sample, Series } from "./series.ts";

const WAIT_MS = 250;

export const VERDICT_SERIES: readonly Series[] = [
  {
    name: "cadastre_verdict",
    type: "gauge",
    help: "1 for the cluster's present verdict, and 0 for the others.",
    samples: ({ verdict: now }) =>
      now
        ? VERDICTS.map((verdict) => ({
            labels: { verdict },
            value: Number(verdict === now.verdict),
          }))
        : [],
  },
  {
    name: "cadastre_problems",
    type: "gauge",
    help: "Present while the cluster has the problem: the ranges, copies or moves affected, or 1.",
    samples: ({ verdict }) => {
      // A node can be unready in several keyspaces, and a series must not appear twice.
      const samples = new Map<string, Sample>();
      for (const { count, kind, severity, subject } of verdict?.problems ?? []) {
        const key = `${kind} ${subject}`;
        const value = Math.max(1, count + (samples.get(key)?.value ?? 0));
        samples.set(key, { labels: { kind, severity, subject }, value });
      }
      return [...samples.values()];
    },
  },
  {
    name: "cadastre_node_states",
    type: "gauge",
    help: "Registered storage nodes by their state over all shards.",
    samples: ({ verdict }) => {
      if (verdict === undefined) return [];
      const counts = new Map([["up", 0]]);
      for (const { state } of verdict.nodes ?? []) counts.set(state, (counts.get(state) ?? 0) + 1);
      return [...counts].map(([state, value]) => ({ labels: { state }, value }));
    },
  },
];

/** This server's own measurements, which the verdict compares with those of its peers. */
export const VITALS_SERIES: readonly Series[] = [
  {
    name: "cadastre_log_sync_pending_seconds",
    type: "gauge",
    help: "Age of the synced write that is under way, or 0.",
    samples: ({ vitals }) => (vitals ? [{ labels: {}, value: vitals.pendingSyncMs / 1_000 }] : []),
  },
  {
    name: "cadastre_disk_free_bytes",
    type: "gauge",
    help: "Free space of the file system that holds the data directory.",
    samples: ({ disk }) => (disk ? [{ labels: {}, value: disk.freeBytes }] : []),
  },
  {
    name: "cadastre_disk_reserve_bytes",
    type: "gauge",
    help: "The free space below which this server has the problem diskLow.",
    samples: ({ disk }) => (disk ? [{ labels: {}, value: disk.reserveBytes }] : []),
  },
  {
    name: "cadastre_paused_ratio",
    type: "gauge",
    help: "Share of the last 30 s that the event loop spent in repeated pauses of 200 ms or more.",
    samples: ({ vitals }) => (vitals ? [{ labels: {}, value: vitals.pausedPercent / 100 }] : []),
  },
  {
    name: "cadastre_renewal_wait_seconds",
    type: "gauge",
    help: "How long a renewal waits for this leader's event loop, queue or log, or 0.",
    samples: ({ ownDelay }) => (ownDelay ? [{ labels: {}, value: ownDelay.waitMs / 1_000 }] : []),
  },
  {
    name: "cadastre_log_time_held_seconds_total",
    type: "counter",
    help: "Time for which this leader has held log time, because it was behind or no node renewed.",
    samples: ({ ownDelay }) => (ownDelay ? [{ labels: {}, value: ownDelay.heldMs / 1_000 }] : []),
  },
  {
    name: "cadastre_peer_round_trip_seconds",
    type: "gauge",
    help: "Median of the last five answered probes of another server.",
    samples: ({ vitals }) =>
      (vitals?.links ?? [])
        .filter(({ roundTripMs }) => roundTripMs > 0)
        .map((one) => ({ labels: { peer: String(one.serverId) }, value: one.roundTripMs / 1_000 })),
  },
];

type Reader = () => Promise<VerdictMetrics | undefined>;

/** Concurrent scrapes share one call of `read`. */
export function promptVerdict(read: Reader): Reader {
  let last: VerdictMetrics | undefined;
  let running: Promise<unknown> | undefined;
  return async () => {
    running ??= read()
      .then((verdict) => (last = verdict))
      .finally(() => (running = undefined));
    await Promise.race([
      running,
      new Promise((resolve) => void setTimeout(resolve, WAIT_MS).unref()),
    ]);
    return last;
  };
}
