# Alerts for VegaDB. Each one means that a person should look; the page in `runbook` says what to do.
# severity "page": clients notice, or data is at risk. severity "ticket": they will, if nobody acts.
groups:
  - name: vegadb
    rules:
      - alert: VegaDBDown
        expr: up{job="vegadb"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: docs/errors.md
      - alert: VegaDBNotReady
        expr: vegadb_ready == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} runs but serves no data; /readyz says why"
          runbook: docs/errors.md

      # Disk
      - alert: VegaDBNoSpace
        expr: vegadb_log_no_space == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} refuses writes: the disk has no room for the log"
          runbook: docs/sizing.md#disk-log-and-snapshots
      - alert: VegaDBDiskTooSlow
        expr: increase(vegadb_log_refused_writes_total{reason="busy"}[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} refuses writes with BUSY: the disk cannot keep up"
          runbook: docs/monitoring.md
      - alert: VegaDBSlowSync
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(vegadb_log_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: 1 % of the fsyncs take more than 100 ms, and writes wait for them"
          runbook: docs/monitoring.md
      - alert: VegaDBSnapshotsFail
        expr: increase(vegadb_snapshots_total{result="failed"}[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot write snapshots: its log grows"
          runbook: docs/sizing.md#disk-log-and-snapshots
      - alert: VegaDBHistoryGap
        expr: increase(vegadb_history_gaps_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has lost records of the change log: undo and change feeds need another replica for them"
          runbook: docs/undo.md
      - alert: VegaDBDamagedReplica
        expr: vegadb_replicas_damaged > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} replicas with damaged snapshots that the other nodes have not replaced"
          runbook: docs/repair.md

      - alert: VegaDBSafetyNetUnusable
        expr: vegadb_safety_net_unusable > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.net }} does not work on {{ $labels.instance }}: vega-client cluster status says why, and what to do"
          runbook: docs/deploy.md#check-the-status
      - alert: VegaDBBackupOld
        # vega-backup.service writes the time to a file, which node_exporter reads. It writes nothing when it fails.
        expr: time() - max by (cluster) (vegadb_backup_last_success_timestamp_seconds) > 30 * 3600
        labels: {severity: ticket}
        annotations:
          summary: "the latest backup of cluster {{ $labels.cluster }} is {{ humanizeDuration $value }} old"
          runbook: docs/backups.md#nightly-backups
      - alert: VegaDBArchiveLags
        # After a longer outage than the setting history, the archive has a gap.
        expr: vegadb_archive_lag_seconds > 60
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "the archive lacks the last {{ humanizeDuration $value }} of the writes at {{ $labels.instance }}"
          runbook: docs/backups.md#a-continuous-archive
      - alert: VegaDBArchiveGap
        # The nodes mend the newest restore point by themselves, but earlier moments are lost.
        expr: increase(vegadb_archive_gaps_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has found a gap in the archive: run vega-client backup verify"
          runbook: docs/backups.md#a-continuous-archive

      # Memory and connections
      - alert: VegaDBMemoryNearLimit
        # A limit of 0 means none. The comparison in brackets drops those nodes.
        expr: vegadb_memory_used_bytes > 0.8 * (vegadb_memory_limit_bytes > 0)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has used more than 80 % of memory-limit; past it writes are refused"
          runbook: docs/sizing.md
      - alert: VegaDBMemoryLimitReached
        expr: increase(vegadb_memory_refused_writes_total[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} refuses writes: memory-limit is reached"
          runbook: docs/sizing.md
      - alert: VegaDBClientReadsTooSlowly
        expr: increase(vegadb_connections_closed_total{reason="output_limit"}[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} closes connections of clients that ask for more than they read"
          runbook: docs/errors.md

      # Users
      - alert: VegaDBLoginsLockedOut
        expr: increase(vegadb_auth_lockouts_total[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses all logins from an address after too many wrong passwords: its log names the address"
          runbook: docs/security.md
      - alert: VegaDBUsersFileRefused
        expr: vegadb_users_file_refused == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not applied its edited users file: vega-client cluster status says why"
          runbook: docs/security.md

      # Certificates and clocks
      - alert: VegaDBCertificateExpires
        expr: vegadb_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: the certificate of the {{ $labels.port }} port expires in {{ humanizeDuration $value }}"
          runbook: docs/security.md
      - alert: VegaDBClockJumped
        expr: increase(vegadb_clock_jumps_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "the system clock of {{ $labels.instance }} has jumped by more than 10 s; keys expire by the new time"
          runbook: docs/sizing.md

      # Cluster. Every node reports what it knows of the whole cluster: the maximum is the truth that hurts.
      - alert: VegaDBPartitionsWithoutLeader
        expr: max by (job) (vegadb_cluster_partitions_without_leader) > 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} partitions have no leader: their keys are not served"
          runbook: docs/deploy.md
      - alert: VegaDBPartitionsWithoutMajority
        expr: max by (job) (vegadb_cluster_partitions_without_majority) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} partitions have lost their majority: they stay unavailable until nodes come back"
          runbook: docs/recovery.md#replace-a-dead-node
      - alert: VegaDBReplicasDiffer
        expr: max by (job) (vegadb_cluster_partitions_differing) > 0
        labels: {severity: page}
        annotations:
          summary: "the replicas of {{ $value }} partitions hold different data: vega-client cluster status names them"
          runbook: docs/repair.md#replicas-that-differ
      - alert: VegaDBLinkBroken
        expr: vegadb_cluster_broken_links > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a node that others reach: vega-client cluster status names the link"
          runbook: docs/cluster.md#a-broken-link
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
          summary: "a transaction across partitions has locked keys for {{ $value }} s: requests for them fail"
          runbook: docs/monitoring.md
      - alert: VegaDBPartitionsDegraded
        expr: max by (job) (vegadb_cluster_partitions_degraded) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} partitions miss a replica: one failure less to spare"
          runbook: docs/recovery.md#replace-a-dead-node
      - alert: VegaDBCutOff
        expr: time() - vegadb_cluster_meta_contact_timestamp_seconds > 15
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has not heard the leader of the meta group for {{ humanizeDuration $value }}"
          runbook: docs/errors.md
      - alert: VegaDBElections
        expr: sum by (job) (increase(vegadb_raft_elections_total[15m])) > 100
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "leaders are elected again and again: nodes pause, or the network or a disk stalls"
          runbook: docs/monitoring.md
      - alert: VegaDBRaftLoopBusy
        expr: rate(vegadb_raft_worker_busy_seconds_total[5m]) > 0.8
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: the goroutine that drives all Raft groups is the bottleneck"
          runbook: docs/monitoring.md
