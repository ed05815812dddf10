# Alerting rules for VegaDB, generated from the table of health checks in internal/base/health by
# go test ./packaging/monitoring -update.
#
# Severity "page" means that clients are affected or data is at risk. Severity "ticket" means that
# this will eventually happen unless someone intervenes. vega-client cluster status has the details
# of each alert whose expression uses vegadb_health.
groups:
  - name: vegadb
    rules:
      - alert: VegaDBClusterForming
        expr: max by (job, server) (vegadb_health{check="cluster-forming"}) > 0
        for: 240s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A new cluster does not have enough nodes yet."
          description: "Writes are rejected. Start the remaining nodes, and read their logs if they do not join."
          runbook: docs/runbook.md#cluster-forming
      - alert: VegaDBNoMajority
        expr: max by (job, server) (vegadb_health{check="no-majority"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: Most replicas of a partition are missing."
          description: "The partition's keys are unavailable. Bring back the nodes that the other findings name."
          runbook: docs/runbook.md#no-majority
      - alert: VegaDBNoLeader
        expr: max by (job, server) (vegadb_health{check="no-leader"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A partition has a majority of its replicas, but no leader."
          description: "The partition's keys are unavailable. An election takes seconds. If this lasts, check the network and the disks."
          runbook: docs/runbook.md#no-leader
      - alert: VegaDBTooFewVoters
        expr: max by (job, server) (vegadb_health{check="too-few-voters"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A partition has fewer voting replicas than min-replicas."
          description: "The partition rejects writes. Add nodes, or lower min-replicas."
          runbook: docs/runbook.md#too-few-voters
      - alert: VegaDBPowerFailure
        expr: max by (job, server) (vegadb_health{check="power-failure"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: After a power failure, a missing node may have the only copy of the latest writes."
          description: "The affected partitions' keys are unavailable. Bring back that node, or abandon those writes by removing it."
          runbook: docs/runbook.md#power-failure
      - alert: VegaDBReplicaHalted
        expr: max by (job, server) (vegadb_health{check="replica-halted"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A replica has halted because its log contradicts its leader's."
          description: "Acknowledged writes may be missing on the other nodes. Keep the node's data directory, and salvage the writes before you replace it."
          runbook: docs/runbook.md#replica-halted
      - alert: VegaDBNodeRolledBack
        expr: max by (job, server) (vegadb_health{check="node-rolled-back"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node runs on an old copy of its data directory."
          description: "The node serves no requests, and its replicas do not count. Follow the runbook before you stop a node or delete data."
          runbook: docs/runbook.md#node-rolled-back
      - alert: VegaDBReplicasDiffer
        expr: max by (job, server) (vegadb_health{check="replicas-differ"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A comparison found that the replicas of a partition hold different data."
          description: "Reads may return different results after a failover. Replace the replica that differs."
          runbook: docs/runbook.md#replicas-differ
      - alert: VegaDBTransactionStuck
        expr: max by (job, server) (vegadb_health{check="transaction-stuck"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A transaction that spans partitions has held its locks for 5 seconds."
          description: "Requests for its keys fail. Make the partitions that it waits for available again."
          runbook: docs/runbook.md#transaction-stuck
      - alert: VegaDBNodeDown
        expr: max by (job, server) (vegadb_health{check="node-down"}) > 0
        for: 300s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: The other nodes do not hear from a node."
          description: "Its clients must reconnect, and its partitions tolerate one failure fewer. Check its process and its network. Remove the node if it is lost for good."
          runbook: docs/runbook.md#node-down
      - alert: VegaDBNodeUnqueryable
        expr: max by (job, server) (vegadb_health{check="node-unqueryable"}) > 0
        for: 60s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node is running, but another node's request for its status fails."
          description: "Its state is unknown, and requests that need a new connection to it may fail. Fix the cause of the error. Do not restart nodes, because they may be unable to reconnect."
          runbook: docs/runbook.md#node-unqueryable
      - alert: VegaDBNodeReturning
        expr: max by (job, server) (vegadb_health{check="node-returning"}) > 0
        for: 900s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node is running again, but is loading its data or waiting for the cluster to take it back."
          description: "Its partitions tolerate one failure fewer. Wait before you restart another node. If this lasts, read the node's log."
          runbook: docs/runbook.md#node-returning
      - alert: VegaDBLinkBroken
        expr: max by (job, server) (vegadb_health{check="link-broken"}) > 0
        for: 60s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: Two running nodes cannot reach each other."
          description: "Requests may fail on these two nodes. Repair the route or the firewall rule between their peer addresses."
          runbook: docs/runbook.md#link-broken
      - alert: VegaDBReplicasMissing
        expr: max by (job, server) (vegadb_health{check="replicas-missing"}) > 0
        for: 600s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A partition or the meta group has fewer live replicas than it should."
          description: "Nothing fails yet, but another failure may cause an outage. Bring back the missing nodes, or add nodes."
          runbook: docs/runbook.md#replicas-missing
      - alert: VegaDBNoRoomForRepair
        expr: max by (job, server) (vegadb_health{check="no-room-for-repair"}) > 0
        for: 60s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A partition lacks a replica, and no node has the memory or disk space for it."
          description: "Reads and writes work, but another failure may cause an outage. Add a node, raise memory-limit, free disk space, or delete keys. The repair then starts automatically."
          runbook: docs/runbook.md#no-room-for-repair
      - alert: VegaDBNoRoomForDrain
        expr: max by (job, server) (vegadb_health{check="no-room-for-drain"}) > 0
        for: 300s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: No other node has the memory or disk space for a replica of a node that is being drained or removed."
          description: "The node keeps that replica, so stopping it would reduce the redundancy. Add a node, raise memory-limit, free disk space, or delete keys. To give up, run cluster undrain."
          runbook: docs/runbook.md#no-room-for-drain
      - alert: VegaDBNoSpareRoom
        expr: max by (job, server) (vegadb_health{check="no-spare-room"}) > 0
        for: 900s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: Enough nodes would remain to repair the loss of one, but they lack the memory or disk space."
          description: "After such a loss, partitions would run with fewer replicas. Add a node, raise memory-limit, free disk space, or delete keys."
          runbook: docs/runbook.md#no-spare-room
      - alert: VegaDBReplicaBehind
        expr: max by (job, server) (vegadb_health{check="replica-behind"}) > 0
        for: 1800s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A replica is catching up with its leader."
          description: "Nothing fails yet, but another failure may pause writes. Wait before you restart another node. If this lasts, check the node's disk and network."
          runbook: docs/runbook.md#replica-behind
      - alert: VegaDBReplicasCorrupt
        expr: max by (job, server) (vegadb_health{check="replicas-corrupt"}) > 0
        for: 900s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node has found that some of its replicas are corrupt."
          description: "Those partitions tolerate one failure fewer until the replicas are replaced. Let the other nodes replace them, and check the node's disk."
          runbook: docs/runbook.md#replicas-corrupt
      - alert: VegaDBReplicationOutOfMemory
        expr: max by (job, server) (vegadb_health{check="replication-out-of-memory"}) > 0
        for: 60s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node has stopped replicating because the data does not fit in its memory."
          description: "Its partitions tolerate one failure fewer. Raise its memory-limit, or delete keys."
          runbook: docs/runbook.md#replication-out-of-memory
      - alert: VegaDBDiskFailed
        expr: max by (job, server) (vegadb_health{check="disk-failed"}) > 0
        for: 60s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node cannot replicate because its disk is full or does not respond."
          description: "Its partitions tolerate one failure fewer. Free up space on the disk, or repair it."
          runbook: docs/runbook.md#disk-failed
      - alert: VegaDBMetaNoLeader
        expr: max by (job, server) (vegadb_health{check="meta-no-leader"}) > 0
        for: 60s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: The meta group has no leader."
          description: "Members, settings and users cannot change. Bring back a majority of its voters."
          runbook: docs/runbook.md#meta-no-leader
      - alert: VegaDBUsersRejected
        expr: max by (job, server) (vegadb_health{check="users-rejected"}) > 0
        for: 300s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node cannot apply its users file or requirepass, or has not learned the current users yet."
          description: "What was not applied stays as it was. A node rejects logins until it has learned the users. Correct the file and reload it. If the node waits for a majority, resolve the other findings."
          runbook: docs/runbook.md#users-rejected
      - alert: VegaDBUndoUnusable
        expr: max by (job, server) (vegadb_health{check="undo-unusable"}) > 0
        for: 60s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A gap in the change log has no snapshot after it on any node that responds."
          description: "Recent mistakes cannot be undone. Bring back any node that is down. If none is, give the nodes larger or faster disks."
          runbook: docs/runbook.md#undo-unusable
      - alert: VegaDBArchiveUnusable
        expr: max by (job, server) (vegadb_health{check="archive-unusable"}) > 0
        for: 60s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: The nodes cannot add to the archive."
          description: "New writes cannot be restored from the archive. Restore access to the archive, or set a new location."
          runbook: docs/runbook.md#archive-unusable
      - alert: VegaDBStandbyUnusable
        expr: max by (job, server) (vegadb_health{check="standby-unusable"}) > 0
        for: 60s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A standby is not receiving the writes of its source."
          description: "A failover to the standby would lose writes. Start vega-client follow again, or fix the error that it reports."
          runbook: docs/runbook.md#standby-unusable
      - alert: VegaDBNodeSlow
        expr: max by (job, server) (vegadb_health{check="node-slow"}) > 0
        for: 60s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node's disk, network or CPU is much slower than its peers', or the node stalls."
          description: "Its own clients may be slow. It leads only where no other node can. Repair or replace the slow resource."
          runbook: docs/runbook.md#node-slow
      - alert: VegaDBNodeCrashes
        expr: max by (job, server) (vegadb_health{check="node-crashes"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node has crashed several times in a row."
          description: "Its clients are disconnected each time. It leads only where no other node can. Look for the cause in its log and the kernel's, and check its memory."
          runbook: docs/runbook.md#node-crashes
      - alert: VegaDBClockOffset
        expr: max by (job, server) (vegadb_health{check="clock-offset"}) > 0
        for: 60s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node's clock is more than a second from the majority's."
          description: "The node uses the majority's time, and leads only where no other node can. Repair the time synchronization on its machine."
          runbook: docs/runbook.md#clock-offset
      - alert: VegaDBMemoryFull
        expr: max by (job, server) (vegadb_health{check="memory-full"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node has reached its memory limit, and cannot evict keys."
          description: "Writes that need memory fail with OOM. Raise memory-limit, set an eviction policy, or delete keys."
          runbook: docs/runbook.md#memory-full
      - alert: VegaDBPeerMemoryFull
        expr: max by (job, server) (vegadb_health{check="peer-memory-full"}) > 0
        for: 60s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: Another node that stores a node's partitions has reached its memory limit."
          description: "Writes that need memory fail with OOM. Raise the other node's memory-limit, or delete keys."
          runbook: docs/runbook.md#peer-memory-full
      - alert: VegaDBDiskFull
        expr: max by (job, server) (vegadb_health{check="disk-full"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node's disk has no space for the write-ahead log."
          description: "The node rejects writes. Free up space or inodes on the disk that holds data-dir, or enlarge it."
          runbook: docs/runbook.md#disk-full
      - alert: VegaDBDiskStalled
        expr: max by (job, server) (vegadb_health{check="disk-stalled"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A write to a node's disk has not completed for more than a second."
          description: "Writes on that node wait or fail. Check the device, and what else is using it."
          runbook: docs/runbook.md#disk-stalled
      - alert: VegaDBFilesMissing
        expr: max by (job, server) (vegadb_health{check="files-missing"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: Files of a running node's data directory were deleted or moved, and are not replaced yet."
          description: "The node holds its data only in memory, and would lose it in a restart. Do not restart the node before you have followed the runbook."
          runbook: docs/runbook.md#files-missing
      - alert: VegaDBWriteBacklog
        expr: max by (job, server) (vegadb_health{check="write-backlog"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A partition keeps rejecting writes, usually because it cannot store or replicate them fast enough."
          description: "Writes fail without taking effect, and can be retried. Write more slowly, or fix the cause that the finding gives."
          runbook: docs/runbook.md#write-backlog
      - alert: VegaDBBuffersFull
        expr: max by (job, server) (vegadb_health{check="buffers-full"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node's clients have used up buffer-limit."
          description: "Large requests fail with BUSY, and can be retried. Disconnect the clients that hold the buffers, or raise buffer-limit."
          runbook: docs/runbook.md#buffers-full
      - alert: VegaDBWritesPaused
        expr: max by (job, server) (vegadb_health{check="writes-paused"}) > 0
        for: 60s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: CLIENT PAUSE is in effect on a node."
          description: "Writes wait until the pause ends. Wait, or send CLIENT UNPAUSE."
          runbook: docs/runbook.md#writes-paused
      - alert: VegaDBAddressClaimed
        expr: max by (job, server) (vegadb_health{check="address-claimed"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: Another cluster takes a node for one of its own members."
          description: "The node rejects writes. Let the node join that cluster, or remove its address from that cluster."
          runbook: docs/runbook.md#address-claimed
      - alert: VegaDBNoQuorum
        expr: max by (job, server) (vegadb_health{check="no-quorum"}) > 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node cannot reach the leader of a partition, or the partition has too few voters."
          description: "Requests for that partition fail on this node. Run vega-client cluster status to see which nodes or links are missing."
          runbook: docs/runbook.md#no-quorum
      - alert: VegaDBPubsubFailing
        expr: max by (job, server) (vegadb_health{check="pubsub-failing"}) > 0
        for: 60s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A server cannot exchange pub/sub messages with a majority of the nodes."
          description: "PUBLISH and SUBSCRIBE fail on that server. Check that a majority of the nodes is running, and that this server can reach them."
          runbook: docs/runbook.md#pubsub-failing
      - alert: VegaDBMemoryLimitLowered
        expr: max by (job, server) (vegadb_health{check="memory-limit-lowered"}) > 0
        for: 300s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node has lowered its memory limit because its container is short of memory."
          description: "Keys are evicted, or writes are rejected, earlier than configured. Give the container more memory, or lower memory-limit."
          runbook: docs/runbook.md#memory-limit-lowered
      - alert: VegaDBServerIsolated
        expr: max by (job, server) (vegadb_health{check="server-isolated"}) > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node or router cannot reach the leaders, or is no longer part of its cluster."
          description: "Requests fail on that server, which reports that it is not ready. Check its network in both directions, and read the reason in the finding."
          runbook: docs/runbook.md#server-isolated
      - alert: VegaDBFollowerUnreachable
        expr: max by (job, server) (vegadb_health{check="follower-unreachable"}) > 0
        for: 300s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A router cannot reach a running node that currently leads no partition."
          description: "Requests through that router will fail if the node becomes a leader. Correct the node's advertise-addr, or the network between the two."
          runbook: docs/runbook.md#follower-unreachable
      - alert: VegaDBSnapshotsFailing
        expr: max by (job, server) (vegadb_health{check="snapshots-failing"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node's latest snapshot, or its latest save of dump.rdb, has failed."
          description: "Nothing fails yet, but the log keeps growing, or backup jobs copy an old dump.rdb. Fix the error, and take a snapshot."
          runbook: docs/runbook.md#snapshots-failing
      - alert: VegaDBArchiveGap
        expr: max by (job, server) (vegadb_health{check="archive-gap"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node has found a gap in the archive within the last five minutes."
          description: "The times within the gap cannot be restored from the archive. Run vega-client backup verify on the archive, and find out who deleted from it."
          runbook: docs/runbook.md#archive-gap
      - alert: VegaDBClientsTooSlow
        expr: max by (job, server) (vegadb_health{check="clients-too-slow"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A server has disconnected a client that did not read its replies, within the last five minutes."
          description: "That client has lost replies or messages. Find the client in the server's log, and make it read faster."
          runbook: docs/runbook.md#clients-too-slow
      - alert: VegaDBLoginsLockedOut
        expr: max by (job, server) (vegadb_health{check="logins-locked-out"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A server has locked out an address after too many failed logins, within the last five minutes."
          description: "Logins from that address may be rejected, even with the right password. Find the address in the server's log, and correct its password or block it."
          runbook: docs/runbook.md#logins-locked-out
      - alert: VegaDBChangeLogGap
        expr: max by (job, server) (vegadb_health{check="change-log-gap"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node could not store or read change log records within the last five minutes."
          description: "Undo and change feeds need another replica for that period. If this recurs, check the node's disk."
          runbook: docs/runbook.md#change-log-gap
      - alert: VegaDBClockJumped
        expr: max by (job, server) (vegadb_health{check="clock-jumped"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node's clock has jumped by more than 10 seconds, or its machine has resumed, within the last five minutes."
          description: "Keys expire according to the new time, unless most nodes disagree with it. Check that the new time is right."
          runbook: docs/runbook.md#clock-jumped
      - alert: VegaDBMemoryLow
        expr: max by (job, server) (vegadb_health{check="memory-low"}) > 0
        for: 300s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: Data that cannot be evicted uses 90% of a node's memory limit."
          description: "Writes will fail with OOM once the limit is reached. Raise memory-limit, set an eviction policy, or delete keys."
          runbook: docs/runbook.md#memory-low
      - alert: VegaDBDiskSpaceLow
        expr: max by (job, server) (vegadb_health{check="disk-space-low"}) > 0
        for: 300s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: The volume that holds a node's data directory has little free space, or few free inodes."
          description: "Undo may reach back less far, and writes will fail once the volume is full. Free up space or inodes on the volume, or enlarge it."
          runbook: docs/runbook.md#disk-space-low
      - alert: VegaDBDisksSlow
        expr: max by (job, server) (vegadb_health{check="disks-slow"}) > 0
        for: 300s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node's disk takes 100 ms or more per sync, and no peer has a much faster one."
          description: "Every write takes at least that long. Find out what else is using the disks, or move the data to faster ones."
          runbook: docs/runbook.md#disks-slow
      - alert: VegaDBConnectionsRejected
        expr: max by (job, server) (vegadb_health{check="connections-rejected"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A server has rejected connections in the last 10 seconds because it had too many."
          description: "New clients cannot connect to that server whenever it is at the limit. Find the application that holds the connections, or raise the limit."
          runbook: docs/runbook.md#connections-rejected
      - alert: VegaDBConnectionsLow
        expr: max by (job, server) (vegadb_health{check="connections-low"}) > 0
        for: 300s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A server uses 90% of the connections that it allows."
          description: "New clients will be rejected once the limit is reached. Find the application that holds the connections, or raise the limit."
          runbook: docs/runbook.md#connections-low
      - alert: VegaDBCertificateExpired
        expr: max by (job, server) (vegadb_health{check="certificate-expired"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A certificate or a CA that a server uses has expired."
          description: "Existing connections keep working, but new ones fail. Replace the file, which the server reloads within 10 seconds. Do not restart it first."
          runbook: docs/runbook.md#certificate-expired
      - alert: VegaDBCertificateExpiring
        expr: max by (job, server) (vegadb_health{check="certificate-expiring"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A certificate or a CA that a server uses expires within 14 days."
          description: "New connections will fail once it has expired. Replace the file, which the server reloads within 10 seconds."
          runbook: docs/runbook.md#certificate-expiring
      - alert: VegaDBElectionsFrequent
        expr: max by (job, server) (vegadb_health{check="elections-frequent"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node has kept losing contact with leaders and starting elections for ten minutes."
          description: "Requests pause during each election. Look for pauses of a node, and for stalls of a disk or the network."
          runbook: docs/runbook.md#elections-frequent
      - alert: VegaDBRaftWorkerBusy
        expr: max by (job, server) (vegadb_health{check="raft-worker-busy"}) > 0
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: The goroutine that drives a node's Raft groups has been over 80% busy for ten minutes."
          description: "Writes become slower as the load grows. Add nodes."
          runbook: docs/runbook.md#raft-worker-busy
      - alert: VegaDBNotReady
        expr: max by (job, server) (vegadb_health{check="not-ready"}) > 0
        for: 0s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.server $labels.job }}: A node has not been ready for five minutes."
          description: "Load balancers send it no clients. Read the reason at /readyz."
          runbook: docs/runbook.md#not-ready
      - alert: VegaDBScrapeFailing
        expr: up{job=~"vegadb.*"} == 0 or absent(up{job=~"vegadb.*"})
        for: 60s
        labels: {severity: page}
        annotations:
          summary: "{{ or $labels.cronjob $labels.instance $labels.cluster $labels.job \"VegaDB\" }}: Prometheus cannot read a server's metrics, or knows of no server."
          description: "The server may be down, and its other checks raise no alerts. Check the server's process, its admin address and Prometheus's credentials."
          runbook: docs/runbook.md#scrape-failing
      - alert: VegaDBBackupOld
        expr: time() - (max by (cluster) (vegadb_backup_last_success_timestamp_seconds) or (kube_cronjob_status_last_successful_time and on (namespace, cronjob) label_replace(up{job=~"vegadb.*"}, "cronjob", "$1-backup", "pod", "(.+)-[0-9]+"))) > 30 * 3600 or absent_over_time(vegadb_backup_last_success_timestamp_seconds[30h]) and on () count_over_time(up{job=~"vegadb.*"}[1d] offset 30h) unless on () (kube_cronjob_status_last_successful_time and on (namespace, cronjob) label_replace(up{job=~"vegadb.*"}, "cronjob", "$1-backup", "pod", "(.+)-[0-9]+"))
        for: 0s
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.cronjob $labels.instance $labels.cluster $labels.job \"VegaDB\" }}: The nightly backup has not succeeded for 30 hours."
          description: "A restore would lose more than a day of writes. Read the log of vega-backup.service or of the backup job, and run it again."
          runbook: docs/runbook.md#backup-old
