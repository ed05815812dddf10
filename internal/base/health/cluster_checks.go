package health

import "time"

// These checks are evaluated from the reports of all nodes.
const (
	ClusterForming         Code = "cluster-forming"
	NoMajority             Code = "no-majority"
	NoLeader               Code = "no-leader"
	TooFewVoters           Code = "too-few-voters"
	PowerFailure           Code = "power-failure"
	ReplicaHalted          Code = "replica-halted"
	NodeRolledBack         Code = "node-rolled-back"
	ReplicasDiffer         Code = "replicas-differ"
	TransactionStuck       Code = "transaction-stuck"
	NodeDown               Code = "node-down"
	NodeUnqueryable        Code = "node-unqueryable"
	NodeReturning          Code = "node-returning"
	LinkBroken             Code = "link-broken"
	ReplicasMissing        Code = "replicas-missing"
	ReplicaBehind          Code = "replica-behind"
	ReplicasCorrupt        Code = "replicas-corrupt"
	ReplicationOutOfMemory Code = "replication-out-of-memory"
	DiskFailed             Code = "disk-failed"
	MetaNoLeader           Code = "meta-no-leader"
	UsersRejected          Code = "users-rejected"
	UndoUnusable           Code = "undo-unusable"
	ArchiveUnusable        Code = "archive-unusable"
	StandbyUnusable        Code = "standby-unusable"
	NodeSlow               Code = "node-slow"
	NodeCrashes            Code = "node-crashes"
	ClockOffset            Code = "clock-offset"
	NoRoomForRepair        Code = "no-room-for-repair"
	NoRoomForDrain         Code = "no-room-for-drain"
	NoSpareRoom            Code = "no-spare-room"
)

// settleTime keeps the brief problems of an election or a restart out of the log and the metric. The
// status shows them immediately.
const settleTime = 10 * time.Second

// clusterChecks is the part of the table whose scope is OnCluster. It must not be modified.
var clusterChecks = []Check{
	{
		Code: ClusterForming, Severity: Critical, Scope: OnCluster, Verdict: Unavailable,
		Delay: time.Minute, AlertAfter: 4 * time.Minute,
		Condition: "A new cluster does not have enough nodes yet.",
		Effect:    "Writes are rejected.",
		Remedy:    "Start the remaining nodes, and read their logs if they do not join.",
	},
	{
		Code: NoMajority, Severity: Critical, Scope: OnCluster, Verdict: Unavailable, Delay: settleTime,
		Condition: "Most replicas of a partition are missing.",
		Effect:    "The partition's keys are unavailable.",
		Remedy:    "Bring back the nodes that the other findings name.",
	},
	{
		Code: NoLeader, Severity: Critical, Scope: OnCluster, Verdict: Unavailable, Delay: settleTime,
		Condition: "A partition has a majority of its replicas, but no leader.",
		Effect:    "The partition's keys are unavailable.",
		Remedy:    "An election takes seconds. If this lasts, check the network and the disks.",
	},
	{
		Code: TooFewVoters, Severity: Critical, Scope: OnCluster, Verdict: Unavailable, Delay: settleTime,
		Condition: "A partition has fewer voting replicas than min-replicas.",
		Effect:    "The partition rejects writes.",
		Remedy:    "Add nodes, or lower min-replicas.",
	},
	{
		Code: PowerFailure, Severity: Critical, Scope: OnCluster, Verdict: Unavailable, Delay: settleTime,
		Condition: "After a power failure, a missing node may have the only copy of the latest writes.",
		Effect:    "The affected partitions' keys are unavailable.",
		Remedy:    "Bring back that node, or abandon those writes by removing it.",
	},
	{
		Code: ReplicaHalted, Severity: Critical, Scope: OnCluster, Verdict: Degraded, Delay: settleTime,
		Condition: "A replica has halted because its log contradicts its leader's.",
		Effect:    "Acknowledged writes may be missing on the other nodes.",
		Remedy:    "Keep the node's data directory, and salvage the writes before you replace it.",
	},
	{
		Code: NodeRolledBack, Severity: Critical, Scope: OnCluster, Verdict: Degraded, Delay: settleTime,
		Condition: "A node runs on an old copy of its data directory.",
		Effect:    "The node serves no requests, and its replicas do not count.",
		Remedy:    "Follow the runbook before you stop a node or delete data.",
	},
	{
		Code: ReplicasDiffer, Severity: Critical, Scope: OnCluster, Verdict: Degraded, Delay: settleTime,
		Condition: "A comparison found that the replicas of a partition hold different data.",
		Effect:    "Reads may return different results after a failover.",
		Remedy:    "Replace the replica that differs.",
	},
	{
		Code: TransactionStuck, Severity: Critical, Scope: OnCluster, Verdict: Degraded, Delay: settleTime,
		Condition: "A transaction that spans partitions has held its locks for 5 seconds.",
		Effect:    "Requests for its keys fail.",
		Remedy:    "Make the partitions that it waits for available again.",
	},
	{
		Code: NodeDown, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: settleTime, AlertAfter: 5 * time.Minute,
		Condition: "The other nodes do not hear from a node.",
		Effect:    "Its clients must reconnect, and its partitions tolerate one failure fewer.",
		Remedy:    "Check its process and its network. Remove the node if it is lost for good.",
	},
	{
		Code: NodeUnqueryable, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: settleTime, AlertAfter: time.Minute,
		Condition: "A node is running, but another node's request for its status fails.",
		Effect:    "Its state is unknown, and requests that need a new connection to it may fail.",
		Remedy:    "Fix the cause of the error. Do not restart nodes, because they may be unable to reconnect.",
	},
	{
		Code: NodeReturning, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: time.Minute, AlertAfter: 15 * time.Minute,
		Condition: "A node is running again, but is loading its data or waiting for the cluster to take it back.",
		Effect:    "Its partitions tolerate one failure fewer.",
		Remedy:    "Wait before you restart another node. If this lasts, read the node's log.",
	},
	{
		Code: LinkBroken, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: settleTime, AlertAfter: time.Minute,
		Condition: "Two running nodes cannot reach each other.",
		Effect:    "Requests may fail on these two nodes.",
		Remedy:    "Repair the route or the firewall rule between their peer addresses.",
	},
	{
		Code: ReplicasMissing, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: settleTime, AlertAfter: 10 * time.Minute,
		Condition: "A partition or the meta group has fewer live replicas than it should.",
		Effect:    "Nothing fails yet, but another failure may cause an outage.",
		Remedy:    "Bring back the missing nodes, or add nodes.",
	},
	{
		Code: NoRoomForRepair, Severity: Error, Scope: OnCluster, Delay: settleTime, AlertAfter: time.Minute,
		Condition: "A partition lacks a replica, and no node has the memory or disk space for it.",
		Effect:    "Reads and writes work, but another failure may cause an outage.",
		Remedy:    "Add a node, raise memory-limit, free disk space, or delete keys. The repair then starts automatically.",
	},
	{
		Code: NoRoomForDrain, Severity: Warning, Scope: OnCluster, Delay: settleTime, AlertAfter: 5 * time.Minute,
		Condition: "No other node has the memory or disk space for a replica of a node that is being drained or removed.",
		Effect:    "The node keeps that replica, so stopping it would reduce the redundancy.",
		Remedy:    "Add a node, raise memory-limit, free disk space, or delete keys. To give up, run cluster undrain.",
	},
	{
		Code: NoSpareRoom, Severity: Warning, Scope: OnCluster, Delay: time.Minute, AlertAfter: 15 * time.Minute,
		Condition: "Enough nodes would remain to repair the loss of one, but they lack the memory or disk space.",
		Effect:    "After such a loss, partitions would run with fewer replicas.",
		Remedy:    "Add a node, raise memory-limit, free disk space, or delete keys.",
	},
	{
		Code: ReplicaBehind, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: time.Minute, AlertAfter: 30 * time.Minute,
		Condition: "A replica is catching up with its leader.",
		Effect:    "Nothing fails yet, but another failure may pause writes.",
		Remedy: "Wait before you restart another node. If this lasts, check the node's disk and " +
			"network.",
	},
	{
		Code: ReplicasCorrupt, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: settleTime, AlertAfter: 15 * time.Minute,
		Condition: "A node has found that some of its replicas are corrupt.",
		Effect:    "Those partitions tolerate one failure fewer until the replicas are replaced.",
		Remedy:    "Let the other nodes replace them, and check the node's disk.",
	},
	{
		Code: ReplicationOutOfMemory, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: settleTime, AlertAfter: time.Minute,
		Condition: "A node has stopped replicating because the data does not fit in its memory.",
		Effect:    "Its partitions tolerate one failure fewer.",
		Remedy:    "Raise its memory-limit, or delete keys.",
	},
	{
		Code: DiskFailed, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: settleTime, AlertAfter: time.Minute,
		Condition: "A node cannot replicate because its disk is full or does not respond.",
		Effect:    "Its partitions tolerate one failure fewer.",
		Remedy:    "Free up space on the disk, or repair it.",
	},
	{
		Code: MetaNoLeader, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: settleTime, AlertAfter: time.Minute,
		Condition: "The meta group has no leader.",
		Effect:    "Members, settings and users cannot change.",
		Remedy:    "Bring back a majority of its voters.",
	},
	{
		Code: UsersRejected, Severity: Error, Scope: OnCluster, Verdict: Degraded,
		Delay: settleTime, AlertAfter: 5 * time.Minute,
		Condition: "A node cannot apply its users file or requirepass, or has not learned the current users yet.",
		Effect:    "What was not applied stays as it was. A node rejects logins until it has learned the users.",
		Remedy:    "Correct the file and reload it. If the node waits for a majority, resolve the other findings.",
	},
	{
		Code: UndoUnusable, Severity: Critical, Scope: OnCluster, Delay: settleTime, AlertAfter: time.Minute,
		Condition: "A gap in the change log has no snapshot after it on any node that responds.",
		Effect:    "Recent mistakes cannot be undone.",
		Remedy:    "Bring back any node that is down. If none is, give the nodes larger or faster disks.",
	},
	{
		Code: ArchiveUnusable, Severity: Critical, Scope: OnCluster, Delay: settleTime, AlertAfter: time.Minute,
		Condition: "The nodes cannot add to the archive.",
		Effect:    "New writes cannot be restored from the archive.",
		Remedy:    "Restore access to the archive, or set a new location.",
	},
	{
		Code: StandbyUnusable, Severity: Critical, Scope: OnCluster, Delay: settleTime, AlertAfter: time.Minute,
		Condition: "A standby is not receiving the writes of its source.",
		Effect:    "A failover to the standby would lose writes.",
		Remedy:    "Start vega-client follow again, or fix the error that it reports.",
	},
	{
		Code: NodeSlow, Severity: Warning, Scope: OnCluster, AlertAfter: time.Minute,
		Condition: "A node's disk, network or CPU is much slower than its peers', or the node stalls.",
		Effect:    "Its own clients may be slow. It leads only where no other node can.",
		Remedy:    "Repair or replace the slow resource.",
	},
	{
		Code: NodeCrashes, Severity: Warning, Scope: OnCluster,
		Condition: "A node has crashed several times in a row.",
		Effect:    "Its clients are disconnected each time. It leads only where no other node can.",
		Remedy:    "Look for the cause in its log and the kernel's, and check its memory.",
	},
	{
		Code: ClockOffset, Severity: Warning, Scope: OnCluster, AlertAfter: time.Minute,
		Condition: "A node's clock is more than a second from the majority's.",
		Effect:    "The node uses the majority's time, and leads only where no other node can.",
		Remedy:    "Repair the time synchronization on its machine.",
	},
}
