package peers

import (
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// Kinds of frames, which get no answer. The kind is the first byte of a frame.
const (
	FrameMessages = 1 // messages of Raft groups
	FrameLeaders  = 2 // see gossip.go
	FrameDamaged  = 3 // the damaged replicas of the sender
	FrameExchange = 4 // messages of transactions across partitions
	FrameReport   = 8 // see package relay
	FrameUpdate   = 9

	FrameStarts      = 12 // see starts.go
	FrameUnreachable = 14 // see links.go
	FrameBrokenLink  = 15
	FrameProbe       = 20 // see probe.go
	FrameProof       = 21
)

// Kinds of calls.
const (
	CallInfo      = 1 // from a node outside the cluster: which cluster is this?
	CallJoin      = 2
	CallAnnounce  = 3 // from a member: its current addresses
	CallStatus    = 4 // the node's part of the cluster's status
	CallTransfer  = 5 // to the leader of a partition: transfer the leadership
	CallPinLeader = 6 // to the next leader: keep the leadership, although another replica is preferred
	CallCatchUp   = 9 // see Network.AwaitPeers

	CallReport          = 10 // a request of the console
	CallChangeDatabases = 11 // to the coordinator: flush or swap databases
	CallWrites          = 12 // the node's recent stats.TransactionCounts
	CallSplitReady      = 13 // has the node copied the keys for a split?
	CallUsage           = 16 // the sizes and request rates of the node's partitions
	CallStandby         = 17 // the node's state as part of a standby cluster
	CallForget          = 20 // remove deleted values from the node's files
	CallHash            = 21 // the hash of a replica at a log index
	CallSnapshotRoom    = 26 // does the node have memory for a snapshot?
	CallEntryMemory     = 29 // reserve memory for large entries, or release it
	CallProgress        = 34 // how far has the node loaded its data? The only call that a starting node handles
)

// The cluster version of each kind that is newer than clusterversion.Oldest. Read only.
var (
	newerFrames = [256]clusterversion.Version{}
	newerCalls  = [256]clusterversion.Version{CallProgress: clusterversion.V4}
)

// Flags that a node reports about itself, as 16 bits.
const (
	Declining     = 1 // it should lead no group
	DiskFull      = 2
	OverMemory    = 4 // it has reached its memory limit
	Pressure      = 8 // writes should wait until it has freed memory
	StepShift     = 4 // the position of the four bits that encode how far it is above its memory limit
	MemoryStep    = 15 << StepShift
	RepliesFull   = 1 << 8 // it has no memory for large stored replies
	ScriptOverdue = 1 << 9 // a script has exceeded its busy-reply-threshold
	// NotServing is Own.NotServing. In Own, this bit is a flag that is never sent.
	NotServing = 1 << 10
	// ReadsAtLeader is Own.ReadsAtLeader, in the same way.
	ReadsAtLeader = 1 << 11

	// MemoryFlags are the flags that describe the memory.
	MemoryFlags = OverMemory | Pressure | MemoryStep | RepliesFull
)
