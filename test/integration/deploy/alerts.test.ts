// The alert rules, evaluated by promtool: none fires for a healthy cluster, and each fires for the
// fault that it is about.
import { expect, test } from "vitest";
import type { ProblemKind } from "../../../src/directory/health/problems.ts";
import { alertRules } from "../../deploy/monitoring.ts";
import { alertNames, evaluate, firing, type Samples } from "./promtool.ts";

/** `S` stands for the labels of server 1. */
const HEALTHY: Samples = {
  "up{S}": "1x30",
  // A fourth server was removed, and a router was replaced.
  "cadastre_servers{S}": "4x5 3x25",
  'cadastre_applied_index{S,group="0"}': "1x30",
  'up{job="cadastre",instance="4"}': "1x5 stale",
  'up{job="cadastre-router",instance="old"}': "1x5 stale",
  'up{job="cadastre-router",instance="new"}': "_x6 1x25",
  'up{job="cadastre",instance="2"}': "1x30",
  'up{job="cadastre",instance="3"}': "1x30",
  'cadastre_has_leader{S,group="1"}': "1x30",
  'cadastre_has_leader{job="cadastre",instance="2",group="1"}': "1x30",
  'cadastre_has_leader{job="cadastre",instance="3",group="1"}': "1x30",
  'cadastre_leader_changes_total{S,group="1"}': "0+1x30",
  'cadastre_elections_won_total{S,group="1"}': "1x15 2x15",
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
  ["ServersNotScraped", { 'up{job="cadastre",instance="3"}': "1 stale" }],
  ["RoutersVanished", { 'up{job="cadastre-router",instance="new"}': "1 stale" }],
  [
    "NoTargets",
    {
      "up{S}": "1 stale",
      'up{job="cadastre",instance="2"}': "1 stale",
      'up{job="cadastre",instance="3"}': "1 stale",
    },
  ],
  ["NoLeader", { 'cadastre_has_leader{S,group="1"}': "0x30" }],
  ["ServerInactive", { 'cadastre_has_leader{S,group="1"}': "1 stale" }],
  ["FrequentElections", { 'cadastre_elections_won_total{S,group="1"}': "0+1x30" }],
  ["SlowDisk", { 'cadastre_log_sync_seconds_bucket{S,le="0.1"}': "0+90x30" }],
  ["CallsFailing", { 'cadastre_rpcs_total{S,result="OVERLOADED"}': "0+10x30" }],
  ["RouterStale", { "cadastre_router_staleness_seconds{S}": "0+60x30" }],
  ["RangesUnowned", problem("rangesUnowned")],
  ["ServerImpaired", problem("serverDown")],
  ["ServerImpaired", problem("serverBehind")],
  ["DiskHung", problem("diskHung")],
  ["ServerSlow", problem("diskSlow")],
  ["ServerSlow", problem("serverStalls")],
  ["RenewalsLate", problem("renewalsLate")],
  ["RenewalsLate", problem("nodesLate")],
  ["LinkImpaired", problem("linkSlow")],
  ["LinkImpaired", problem("linkCut")],
  ["ClusterSlow", problem("clusterSlow", "disks")],
  ["ShardSilent", problem("shardSilent")],
  ["NoRenewals", problem("noRenewals")],
  ["NodeSilent", problem("nodeSilent")],
  ["NodeDown", problem("nodeDown")],
  ["NodeUnready", problem("nodeUnready")],
  ["CopyAwaited", problem("copyAwaited")],
  ["FlushFails", problem("flushFails")],
  ["AlarmsFail", problem("alarmsFail")],
  ["BackupsFail", problem("backupsFail")],
  ["ImportUnfinished", problem("importUnfinished")],
  ["NodesCrashing", problem("releaseSuspect")],
  ["NodesCrashing", problem("rangeSuspect")],
  ["NodesCrashing", problem("nodeCrashing")],
  ["NodeUnreachable", problem("nodeUnreachable")],
  ["ClientCutOff", problem("clientCutOff")],
  ["KeyRulesDiffer", problem("keyRulesDiffer")],
  ["RangesMisplaced", problem("rangesMisplaced")],
  ["DiskLow", problem("diskLow")],
  ["DiskLow", problem("diskLow", "server 1")],
  ["ServerNearLimit", problem("descriptorsLow")],
  ["ServerNearLimit", problem("memoryLow")],
  ["ServerNearLimit", problem("cpuLow")],
  ["CertificateExpiring", problem("certificateExpiring")],
  // A server's own metric raises the alert for its certificate, and an idle node raises none.
  ["", { ...problem("certificateExpiring", "server 1"), ...problem("nodeIdle") }],
  ["StoreFails", problem("storeFails")],
  ["CopiesMissing", problem("copiesMissing")],
  ["WritesRefused", problem("writesRefused")],
  ["MoveStuck", problem("moveStuck")],
  ["StateLost", problem("stateLost")],
  ["ForeignData", problem("foreignData")],
  ["RestoreWaits", problem("restoreWaits")],
  ["", { ...problem("serverDown"), ...problem("noQuorum", "0") }],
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

test("every alert has a fault here", () => {
  const covered = new Set(FAULTS.flatMap(([names]) => alertNames(names)));
  expect(covered).toEqual(new Set(alertRules().map(({ alert }) => alert)));
});

test.each(FAULTS)("exactly these alerts fire: [%s]", (names, fault) => {
  const series = Object.entries({ ...HEALTHY, ...fault }).map(
    ([name, values]) => [name.replace("{S", '{job="cadastre",instance="1"'), values] as const,
  );
  evaluate(Object.fromEntries(series), [firing(names)]);
});

function problem(kind: ProblemKind, subject = "a"): Samples {
  return { [`cadastre_problems{S,kind="${kind}",subject="${subject}"}`]: "1x30" };
}
