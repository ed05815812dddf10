# Run by `make test-packaging`: promtool test rules vegadb-rules-test.yml
rule_files: [vegadb-rules.yml]
evaluation_interval: 15s

tests:
  - interval: 15s
    input_series:
      - {series: 'vegadb_memory_used_bytes{instance="limited"}', values: '90x60'}
      - {series: 'vegadb_memory_limit_bytes{instance="limited"}', values: '100x60'}
      - {series: 'vegadb_memory_used_bytes{instance="unlimited"}', values: '90x60'}
      - {series: 'vegadb_memory_limit_bytes{instance="unlimited"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 10m
        alertname: VegaDBMemoryNearLimit
        exp_alerts: # the alert does not fire for a node without a limit
          - exp_labels: {instance: limited, severity: ticket}
            exp_annotations:
              summary: "limited is using more than 80% of memory-limit; writes will be rejected at the limit"
              runbook: docs/sizing.md

  - interval: 15s
    input_series: # two nodes report the same three leaderless partitions; an isolated third node reports none
      - {series: 'vegadb_cluster_partitions_without_leader{job="vegadb", instance="a"}', values: '0x4 3x10 0x10'}
      - {series: 'vegadb_cluster_partitions_without_leader{job="vegadb", instance="b"}', values: '0x4 3x10 0x10'}
      - {series: 'vegadb_cluster_partitions_without_leader{job="vegadb", instance="c"}', values: '0x24'}
    alert_rule_test:
      - {eval_time: 1m, alertname: VegaDBPartitionsWithoutLeader, exp_alerts: []}
      - eval_time: 2m
        alertname: VegaDBPartitionsWithoutLeader
        exp_alerts:
          - exp_labels: {job: vegadb, severity: page}
            exp_annotations:
              summary: "3 partitions have no leader, so their keys are unavailable"
              runbook: docs/deploy.md
      - {eval_time: 5m, alertname: VegaDBPartitionsWithoutLeader, exp_alerts: []}

  - interval: 15s
    input_series: # a busy node always has a recently started transaction batch
      - {series: 'vegadb_transaction_oldest_pending_seconds{job="vegadb", instance="a"}', values: '0.002x20'}
      - {series: 'vegadb_transaction_oldest_pending_seconds{job="vegadb", instance="b"}', values: '0x4 5 20 0x10'}
    alert_rule_test:
      - {eval_time: 75s, alertname: VegaDBTransactionPending, exp_alerts: []}
      - eval_time: 90s
        alertname: VegaDBTransactionPending
        exp_alerts:
          - exp_labels: {job: vegadb, severity: page}
            exp_annotations:
              summary: "a cross-partition transaction has held locks for 20 s, so requests for its keys are failing"
              runbook: docs/monitoring.md
      - {eval_time: 2m, alertname: VegaDBTransactionPending, exp_alerts: []}

  - interval: 15s
    input_series:
      - {series: 'up{job="vegadb", instance="a"}', values: '1x4 0x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: VegaDBDown, exp_alerts: []}
      - eval_time: 4m
        alertname: VegaDBDown
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: page}
            exp_annotations:
              summary: "a is not responding"
              runbook: docs/errors.md

  - interval: 1m
    input_series: # one certificate is valid for 20 days, the other for 10
      - {series: 'vegadb_tls_certificate_expiry_timestamp_seconds{instance="a", port="data"}', values: '1728000x130'}
      - {series: 'vegadb_tls_certificate_expiry_timestamp_seconds{instance="a", port="peer"}', values: '864000x130'}
    alert_rule_test:
      - eval_time: 2h
        alertname: VegaDBCertificateExpires
        exp_alerts:
          - exp_labels: {instance: a, port: peer, severity: ticket}
            exp_annotations:
              summary: "a: the certificate for the peer port expires in 9d 22h 0m 0s"
              runbook: docs/security.md

  - interval: 1m
    input_series: # node a has stopped uploading; node b catches up after a short outage
      - {series: 'vegadb_archive_lag_seconds{instance="a"}', values: '0+60x10'}
      - {series: 'vegadb_archive_lag_seconds{instance="b"}', values: '1 1 30 90 1x7'}
    alert_rule_test:
      - {eval_time: 3m, alertname: VegaDBArchiveLags, exp_alerts: []}
      - eval_time: 5m
        alertname: VegaDBArchiveLags
        exp_alerts:
          - exp_labels: {instance: a, severity: page}
            exp_annotations:
              summary: "the archive is missing the last 5m 0s of writes from a"
              runbook: docs/backups.md#a-continuous-archive

  - interval: 1m
    input_series: # the archive loses an object in minute 5
      - {series: 'vegadb_archive_gaps_total{instance="a"}', values: '0x4 1x70'}
    alert_rule_test:
      - {eval_time: 4m, alertname: VegaDBArchiveGap, exp_alerts: []}
      - eval_time: 10m
        alertname: VegaDBArchiveGap
        exp_alerts:
          - exp_labels: {instance: a, severity: ticket}
            exp_annotations:
              summary: "a has found a gap in the archive; run vega-client backup verify"
              runbook: docs/backups.md#a-continuous-archive
      - {eval_time: 70m, alertname: VegaDBArchiveGap, exp_alerts: []}

  - interval: 1h
    input_series: # one machine backs up every day; the other one has stopped
      - {series: 'vegadb_backup_last_success_timestamp_seconds{cluster="daily", instance="a"}', values: '0x23 86400x23 172800x6'}
      - {series: 'vegadb_backup_last_success_timestamp_seconds{cluster="stopped", instance="b"}', values: '0x54'}
    alert_rule_test:
      - {eval_time: 29h, alertname: VegaDBBackupOld, exp_alerts: []}
      - eval_time: 31h
        alertname: VegaDBBackupOld
        exp_alerts:
          - exp_labels: {cluster: stopped, severity: ticket}
            exp_annotations:
              summary: "the latest backup of cluster stopped is 1d 7h 0m 0s old"
              runbook: docs/backups.md#nightly-backups

  - interval: 15s
    input_series: # the alert clears once the gap is no longer recent
      - {series: 'vegadb_history_gaps_total{instance="a"}', values: '0x4 1x80'}
    alert_rule_test:
      - eval_time: 2m
        alertname: VegaDBHistoryGap
        exp_alerts:
          - exp_labels: {instance: a, severity: ticket}
            exp_annotations:
              summary: "a has lost change log records; undo and change feeds must read them from another replica"
              runbook: docs/undo.md
      - {eval_time: 20m, alertname: VegaDBHistoryGap, exp_alerts: []}

  - interval: 15s
    input_series: # a new replica briefly has no base snapshot; the archive fails from minute 1 onward
      - {series: 'vegadb_safety_net_unusable{instance="a", net="undo"}', values: '0x4 1 1 0x20'}
      - {series: 'vegadb_safety_net_unusable{instance="a", net="archive"}', values: '0x3 1x22'}
    alert_rule_test:
      - {eval_time: 90s, alertname: VegaDBSafetyNetUnusable, exp_alerts: []}
      - eval_time: 3m
        alertname: VegaDBSafetyNetUnusable
        exp_alerts:
          - exp_labels: {instance: a, net: archive, severity: page}
            exp_annotations:
              summary: "archive is not working on a; run vega-client cluster status for the cause and the fix"
              runbook: docs/deploy.md#check-the-status

  - interval: 1m
    input_series: # every node reports the same difference, from minute 2 until the repair in minute 6
      - {series: 'vegadb_cluster_partitions_differing{job="vegadb", instance="a"}', values: '0 0 2x3 0x5'}
      - {series: 'vegadb_cluster_partitions_differing{job="vegadb", instance="b"}', values: '0 0 2x3 0x5'}
    alert_rule_test:
      - {eval_time: 1m, alertname: VegaDBReplicasDiffer, exp_alerts: []}
      - eval_time: 2m
        alertname: VegaDBReplicasDiffer
        exp_alerts:
          - exp_labels: {job: vegadb, severity: page}
            exp_annotations:
              summary: "the replicas of 2 partitions have diverged; run vega-client cluster status to list them"
              runbook: docs/repair.md#replicas-that-differ
      - {eval_time: 7m, alertname: VegaDBReplicasDiffer, exp_alerts: []}

  - interval: 1m
    input_series: # a lockout occurs in minute 2, and the users file is rejected from minute 1 onward
      - {series: 'vegadb_auth_lockouts_total{instance="a"}', values: '0 0 40x10'}
      - {series: 'vegadb_users_file_refused{instance="a"}', values: '0 1x11'}
    alert_rule_test:
      - {eval_time: 3m, alertname: VegaDBUsersFileRefused, exp_alerts: []}
      - eval_time: 3m
        alertname: VegaDBLoginsLockedOut
        exp_alerts:
          - exp_labels: {instance: a, severity: ticket}
            exp_annotations:
              summary: "a has locked out an address after too many failed logins; see its log for the address"
              runbook: docs/security.md
      - {eval_time: 10m, alertname: VegaDBLoginsLockedOut, exp_alerts: []}
      - eval_time: 10m
        alertname: VegaDBUsersFileRefused
        exp_alerts:
          - exp_labels: {instance: a, severity: ticket}
            exp_annotations:
              summary: "a has not applied the changes to its users file; run vega-client cluster status for the reason"
              runbook: docs/security.md

  - interval: 1m
    input_series: # a link is broken from minute 2 to minute 5
      - {series: 'vegadb_cluster_broken_links{job="vegadb", instance="a"}', values: '0 0 1x3 0x5'}
    alert_rule_test:
      - {eval_time: 2m, alertname: VegaDBLinkBroken, exp_alerts: []}
      - eval_time: 3m
        alertname: VegaDBLinkBroken
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: ticket}
            exp_annotations:
              summary: "a cannot reach a node that other nodes can reach; run vega-client cluster status to identify the link"
              runbook: docs/cluster.md#a-broken-link
      - {eval_time: 7m, alertname: VegaDBLinkBroken, exp_alerts: []}

  - interval: 1m
    input_series: # pub/sub fails on a node and a router from minute 2 to minute 5
      - {series: 'vegadb_pubsub_failing{instance="a"}', values: '0 0 1x3 0x5'}
      - {series: 'vegadb_router_pubsub_failing{instance="r"}', values: '0 0 1x3 0x5'}
    alert_rule_test:
      - {eval_time: 2m, alertname: VegaDBPubSubFails, exp_alerts: []}
      - eval_time: 3m
        alertname: VegaDBPubSubFails
        exp_alerts:
          - exp_labels: {instance: a, severity: page}
            exp_annotations:
              summary: "a cannot exchange pub/sub messages with a majority of the nodes"
              runbook: docs/troubleshooting.md#pubsub-does-not-work
          - exp_labels: {instance: r, severity: page}
            exp_annotations:
              summary: "r cannot exchange pub/sub messages with a majority of the nodes"
              runbook: docs/troubleshooting.md#pubsub-does-not-work
      - {eval_time: 7m, alertname: VegaDBPubSubFails, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'vegadb_replicas_halted{job="vegadb", instance="db1"}', values: 0 0 1}
    alert_rule_test:
      - {eval_time: 1m, alertname: VegaDBReplicaHalted, exp_alerts: []}
      - eval_time: 2m
        alertname: VegaDBReplicaHalted
        exp_alerts:
          - exp_labels: {job: vegadb, instance: db1, severity: page}
            exp_annotations:
              summary: "db1 may have the only copy of acknowledged writes: do not delete its data directory"
              runbook: docs/recovery.md#a-replica-has-halted
