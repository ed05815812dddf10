# Run by `make test-packaging`: promtool test rules vegadb-rules-test.yml
#
# Every rule needs its metrics in the group "healthy", and another group in which it fires. The Go
# test in rules_test.go checks that none is missing.
rule_files: [vegadb-rules.yml]
evaluation_interval: 15s

tests:
  # No alert may fire at any time during these two hours.
  - name: healthy
    interval: 1m
    input_series:
      - {series: 'up{job="vegadb", instance="a"}', values: '1x9 0 1x109'}
      - {series: 'vegadb_ready{job="vegadb", instance="a"}', values: '0x2 1x117'}
      - {series: 'vegadb_log_no_space{job="vegadb", instance="a"}', values: '0x120'}
      # Counters remember problems that are long past.
      - {series: 'vegadb_log_refused_writes_total{job="vegadb", instance="a", reason="busy"}', values: '7x120'}
      - {series: 'vegadb_snapshots_total{job="vegadb", instance="a", result="failed"}', values: '1x120'}
      - {series: 'vegadb_snapshots_total{job="vegadb", instance="a", result="ok"}', values: '0+1x120'}
      - {series: 'vegadb_history_gaps_total{job="vegadb", instance="a"}', values: '1x120'}
      - {series: 'vegadb_archive_gaps_total{job="vegadb", instance="a"}', values: '1x120'}
      - {series: 'vegadb_memory_refused_writes_total{job="vegadb", instance="a"}', values: '7x120'}
      - {series: 'vegadb_connections_closed_total{job="vegadb", instance="a", reason="output_limit"}', values: '1x120'}
      - {series: 'vegadb_connections_closed_total{job="vegadb", instance="a", reason="peer"}', values: '0+9x120'}
      - {series: 'vegadb_auth_lockouts_total{job="vegadb", instance="a"}', values: '1x120'}
      - {series: 'vegadb_clock_jumps_total{job="vegadb", instance="a"}', values: '1x120'}
      # One fsync in 1,000 is slow.
      - {series: 'vegadb_log_fsync_duration_seconds_bucket{job="vegadb", instance="a", le="0.01"}', values: '0+999x120'}
      - {series: 'vegadb_log_fsync_duration_seconds_bucket{job="vegadb", instance="a", le="1"}', values: '0+1000x120'}
      - {series: 'vegadb_log_fsync_duration_seconds_bucket{job="vegadb", instance="a", le="+Inf"}', values: '0+1000x120'}
      - {series: 'vegadb_replicas_damaged{job="vegadb", instance="a"}', values: '0x9 1x4 0x105'}
      - {series: 'vegadb_safety_net_unusable{job="vegadb", instance="a", net="undo"}', values: '0x120'}
      - {series: 'vegadb_backup_last_success_timestamp_seconds{cluster="daily"}', values: '0x120'}
      - {series: 'vegadb_archive_lag_seconds{job="vegadb", instance="a"}', values: '1x120'}
      - {series: 'vegadb_users_file_refused{job="vegadb", instance="a"}', values: '0x120'}
      - {series: 'vegadb_tls_certificate_expiry_timestamp_seconds{job="vegadb", instance="a", port="data"}', values: '1728000x120'}
      # A node restarts in minute 10, and its partitions elect new leaders.
      - {series: 'vegadb_cluster_partitions_degraded{job="vegadb", instance="a"}', values: '0x9 4x2 0x107'}
      - {series: 'vegadb_raft_elections_total{job="vegadb", instance="a"}', values: '0x9 40x110'}
      - {series: 'vegadb_cluster_partitions_without_leader{job="vegadb", instance="a"}', values: '0x120'}
      - {series: 'vegadb_cluster_partitions_without_majority{job="vegadb", instance="a"}', values: '0x120'}
      - {series: 'vegadb_cluster_partitions_differing{job="vegadb", instance="a"}', values: '0x120'}
      - {series: 'vegadb_cluster_broken_links{job="vegadb", instance="a"}', values: '0x120'}
      - {series: 'vegadb_pubsub_failing{job="vegadb", instance="a"}', values: '0x120'}
      - {series: 'vegadb_router_pubsub_failing{job="vegadb", instance="r"}', values: '0x120'}
      - {series: 'vegadb_replicas_halted{job="vegadb", instance="a"}', values: '0x120'}
      - {series: 'vegadb_transaction_oldest_pending_seconds{job="vegadb", instance="a"}', values: '0.002x120'}
      - {series: 'vegadb_cluster_meta_contact_timestamp_seconds{job="vegadb", instance="a"}', values: '0+60x120'}
      - {series: 'vegadb_raft_worker_busy_seconds_total{job="vegadb", instance="a"}', values: '0+30x120'}
      # A database that is half full, and one without a limit.
      - {series: 'vegadb_memory_used_bytes{job="half", instance="a"}', values: '50x120'}
      - {series: 'vegadb_memory_limit_bytes{job="half", instance="a"}', values: '100x120'}
      - {series: 'vegadb_memory_evictable_bytes{job="half", instance="a"}', values: '0x120'}
      - {series: 'vegadb_evicted_keys_total{job="half", instance="a"}', values: '0x120'}
      - {series: 'vegadb_memory_used_bytes{job="unlimited", instance="a"}', values: '90x120'}
      - {series: 'vegadb_memory_limit_bytes{job="unlimited", instance="a"}', values: '0x120'}
      - {series: 'vegadb_memory_evictable_bytes{job="unlimited", instance="a"}', values: '0x120'}
      - {series: 'vegadb_evicted_keys_total{job="unlimited", instance="a"}', values: '0x120'}
      # A full cache that is idle.
      - {series: 'vegadb_memory_used_bytes{job="idle", instance="a"}', values: '100x120'}
      - {series: 'vegadb_memory_limit_bytes{job="idle", instance="a"}', values: '100x120'}
      - {series: 'vegadb_memory_evictable_bytes{job="idle", instance="a"}', values: '100x120'}
      - {series: 'vegadb_evicted_keys_total{job="idle", instance="a"}', values: '500x120'}
      # A full cache whose few expiring keys are large. Node b is a follower.
      - {series: 'vegadb_memory_used_bytes{job="cache", instance="a"}', values: '100x120'}
      - {series: 'vegadb_memory_limit_bytes{job="cache", instance="a"}', values: '100x120'}
      - {series: 'vegadb_memory_evictable_bytes{job="cache", instance="a"}', values: '5x120'}
      - {series: 'vegadb_evicted_keys_total{job="cache", instance="a"}', values: '0+50x120'}
      - {series: 'vegadb_memory_used_bytes{job="cache", instance="b"}', values: '100x120'}
      - {series: 'vegadb_memory_limit_bytes{job="cache", instance="b"}', values: '100x120'}
      - {series: 'vegadb_memory_evictable_bytes{job="cache", instance="b"}', values: '5x120'}
      - {series: 'vegadb_evicted_keys_total{job="cache", instance="b"}', values: '0x120'}
    promql_expr_test:
      - {eval_time: 2h, expr: 'count_over_time(ALERTS{alertstate="firing"}[2h])', exp_samples: []}

  - interval: 1m
    input_series: # nodes that are filling up with data that they cannot evict
      # Node a has a volatile policy, but has run out of expiring keys and is rejecting writes.
      - {series: 'vegadb_memory_used_bytes{job="vegadb", instance="a"}', values: '100x120'}
      - {series: 'vegadb_memory_limit_bytes{job="vegadb", instance="a"}', values: '100x120'}
      - {series: 'vegadb_memory_evictable_bytes{job="vegadb", instance="a"}', values: '0x120'}
      - {series: 'vegadb_evicted_keys_total{job="vegadb", instance="a"}', values: '0+1x120'}
      - {series: 'vegadb_memory_refused_writes_total{job="vegadb", instance="a"}', values: '0+5x120'}
      # Few of the keys of node b expire.
      - {series: 'vegadb_memory_used_bytes{job="other", instance="b"}', values: '90x120'}
      - {series: 'vegadb_memory_limit_bytes{job="other", instance="b"}', values: '100x120'}
      - {series: 'vegadb_memory_evictable_bytes{job="other", instance="b"}', values: '5x120'}
      - {series: 'vegadb_evicted_keys_total{job="other", instance="b"}', values: '0x120'}
    alert_rule_test:
      - eval_time: 20m
        alertname: VegaDBMemoryNearLimit
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: ticket}
            exp_annotations:
              summary: "a is using more than 80% of memory-limit for data that it cannot evict; writes will be rejected at the limit"
              runbook: docs/sizing.md#the-memory-limit-and-eviction
          - exp_labels: {job: other, instance: b, severity: ticket}
            exp_annotations:
              summary: "b is using more than 80% of memory-limit for data that it cannot evict; writes will be rejected at the limit"
              runbook: docs/sizing.md#the-memory-limit-and-eviction
      - eval_time: 20m
        alertname: VegaDBMemoryLimitReached
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: page}
            exp_annotations:
              summary: "a is rejecting writes because it has reached memory-limit"
              runbook: docs/sizing.md#the-memory-limit-and-eviction

  - interval: 1m
    input_series: # a node whose disk is failing
      - {series: 'vegadb_ready{job="vegadb", instance="a"}', values: '0x20'}
      - {series: 'vegadb_log_no_space{job="vegadb", instance="a"}', values: '1x20'}
      - {series: 'vegadb_log_refused_writes_total{job="vegadb", instance="a", reason="busy"}', values: '0+5x20'}
      - {series: 'vegadb_log_fsync_duration_seconds_bucket{job="vegadb", instance="a", le="0.01"}', values: '0+900x20'}
      - {series: 'vegadb_log_fsync_duration_seconds_bucket{job="vegadb", instance="a", le="1"}', values: '0+1000x20'}
      - {series: 'vegadb_log_fsync_duration_seconds_bucket{job="vegadb", instance="a", le="+Inf"}', values: '0+1000x20'}
      - {series: 'vegadb_snapshots_total{job="vegadb", instance="a", result="failed"}', values: '0+1x20'}
      - {series: 'vegadb_replicas_damaged{job="vegadb", instance="a"}', values: '2x20'}
    alert_rule_test:
      - eval_time: 20m
        alertname: VegaDBNotReady
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: page}
            exp_annotations:
              summary: "a is running but not ready to serve data; see /readyz for the reason"
              runbook: docs/troubleshooting.md#startup-and-log-messages
      - eval_time: 20m
        alertname: VegaDBNoSpace
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: page}
            exp_annotations:
              summary: "a is rejecting writes because there is no disk space for the log"
              runbook: docs/sizing.md#disk-log-and-snapshots
      - eval_time: 20m
        alertname: VegaDBDiskTooSlow
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, reason: busy, severity: page}
            exp_annotations:
              summary: "a is rejecting writes with BUSY because the disk cannot keep up"
              runbook: docs/monitoring.md
      - eval_time: 20m
        alertname: VegaDBSlowSync
        exp_alerts:
          - exp_labels: {instance: a, severity: ticket}
            exp_annotations:
              summary: "a: p99 fsync latency is above 100 ms, which delays writes"
              runbook: docs/monitoring.md
      - eval_time: 20m
        alertname: VegaDBSnapshotsFail
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, result: failed, severity: ticket}
            exp_annotations:
              summary: "a cannot write snapshots, so its log keeps growing"
              runbook: docs/sizing.md#disk-log-and-snapshots
      - eval_time: 20m
        alertname: VegaDBDamagedReplica
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: ticket}
            exp_annotations:
              summary: "a has 2 replicas with corrupt snapshots that have not been restored from other nodes"
              runbook: docs/repair.md

  - interval: 1m
    input_series: # an overloaded node, whose clock jumps in minute 18
      - {series: 'vegadb_connections_closed_total{job="vegadb", instance="a", reason="output_limit"}', values: '0+1x20'}
      - {series: 'vegadb_raft_worker_busy_seconds_total{job="vegadb", instance="a"}', values: '0+57x20'}
      - {series: 'vegadb_clock_jumps_total{job="vegadb", instance="a"}', values: '0x17 1x2'}
    alert_rule_test:
      - eval_time: 20m
        alertname: VegaDBClientReadsTooSlowly
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, reason: output_limit, severity: ticket}
            exp_annotations:
              summary: "a is disconnecting clients that do not read their replies fast enough"
              runbook: docs/troubleshooting.md#closed-connections
      - eval_time: 20m
        alertname: VegaDBRaftLoopBusy
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: ticket}
            exp_annotations:
              summary: "a: the goroutine that drives all Raft groups is the bottleneck"
              runbook: docs/monitoring.md
      - eval_time: 20m
        alertname: VegaDBClockJumped
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: ticket}
            exp_annotations:
              summary: "the system clock on a has jumped by more than 10 s; key expiration now follows the new time"
              runbook: docs/sizing.md

  - interval: 1m
    input_series: # a cluster whose network keeps failing
      - {series: 'vegadb_cluster_partitions_without_majority{job="vegadb", instance="a"}', values: '2x30'}
      - {series: 'vegadb_cluster_partitions_degraded{job="vegadb", instance="a"}', values: '3x30'}
      - {series: 'vegadb_cluster_meta_contact_timestamp_seconds{job="vegadb", instance="a"}', values: '0x30'}
      - {series: 'vegadb_raft_elections_total{job="vegadb", instance="a"}', values: '0+20x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: VegaDBPartitionsWithoutMajority
        exp_alerts:
          - exp_labels: {job: vegadb, severity: page}
            exp_annotations:
              summary: "2 partitions have lost their majority and are unavailable until enough nodes return"
              runbook: docs/recovery.md#replace-a-dead-node
      - eval_time: 20m
        alertname: VegaDBPartitionsDegraded
        exp_alerts:
          - exp_labels: {job: vegadb, severity: ticket}
            exp_annotations:
              summary: "3 partitions are missing a replica and can tolerate one fewer failure"
              runbook: docs/recovery.md#replace-a-dead-node
      - eval_time: 20m
        alertname: VegaDBCutOff
        exp_alerts:
          - exp_labels: {job: vegadb, instance: a, severity: page}
            exp_annotations:
              summary: "a has not heard from the meta group's leader for 20m 0s"
              runbook: docs/troubleshooting.md#closed-connections
      - eval_time: 30m
        alertname: VegaDBElections
        exp_alerts:
          - exp_labels: {job: vegadb, severity: ticket}
            exp_annotations:
              summary: "leader elections are unusually frequent; check for node pauses and network or disk stalls"
              runbook: docs/monitoring.md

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
              runbook: docs/troubleshooting.md#startup-and-log-messages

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
    input_series: # one machine backs up every day; the other one stopped 29 hours ago
      - {series: 'vegadb_backup_last_success_timestamp_seconds{cluster="daily", instance="a"}', values: '-82800 3600x2'}
      - {series: 'vegadb_backup_last_success_timestamp_seconds{cluster="stopped", instance="b"}', values: '-104400x3'}
    alert_rule_test:
      - {eval_time: 0h, alertname: VegaDBBackupOld, exp_alerts: []}
      - eval_time: 2h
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
