// The tables of metrics, from the text that /metrics serves.

import { metricsText, seriesText } from "../../../src/directory/admin/metrics.ts";
import { type RouterFacts, routerSurface } from "../../../src/directory/router/surface.ts";
import { SECURITY_SERIES } from "../../../src/directory/server/transport/auth/http-guard.ts";
import { type FrontFacts, frontSurface } from "../../../src/cli/sidecar/surface.ts";
import { FakePort } from "../../directory/admin/fake-port.ts";
import { code, table } from "./table.ts";

export function serverMetrics(): string {
  const times = { boundsSeconds: [], counts: [0], sumSeconds: 0 };
  const shard = {
    group: 1,
    keyspaces: [{ name: "kv", placement: "auto" as const, rangeCount: 0, unownedCount: 0 }],
    nodes: { up: 0 },
    load: {
      rejectedReports: 0,
      growth: 1,
      capacityUsed: { none: 0.5 },
      storageUsed: { none: 0.5 },
    },
    leaseExpiries: 0,
    ownerChanges: { first: 0 },
    moves: { assign: 0 },
    copies: { unfinished: { copy: 0 }, ended: { done: 0 }, missing: { kv: 0 }, undeleted: 0 },
  };
  const rpcs = [{ method: "Lookup", results: { OK: 0 }, times }];
  const safety = {
    backups: { everyMs: 1, failures: 0, last: undefined },
    digests: [{ group: 0, counts: { match: 0, mismatch: 0, inconclusive: 0 } }],
    restoreBlocks: [
      { group: 1, blocks: { oldLeases: false, epochReports: false, generation: false } },
    ],
  };
  const snapshot = {
    ...new FakePort().metrics(),
    serverCount: 3,
    clusterVersion: 2,
    ownDelay: { waitMs: 0, heldMs: 0 },
    vitals: { pendingSyncMs: 0, pausedPercent: 0, links: [{ serverId: 2, roundTripMs: 1 }] },
    disk: { freeBytes: 1, reserveBytes: 1 },
    verdict: {
      verdict: "healthy",
      problems: [{ kind: "nodeDown", severity: "notice", subject: "a", count: 0 }],
    },
    placement: [shard],
    rpcs,
    safety,
  };
  return seriesTable(metricsText(snapshot));
}

export function routerMetrics(): string {
  const facts = { shards: { first: {}, stalenessMs: 0, lookups: { cache: 0 } } };
  return seriesTable(routerSurface(facts as unknown as RouterFacts).metricsText());
}

export function sidecarMetrics(): string {
  const facts = { service: { ranges: () => [], hooks: { ok: 0 }, restarts: { crash: 0 } } };
  return seriesTable(frontSurface(() => facts as unknown as FrontFacts).metricsText());
}

export function securityMetrics(): string {
  const metrics = { expirySeconds: { own: 0, ca: 0 }, isReloadOk: true, denials: { role: 0 } };
  const plain = new Map([["grpc", { open: 0, total: 0 }]]);
  return seriesTable(seriesText(SECURITY_SERIES, { ...metrics, plain }));
}

function seriesTable(text: string): string {
  const series = text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\S+)\n(.*)/gm);
  const rows = [...series].map(([, name = "", help = "", type = "", sample = ""]) => {
    if (!sample.startsWith(name)) throw new Error(`give ${name} a sample, to show its labels`);
    const labels = (sample.match(/\w+(?==")/g) ?? []).filter((label) => label !== "le");
    return [code(name), type, labels.join(", "), help];
  });
  return table(["Metric", "Type", "Labels", "Meaning"], rows);
}
