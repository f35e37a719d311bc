// The alert rules, evaluated by promtool: none fires for a healthy cluster, and each fires for the
// fault that it is about.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { afterAll, expect, test } from "vitest";
import type { ProblemKind } from "../../../src/verdict/problems.ts";
import { alertRules } from "../../deploy/monitoring.ts";
import { cleanUp, freshFolder } from "../cli/processes.ts";
import { ROOT } from "../support/real-cluster.ts";
import { tool } from "./stage.ts";

/** In promtool's notation, one sample a minute. `S` stands for the labels of server 1. */
type Samples = Readonly<Record<string, string>>;

const HEALTHY: Samples = {
  "up{S}": "1x30",
  'up{job="cadastre",instance="2"}': "1x30",
  'up{job="cadastre",instance="3"}': "1x30",
  'cadastre_has_leader{S,group="1"}': "1x30",
  'cadastre_has_leader{job="cadastre",instance="2",group="1"}': "1x30",
  'cadastre_has_leader{job="cadastre",instance="3",group="1"}': "1x30",
  'cadastre_leader_changes_total{S,group="1"}': "1x15 2x15",
  'cadastre_log_sync_seconds_bucket{S,le="0.1"}': "0+100x30",
  'cadastre_log_sync_seconds_bucket{S,le="1"}': "0+100x30",
  'cadastre_log_sync_seconds_bucket{S,le="+Inf"}': "0+100x30",
  'cadastre_rpcs_total{S,result="OK"}': "0+100x30",
  'cadastre_rpcs_total{S,result="OVERLOADED"}': "0+1x30",
  "cadastre_router_staleness_seconds{S}": "0.5x30",
  // A failover passes too quickly for any alert.
  'cadastre_problems{S,kind="nodeSilent",subject="brief"}': "_x30 1",
  'cadastre_lease_expiries_total{S,group="1"}': "0x22 3x8",
  'cadastre_certificate_expiry_timestamp_seconds{S,certificate="own"}': "2000000x30",
  "cadastre_credential_files_ok{S}": "1x30",
  'cadastre_denials_total{S,cause="role"}': "0+1x30",
  "cadastre_backup_last_success_timestamp_seconds{S}": "0+60x30",
  "cadastre_backup_interval_seconds{S}": "300x30",
  'cadastre_digest_checks_total{S,group="1",result="mismatch"}': "0x30",
  'cadastre_restore_blocked{S,group="1",reason="generation"}': "0x30",
};

const FAULTS: readonly (readonly [string, Samples])[] = [
  ["", {}],
  ["ProcessDown", { "up{S}": "0x30" }],
  ["ProcessDown QuorumLost", { "up{S}": "0x30", 'up{job="cadastre",instance="2"}': "0x30" }],
  ["NoLeader", { 'cadastre_has_leader{S,group="1"}': "0x30" }],
  ["ServerInactive", { 'cadastre_has_leader{S,group="1"}': "1 stale" }],
  ["FrequentElections", { 'cadastre_leader_changes_total{S,group="1"}': "0+1x30" }],
  ["SlowDisk", { 'cadastre_log_sync_seconds_bucket{S,le="0.1"}': "0+90x30" }],
  ["CallsFailing", { 'cadastre_rpcs_total{S,result="OVERLOADED"}': "0+10x30" }],
  ["RouterStale", { "cadastre_router_staleness_seconds{S}": "0+60x30" }],
  ["RangesUnowned", problem("rangesUnowned")],
  ["ServerImpaired", problem("serverDown")],
  ["ServerImpaired", problem("serverBehind")],
  ["ShardSilent", problem("shardSilent")],
  ["NodeSilent", problem("nodeSilent")],
  ["NodeDown", problem("nodeDown")],
  ["NodeUnready", problem("nodeUnready")],
  ["NodeUnreachable", problem("nodeUnreachable")],
  ["StoreFails", problem("storeFails")],
  ["CopiesMissing", problem("copiesMissing")],
  ["WritesRefused", problem("writesRefused")],
  ["MoveStuck", problem("moveStuck")],
  ["RestoreWaits", problem("restoreWaits")],
  ["", { ...problem("serverDown"), ...problem("noQuorum") }],
  ["LeasesExpiring", { 'cadastre_lease_expiries_total{S,group="1"}': "0+1x30" }],
  [
    "CertificateExpiring",
    { 'cadastre_certificate_expiry_timestamp_seconds{S,certificate="own"}': "1000000x30" },
  ],
  ["CredentialFilesBroken", { "cadastre_credential_files_ok{S}": "0x30" }],
  ["CallsDenied", { 'cadastre_denials_total{S,cause="role"}': "0+60x30" }],
  ["BackupStale", { "cadastre_backup_last_success_timestamp_seconds{S}": "0x30" }],
  ["StateMismatch", { 'cadastre_digest_checks_total{S,group="1",result="mismatch"}': "0x28 1x2" }],
  ["RestoreBlocked", { 'cadastre_restore_blocked{S,group="1",reason="generation"}': "1x30" }],
];

afterAll(cleanUp);

test("every alert has a fault here", () => {
  const covered = new Set(FAULTS.flatMap(([names]) => namesOf(names)));
  expect(covered).toEqual(new Set(alertRules().map(({ alert }) => alert)));
});

test.each(FAULTS)("exactly these alerts fire: [%s]", (names, fault) => {
  const series = Object.entries({ ...HEALTHY, ...fault }).map(([name, values]) => ({
    series: name.replace("{S", '{job="cadastre",instance="1"'),
    values,
  }));
  const check = {
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: "30m",
    exp_samples: namesOf(names).map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  };
  const file = path.join(freshFolder(), "test.json");
  const tests = [{ interval: "1m", input_series: series, promql_expr_test: [check] }];
  const rules = path.join(ROOT, "deploy/prometheus/alerts.yml");
  writeFileSync(file, JSON.stringify({ rule_files: [rules], tests }));
  expect(tool("promtool", "test", "rules", file)).toContain("SUCCESS");
});

function problem(kind: ProblemKind): Samples {
  return { [`cadastre_problems{S,kind="${kind}",subject="a"}`]: "1x30" };
}

function namesOf(names: string): string[] {
  return (names.match(/\w+/g) ?? []).map((name) => `Cadastre${name}`);
}
