# Alerting rules for VegaDB. Every alert requires human attention, and its `runbook` annotation
# points to the page that explains what to do.
#
# Severity "page" means that clients are affected or data is at risk. Severity "ticket" means that
# this will eventually happen unless someone intervenes.
groups:
  - name: vegadb
    rules:
      - alert: VegaDBDown
        expr: up{job="vegadb"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          runbook: docs/troubleshooting.md#startup-and-log-messages
      - alert: VegaDBNotReady
        expr: vegadb_ready == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready to serve data; see /readyz for the reason"
          runbook: docs/troubleshooting.md#startup-and-log-messages

      # Disk
      - alert: VegaDBNoSpace
        expr: vegadb_log_no_space == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is rejecting writes because there is no disk space for the log"
          runbook: docs/sizing.md#disk-log-and-snapshots
      - alert: VegaDBDiskTooSlow
        expr: increase(vegadb_log_refused_writes_total{reason="busy"}[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is rejecting writes with BUSY because the disk cannot keep up"
          runbook: docs/monitoring.md
      - alert: VegaDBSlowSync
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(vegadb_log_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: p99 fsync latency is above 100 ms, which delays writes"
          runbook: docs/monitoring.md
      - alert: VegaDBSnapshotsFail
        expr: increase(vegadb_snapshots_total{result="failed"}[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot write snapshots, so its log keeps growing"
          runbook: docs/sizing.md#disk-log-and-snapshots
      - alert: VegaDBHistoryGap
        expr: increase(vegadb_history_gaps_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has lost change log records; undo and change feeds must read them from another replica"
          runbook: docs/undo.md
      - alert: VegaDBDamagedReplica
        expr: vegadb_replicas_damaged > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} replicas with corrupt snapshots that have not been restored from other nodes"
          runbook: docs/repair.md

      - alert: VegaDBSafetyNetUnusable
        expr: vegadb_safety_net_unusable > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.net }} is not working on {{ $labels.instance }}; run vega-client cluster status for the cause and the fix"
          runbook: docs/deploy.md#check-the-status
      - alert: VegaDBBackupOld
        # After each successful backup, vega-backup.service writes this timestamp to a file that
        # node_exporter reads. A failed backup does not update it.
        expr: time() - max by (cluster) (vegadb_backup_last_success_timestamp_seconds) > 30 * 3600
        labels: {severity: ticket}
        annotations:
          summary: "the latest backup of cluster {{ $labels.cluster }} is {{ humanizeDuration $value }} old"
          runbook: docs/backups.md#nightly-backups
      - alert: VegaDBArchiveLags
        # If uploads stop for longer than the history setting, the archive will have a gap.
        expr: vegadb_archive_lag_seconds > 60
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "the archive is missing the last {{ humanizeDuration $value }} of writes from {{ $labels.instance }}"
          runbook: docs/backups.md#a-continuous-archive
      - alert: VegaDBArchiveGap
        # The nodes automatically repair the latest restore point, but earlier points in time are
        # lost.
        expr: increase(vegadb_archive_gaps_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has found a gap in the archive; run vega-client backup verify"
          runbook: docs/backups.md#a-continuous-archive

      # Memory and connections
      - alert: VegaDBMemoryNearLimit
        # A limit of 0 means unlimited, so the first line skips those nodes. A cache is meant to be
        # full, so the second line counts only the data that cannot be evicted. That figure is an
        # estimate, so the third line also skips the nodes of a cluster that is evicting, except for
        # those that have nothing left to evict. Evictions are counted on leaders only.
        expr: |
          vegadb_memory_used_bytes > 0.8 * (vegadb_memory_limit_bytes > 0)
          unless vegadb_memory_used_bytes - vegadb_memory_evictable_bytes <= 0.8 * vegadb_memory_limit_bytes
          unless (vegadb_memory_evictable_bytes > 0 and on (job) increase(vegadb_evicted_keys_total[1h]) > 0)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is using more than 80% of memory-limit for data that it cannot evict; writes will be rejected at the limit"
          runbook: docs/sizing.md#the-memory-limit-and-eviction
      - alert: VegaDBMemoryLimitReached
        expr: increase(vegadb_memory_refused_writes_total[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is rejecting writes because it has reached memory-limit"
          runbook: docs/sizing.md#the-memory-limit-and-eviction
      - alert: VegaDBClientReadsTooSlowly
        expr: increase(vegadb_connections_closed_total{reason="output_limit"}[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is disconnecting clients that do not read their replies fast enough"
          runbook: docs/troubleshooting.md#closed-connections

      # Users
      - alert: VegaDBLoginsLockedOut
        expr: increase(vegadb_auth_lockouts_total[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has locked out an address after too many failed logins; see its log for the address"
          runbook: docs/security.md
      - alert: VegaDBUsersFileRefused
        expr: vegadb_users_file_refused == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not applied the changes to its users file; run vega-client cluster status for the reason"
          runbook: docs/security.md

      # Certificates and clocks
      - alert: VegaDBCertificateExpires
        expr: vegadb_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: the certificate for the {{ $labels.port }} port expires in {{ humanizeDuration $value }}"
          runbook: docs/security.md
      - alert: VegaDBClockJumped
        expr: increase(vegadb_clock_jumps_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "the system clock on {{ $labels.instance }} has jumped by more than 10 s; key expiration now follows the new time"
          runbook: docs/sizing.md

      # Cluster. Every node reports its own view of the whole cluster, so these alerts use the worst
      # value that any node reports.
      - alert: VegaDBPartitionsWithoutLeader
        expr: max by (job) (vegadb_cluster_partitions_without_leader) > 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} partitions have no leader, so their keys are unavailable"
          runbook: docs/deploy.md
      - alert: VegaDBPartitionsWithoutMajority
        expr: max by (job) (vegadb_cluster_partitions_without_majority) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} partitions have lost their majority and are unavailable until enough nodes return"
          runbook: docs/recovery.md#replace-a-dead-node
      - alert: VegaDBReplicasDiffer
        expr: max by (job) (vegadb_cluster_partitions_differing) > 0
        labels: {severity: page}
        annotations:
          summary: "the replicas of {{ $value }} partitions have diverged; run vega-client cluster status to list them"
          runbook: docs/repair.md#replicas-that-differ
      - alert: VegaDBLinkBroken
        expr: vegadb_cluster_broken_links > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a node that other nodes can reach; run vega-client cluster status to identify the link"
          runbook: docs/cluster.md#a-broken-link
      - alert: VegaDBPubSubFails
        expr: vegadb_pubsub_failing == 1 or vegadb_router_pubsub_failing == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot exchange pub/sub messages with a majority of the nodes"
          runbook: docs/troubleshooting.md#pubsub-does-not-work
      - alert: VegaDBReplicaHalted
        expr: vegadb_replicas_halted > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} may have the only copy of acknowledged writes: do not delete its data directory"
          runbook: docs/recovery.md#a-replica-has-halted
      - alert: VegaDBTransactionPending
        expr: max by (job) (vegadb_transaction_oldest_pending_seconds) > 15
        labels: {severity: page}
        annotations:
          summary: "a cross-partition transaction has held locks for {{ $value }} s, so requests for its keys are failing"
          runbook: docs/monitoring.md
      - alert: VegaDBPartitionsDegraded
        expr: max by (job) (vegadb_cluster_partitions_degraded) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} partitions are missing a replica and can tolerate one fewer failure"
          runbook: docs/recovery.md#replace-a-dead-node
      - alert: VegaDBCutOff
        expr: time() - vegadb_cluster_meta_contact_timestamp_seconds > 15
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has not heard from the meta group's leader for {{ humanizeDuration $value }}"
          runbook: docs/troubleshooting.md#closed-connections
      - alert: VegaDBElections
        expr: sum by (job) (increase(vegadb_raft_elections_total[15m])) > 100
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "leader elections are unusually frequent; check for node pauses and network or disk stalls"
          runbook: docs/monitoring.md
      - alert: VegaDBRaftLoopBusy
        expr: rate(vegadb_raft_worker_busy_seconds_total[5m]) > 0.8
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: the goroutine that drives all Raft groups is the bottleneck"
          runbook: docs/monitoring.md
