package health

import "time"

// These checks are evaluated by each server for itself.
const (
	MemoryFull          Code = "memory-full"
	PeerMemoryFull      Code = "peer-memory-full"
	DiskFull            Code = "disk-full"
	DiskStalled         Code = "disk-stalled"
	FilesMissing        Code = "files-missing"
	WriteBacklog        Code = "write-backlog"
	BuffersFull         Code = "buffers-full"
	WritesPaused        Code = "writes-paused"
	AddressClaimed      Code = "address-claimed"
	NoQuorum            Code = "no-quorum"
	PubSubFailing       Code = "pubsub-failing"
	MemoryLimitLowered  Code = "memory-limit-lowered"
	ServerIsolated      Code = "server-isolated"
	FollowerUnreachable Code = "follower-unreachable"
	SnapshotsFailing    Code = "snapshots-failing"
	ArchiveGap          Code = "archive-gap"
	ClientsTooSlow      Code = "clients-too-slow"
	LoginsLockedOut     Code = "logins-locked-out"
	ChangeLogGap        Code = "change-log-gap"
	ClockJumped         Code = "clock-jumped"
)

// These texts follow a server's name in the summary of a finding.
const (
	RejectsWritesText = "rejects writes because "
	PubSubFailingText = "cannot serve pub/sub: a majority of the nodes is not confirming its messages"
)

// EventWindow is how long a check about single events, such as a lockout, keeps failing after one.
const EventWindow = 5 * time.Minute

// briefly is the Delay of problems that also occur for a moment on a healthy server.
const briefly = 2 * Interval

// serverChecks is the part of the table whose scope is OnServer. It must not be modified.
var serverChecks = []Check{
	{
		Code: MemoryFull, Severity: Critical, WriteCause: "memory", Delay: briefly,
		Condition: "A node has reached its memory limit, and cannot evict keys.",
		Effect:    "Writes that need memory fail with OOM.",
		Remedy:    "Raise memory-limit, set an eviction policy, or delete keys.",
	},
	{
		Code: PeerMemoryFull, Severity: Critical, WriteCause: "peer_memory", Delay: briefly, AlertAfter: time.Minute,
		Condition: "Another node that stores a node's partitions has reached its memory limit.",
		Effect:    "Writes that need memory fail with OOM.",
		Remedy:    "Raise the other node's memory-limit, or delete keys.",
	},
	{
		Code: DiskFull, Severity: Critical, WriteCause: "disk_full", Delay: briefly,
		Condition: "A node's disk has no space for the write-ahead log.",
		Effect:    "The node rejects writes.",
		Remedy:    "Free up space or inodes on the disk that holds data-dir, or enlarge it.",
	},
	{
		Code: DiskStalled, Severity: Critical, WriteCause: "disk_stalled", Delay: briefly,
		Condition: "A write to a node's disk has not completed for more than a second.",
		Effect:    "Writes on that node wait or fail.",
		Remedy:    "Check the device, and what else is using it.",
	},
	{
		Code: FilesMissing, Severity: Critical, Verdict: Degraded, Delay: briefly,
		Condition: "Files of a running node's data directory were deleted or moved, and are not replaced yet.",
		Effect:    "The node holds its data only in memory, and would lose it in a restart.",
		Remedy:    "Do not restart the node before you have followed the runbook.",
	},
	{
		Code: WriteBacklog, Severity: Critical, WriteCause: "backpressure", Delay: briefly,
		Condition: "A partition keeps rejecting writes, usually because it cannot store or replicate " +
			"them fast enough.",
		Effect: "Writes fail without taking effect, and can be retried.",
		Remedy: "Write more slowly, or fix the cause that the finding gives.",
	},
	{
		Code: BuffersFull, Severity: Critical, WriteCause: "buffers", Delay: briefly,
		Condition: "A node's clients have used up buffer-limit.",
		Effect:    "Large requests fail with BUSY, and can be retried.",
		Remedy:    "Disconnect the clients that hold the buffers, or raise buffer-limit.",
	},
	{
		Code: WritesPaused, Severity: Critical, WriteCause: "pause", Delay: briefly, AlertAfter: time.Minute,
		Condition: "CLIENT PAUSE is in effect on a node.",
		Effect:    "Writes wait until the pause ends.",
		Remedy:    "Wait, or send CLIENT UNPAUSE.",
	},
	{
		Code: AddressClaimed, Severity: Critical, WriteCause: "address", Delay: briefly,
		Condition: "Another cluster takes a node for one of its own members.",
		Effect:    "The node rejects writes.",
		Remedy:    "Let the node join that cluster, or remove its address from that cluster.",
	},
	{
		Code: NoQuorum, Severity: Critical, WriteCause: "quorum", Delay: briefly, AlertAfter: 15 * time.Second,
		Condition: "A node cannot reach the leader of a partition, or the partition has too few voters.",
		Effect:    "Requests for that partition fail on this node.",
		Remedy:    "Run vega-client cluster status to see which nodes or links are missing.",
	},
	{
		Code: PubSubFailing, Severity: Critical, AlertAfter: time.Minute,
		Condition: "A server cannot exchange pub/sub messages with a majority of the nodes.",
		Effect:    "PUBLISH and SUBSCRIBE fail on that server.",
		Remedy:    "Check that a majority of the nodes is running, and that this server can reach them.",
	},
	{
		Code: MemoryLimitLowered, Severity: Warning, Delay: briefly, AlertAfter: 5 * time.Minute,
		Condition: "A node has lowered its memory limit because its container is short of memory.",
		Effect:    "Keys are evicted, or writes are rejected, earlier than configured.",
		Remedy:    "Give the container more memory, or lower memory-limit.",
	},
	{
		Code: ServerIsolated, Severity: Critical, Delay: settleTime, AlertAfter: 30 * time.Second,
		Condition: "A node or router cannot reach the leaders, or is no longer part of its cluster.",
		Effect:    "Requests fail on that server, which reports that it is not ready.",
		Remedy:    "Check its network in both directions, and read the reason in the finding.",
	},
	{
		Code: FollowerUnreachable, Severity: Warning, Delay: briefly, AlertAfter: 5 * time.Minute,
		Condition: "A router cannot reach a running node that currently leads no partition.",
		Effect:    "Requests through that router will fail if the node becomes a leader.",
		Remedy:    "Correct the node's advertise-addr, or the network between the two.",
	},
	{
		Code: SnapshotsFailing, Severity: Warning,
		Condition: "A node's latest snapshot, or its latest save of dump.rdb, has failed.",
		Effect:    "Nothing fails yet, but the log keeps growing, or backup jobs copy an old dump.rdb.",
		Remedy:    "Fix the error, and take a snapshot.",
	},
	{
		Code: ArchiveGap, Severity: Warning,
		Condition: "A node has found a gap in the archive within the last five minutes.",
		Effect:    "The times within the gap cannot be restored from the archive.",
		Remedy:    "Run vega-client backup verify on the archive, and find out who deleted from it.",
	},
	{
		Code: ClientsTooSlow, Severity: Warning,
		Condition: "A server has disconnected a client that did not read its replies, within the last " +
			"five minutes.",
		Effect: "That client has lost replies or messages.",
		Remedy: "Find the client in the server's log, and make it read faster.",
	},
	{
		Code: LoginsLockedOut, Severity: Warning,
		Condition: "A server has locked out an address after too many failed logins, within the last " +
			"five minutes.",
		Effect: "Logins from that address may be rejected, even with the right password.",
		Remedy: "Find the address in the server's log, and correct its password or block it.",
	},
	{
		Code: ChangeLogGap, Severity: Notice,
		Condition: "A node could not store or read change log records within the last five minutes.",
		Effect:    "Undo and change feeds need another replica for that period.",
		Remedy:    "If this recurs, check the node's disk.",
	},
	{
		Code: ClockJumped, Severity: Notice,
		Condition: "A node's clock has jumped by more than 10 seconds, or its machine has resumed, " +
			"within the last five minutes.",
		Effect: "Keys expire according to the new time, unless most nodes disagree with it.",
		Remedy: "Check that the new time is right.",
	},
}
