# Alert rules for one Cadastre cluster, scraped as the jobs `cadastre` and `cadastre-router`.
# docs/operate/runbook.md has an entry for each. The thresholds are starting points.
groups:
  - name: cadastre-servers
    rules:
      - alert: CadastreProcessDown
        expr: up{job=~"cadastre.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          runbook: docs/operate/runbook.md#cadastreprocessdown
      - alert: CadastreNoTargets
        # A target that service discovery drops has no `up` series, so it is never "down".
        expr: absent(up{job="cadastre"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no server to scrape, so the other alerts cannot fire."
          runbook: docs/operate/runbook.md#cadastrenotargets
      - alert: CadastreServersNotScraped
        # A removed or cut-off server has an old list of members, so the newest replica counts.
        expr: >-
          max by (job) (cadastre_servers
          and on (job, instance) topk by (job) (1, cadastre_applied_index{group="0"}))
          - count by (job) (up) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} servers of the cluster are not among Prometheus's targets."
          runbook: docs/operate/runbook.md#cadastreserversnotscraped
      - alert: CadastreRoutersVanished
        expr: group by (job) (max_over_time(up{job="cadastre-router"}[1d])) unless on (job) up
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "All routers have vanished from Prometheus's targets."
          runbook: docs/operate/runbook.md#cadastreroutersvanished
      - alert: CadastreQuorumLost
        # A placed shard loses its quorum with fewer servers. Then every server that is left says so.
        expr: >-
          sum by (job) (up{job="cadastre"}) <= count by (job) (up{job="cadastre"}) / 2
          or on (job) count by (job, subject) (cadastre_problems{kind="noQuorum"})
          == on (job) group_left count by (job) (cadastre_verdict{verdict="noQuorum"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Half or more of the servers{{ with $labels.subject }} of group {{ . }}{{ end }} do not answer."
          runbook: docs/operate/runbook.md#cadastrequorumlost
      - alert: CadastreNoLeader
        expr: cadastre_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader of group {{ $labels.group }}."
          runbook: docs/operate/runbook.md#cadastrenoleader
      - alert: CadastreServerInactive
        expr: up{job="cadastre"} == 1 unless on (job, instance) cadastre_has_leader
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} runs, but holds no replica."
          runbook: docs/operate/runbook.md#cadastreserverinactive
      - alert: CadastreFrequentElections
        expr: sum by (job, group) (increase(cadastre_elections_won_total[15m])) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} keeps changing its leader."
          runbook: docs/operate/runbook.md#cadastrefrequentelections
      - alert: CadastreSlowDisk
        expr: histogram_quantile(0.99, rate(cadastre_log_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Synced writes on {{ $labels.instance }} take over 100 ms."
          runbook: docs/operate/runbook.md#cadastreslowdisk
      - alert: CadastreCallsFailing
        expr: >-
          sum by (job, instance) (rate(cadastre_rpcs_total{result=~"OVERLOADED|UNCERTAIN|INTERNAL"}[5m]))
          / sum by (job, instance) (rate(cadastre_rpcs_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fails over 5% of its calls."
          runbook: docs/operate/runbook.md#cadastrecallsfailing
      - alert: CadastreRouterStale
        expr: cadastre_router_staleness_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Router {{ $labels.instance }} answers from an old map."
          runbook: docs/operate/runbook.md#cadastrerouterstale
  - name: cadastre-ownership
    rules:
      - alert: CadastreRangesUnowned
        expr: >-
          max by (job, keyspace)
          (label_replace(cadastre_problems{kind="rangesUnowned"}, "keyspace", "$1", "subject", "(.*)"))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} ranges of {{ $labels.keyspace }} have no owner."
          runbook: docs/operate/runbook.md#cadastrerangesunowned
      - alert: CadastreLeasesExpiring
        expr: max by (job, group) (increase(cadastre_lease_expiries_total[10m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Storage nodes keep losing their leases."
          runbook: docs/operate/runbook.md#cadastreleasesexpiring
  - name: cadastre-security
    rules:
      - alert: CadastreCertificateExpiring
        # Storage nodes are not scraped, so their certificates come from the list of problems.
        expr: >-
          cadastre_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          or max by (job, subject) (cadastre_problems{kind="certificateExpiring", subject!~"server .*"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ with $labels.subject }}certificate of node {{ . }}{{ else }}{{ $labels.certificate }} certificate of {{ $labels.instance }}{{ end }} expires within 14 days."
          runbook: docs/operate/runbook.md#cadastrecertificateexpiring
      - alert: CadastreCredentialFilesBroken
        expr: cadastre_credential_files_ok == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reload a credential file, and would not start again."
          runbook: docs/operate/runbook.md#cadastrecredentialfilesbroken
      - alert: CadastreCallsDenied
        expr: sum by (job, cause) (rate(cadastre_denials_total[5m])) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Calls keep being denied ({{ $labels.cause }})."
          runbook: docs/operate/runbook.md#cadastrecallsdenied
  - name: cadastre-data
    rules:
      - alert: CadastreBackupStale
        expr: >-
          time() - max by (job) (cadastre_backup_last_success_timestamp_seconds)
          > 2 * max by (job) (cadastre_backup_interval_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No scheduled backup has succeeded for two intervals."
          runbook: docs/operate/runbook.md#cadastrebackupstale
      - alert: CadastreBackupsFail
        expr: max by (job, subject) (cadastre_problems{kind="backupsFail"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The scheduled backups of server {{ $labels.subject }} keep failing."
          runbook: docs/operate/runbook.md#cadastrebackupsfail
      - alert: CadastreStateMismatch
        expr: cadastre_digest_checks_total{result="mismatch"} > 0
        labels: {severity: critical}
        annotations:
          summary: "The state of group {{ $labels.group }} on {{ $labels.instance }} differs from the other replicas."
          runbook: docs/operate/runbook.md#cadastrestatemismatch
      - alert: CadastreRestoreBlocked
        expr: max by (job) (cadastre_restore_blocked{reason="generation"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A storage node remembers epochs above the restored generation, so nothing is granted."
          runbook: docs/operate/runbook.md#cadastrerestoreblocked
  # Every server lists the problems of the whole cluster, so these rules take the maximum.
  - name: cadastre-problems
    rules:
      - alert: CadastreServerImpaired
        # A server that is cut off from the root group blames all the others.
        expr: >-
          max by (job, subject) (cadastre_problems{kind=~"serverDown|serverBehind"}
          unless on (job, instance) cadastre_problems{kind="noQuorum", subject="0"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.subject }} is out of service or far behind."
          runbook: docs/operate/runbook.md#cadastreserverimpaired
      - alert: CadastreDiskHung
        expr: max by (job, subject) (cadastre_problems{kind="diskHung"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of server {{ $labels.subject }} hangs."
          runbook: docs/operate/runbook.md#cadastrediskhung
      - alert: CadastreServerSlow
        expr: max by (job, kind, subject) (cadastre_problems{kind=~"diskSlow|serverStalls"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.subject }} is much slower than its peers ({{ $labels.kind }})."
          runbook: docs/operate/runbook.md#cadastreserverslow
      - alert: CadastreRenewalsLate
        expr: max by (job, kind, subject) (cadastre_problems{kind=~"renewalsLate|nodesLate"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Renewals are late at server or shard {{ $labels.subject }} ({{ $labels.kind }})."
          runbook: docs/operate/runbook.md#cadastrerenewalslate
      - alert: CadastreLinkImpaired
        expr: max by (job, kind, subject) (cadastre_problems{kind=~"linkCut|linkSlow"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.subject }} has a bad link to a peer ({{ $labels.kind }})."
          runbook: docs/operate/runbook.md#cadastrelinkimpaired
      - alert: CadastreClusterSlow
        expr: max by (job, subject) (cadastre_problems{kind="clusterSlow"})
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "The {{ $labels.subject }} of all servers are slow."
          runbook: docs/operate/runbook.md#cadastreclusterslow
      - alert: CadastreShardSilent
        expr: max by (job, subject) (cadastre_problems{kind="shardSilent"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.subject }} does not answer."
          runbook: docs/operate/runbook.md#cadastreshardsilent
      - alert: CadastreNoRenewals
        expr: max by (job, subject) (cadastre_problems{kind="noRenewals"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No storage node of shard {{ $labels.subject }} renews its leases."
          runbook: docs/operate/runbook.md#cadastrenorenewals
      - alert: CadastreNodeSilent
        expr: max by (job, subject) (cadastre_problems{kind="nodeSilent"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Storage node {{ $labels.subject }} has stopped renewing its leases."
          runbook: docs/operate/runbook.md#cadastrenodesilent
      - alert: CadastreNodeDown
        expr: max by (job, subject) (cadastre_problems{kind="nodeDown"})
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "Storage node {{ $labels.subject }} is down."
          runbook: docs/operate/runbook.md#cadastrenodedown
      - alert: CadastreNodeUnready
        expr: max by (job, subject) (cadastre_problems{kind="nodeUnready"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Storage node {{ $labels.subject }} cannot serve its ranges."
          runbook: docs/operate/runbook.md#cadastrenodeunready
      - alert: CadastreFlushFails
        expr: max by (job, subject) (cadastre_problems{kind="flushFails"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Storage node {{ $labels.subject }} cannot save the state of its ranges."
          runbook: docs/operate/runbook.md#cadastreflushfails
      - alert: CadastreAlarmsFail
        expr: max by (job, subject) (cadastre_problems{kind="alarmsFail"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Alarms keep failing on storage node {{ $labels.subject }}."
          runbook: docs/operate/runbook.md#cadastrealarmsfail
      - alert: CadastreImportUnfinished
        expr: max by (job, subject) (cadastre_problems{kind="importUnfinished"})
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Keyspace {{ $labels.subject }} serves nothing until its import has finished."
          runbook: docs/operate/runbook.md#cadastreimportunfinished
      - alert: CadastreNodesCrashing
        expr: max by (job, kind, subject) (cadastre_problems{kind=~"releaseSuspect|rangeSuspect|nodeCrashing"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Storage nodes keep crashing, and the suspect is {{ $labels.subject }}."
          runbook: docs/operate/runbook.md#cadastrenodescrashing
      - alert: CadastreKeyRulesDiffer
        expr: max by (job, subject) (cadastre_problems{kind="keyRulesDiffer"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The processes of keyspace {{ $labels.subject }} read keys by different rules."
          runbook: docs/operate/runbook.md#cadastrekeyrulesdiffer
      - alert: CadastreRangesMisplaced
        expr: max by (job, subject) (cadastre_problems{kind="rangesMisplaced"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Storage node {{ $labels.subject }} owns ranges of a keyspace that it did not join for."
          runbook: docs/operate/runbook.md#cadastrerangesmisplaced
      - alert: CadastreNodeUnreachable
        expr: max by (job, subject) (cadastre_problems{kind="nodeUnreachable"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Clients cannot reach storage node {{ $labels.subject }}."
          runbook: docs/operate/runbook.md#cadastrenodeunreachable
      - alert: CadastreClientCutOff
        expr: max by (job, kind, subject) (cadastre_problems{kind=~"clientCutOff|linkSuspect"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Some owners are out of reach for {{ $labels.subject }}."
          runbook: docs/operate/runbook.md#cadastreclientcutoff
      - alert: CadastreDiskLow
        expr: max by (job, subject) (cadastre_problems{kind="diskLow"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.subject }} is nearly full."
          runbook: docs/operate/runbook.md#cadastredisklow
      - alert: CadastreServerNearLimit
        expr: max by (job, kind, subject) (cadastre_problems{kind=~"descriptorsLow|memoryLow|cpuLow"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.subject }} is running out of descriptors, memory or CPU ({{ $labels.kind }})."
          runbook: docs/operate/runbook.md#cadastreservernearlimit
      - alert: CadastreStoreFails
        expr: max by (job, subject) (cadastre_problems{kind="storeFails"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The store of {{ $labels.subject }} fails, or the node is slow."
          runbook: docs/operate/runbook.md#cadastrestorefails
      - alert: CadastreCopiesMissing
        expr: max by (job, subject) (cadastre_problems{kind="copiesMissing"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} copies of {{ $labels.subject }} are missing."
          runbook: docs/operate/runbook.md#cadastrecopiesmissing
      - alert: CadastreCopyAwaited
        expr: max by (job, subject) (cadastre_problems{kind="copyAwaited"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Requests wait for the copies on storage node {{ $labels.subject }}."
          runbook: docs/operate/runbook.md#cadastrecopyawaited
      - alert: CadastreWritesRefused
        expr: max by (job, subject) (cadastre_problems{kind="writesRefused"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} ranges of {{ $labels.subject }} refuse writes."
          runbook: docs/operate/runbook.md#cadastrewritesrefused
      - alert: CadastreMoveStuck
        expr: max by (job, subject) (cadastre_problems{kind="moveStuck"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Moves in {{ $labels.subject }} are stuck."
          runbook: docs/operate/runbook.md#cadastremovestuck
      - alert: CadastreStateLost
        expr: max by (job) (cadastre_problems{kind="stateLost"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Storage nodes prove that the servers have gone back in time, so grants have stopped."
          runbook: docs/operate/runbook.md#cadastrestatelost
      - alert: CadastreForeignData
        expr: max by (job, subject) (cadastre_problems{kind="foreignData"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.subject }} has the data of another cluster, and does not join."
          runbook: docs/operate/runbook.md#cadastreforeigndata
      - alert: CadastreRestoreWaits
        expr: max by (job, subject) (cadastre_problems{kind="restoreWaits"})
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "Grants still wait after a restore ({{ $labels.subject }})."
          runbook: docs/operate/runbook.md#cadastrerestorewaits
