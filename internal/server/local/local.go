package local

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/catalog"
	"github.com/prakashpandey/vegadb/internal/node/copies/backups"
	"github.com/prakashpandey/vegadb/internal/node/copies/changes"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/reporting"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Node is the subset of *node.Node that this package uses. It is an interface so that tests can
// override individual methods.
type Node interface {
	Identity() (nodeID, clusterID string)
	Now() int64
	Ready() bool
	Clustered() bool

	PartitionSet() *partition.Set
	Catalog() catalog.Catalog
	Gossip() *peers.Gossip
	Status() *reporting.Collector
	Admin(ctx context.Context, request []byte) ([]byte, error)
	Snapshots() *snapshots.Scheduler
	Backups() *backups.Manager
	ChangeLog() *changes.Log
}

// Leadership reports whether the node is the Raft leader of a partition (a shard of the keyspace),
// and whether it holds a replica of it. It is implemented by partition.Reader.
type Leadership interface {
	Leads(p *partition.Partition) bool
	HasReplica(p *partition.Partition) bool
	Leader(p *partition.Partition) error
}

// TopologySource provides the cluster's topology, which lists the nodes and each partition's
// leader, and reports changes to it. It is implemented by members.TopologyCache.
type TopologySource interface {
	Topology() (t *wire.Topology, version uint64)
	OnTopology(f func())
	KeyspaceEvents() string
}

// New returns implementations of the nodeapi interfaces that are backed by n. The server's front
// end uses them to reach the node in the same process without importing package node.
func New(n Node, leadership Leadership, topology TopologySource) nodeapi.Local {
	set := n.PartitionSet()
	limiter := set.Limiter
	return nodeapi.Local{
		State: state{n, topology, n.Catalog().Versions, n.Catalog().Databases, set}, Log: set.Log,
		Memory:     limits{limiter, limiter.Evictor, limiter.Clients},
		Partitions: &partitions{leadership, set.Partitions(), set.Reader},
		Admin:      admin{n.ChangeLog(), n},
		Snapshots:  n.Snapshots(),
		Backups:    n.Backups(),
		Scripts:    n.Catalog().Scripts,
	}
}

// state implements nodeapi.State by combining several of the node's components.
type state struct {
	Node
	TopologySource
	*catalog.Versions
	*catalog.Databases
	slotState
}

// slotState lists the methods of nodeapi.State that partition.Set provides.
type slotState interface {
	IsStandby() bool
	Slots() *atomic.Pointer[ring.Table]
	Observation() *store.Observation
	HasRestarted() bool
	SetAnnouncer(a nodeapi.Announcer)
}

// Isolated reports whether the node has not found a leader for any partition since it loaded its
// data.
func (s state) Isolated() bool { return s.Gossip().Isolated() }

// limits combines the node's memory components into the Memory field of nodeapi.Local.
type limits struct {
	*memory.Limiter
	*memory.Evictor
	*memory.ClientBudget
}

// partitions lets the front end refer to the node's partitions by number.
type partitions struct {
	leadership Leadership
	all        []*partition.Partition
	reader     *partition.Reader
}

func (p *partitions) StartReads()                   { p.reader.StartReads() }
func (p *partitions) MaxPartitions() int            { return len(p.all) }
func (p *partitions) Leads(partition int) bool      { return p.leadership.Leads(p.all[partition]) }
func (p *partitions) HasReplica(partition int) bool { return p.leadership.HasReplica(p.all[partition]) }

func (p *partitions) IsFollower(number int) bool {
	if !p.HasReplica(number) {
		return false
	}
	err := p.leadership.Leader(p.all[number])
	_, knowsLeader := errors.AsType[*partition.NotLeaderError](err)
	return knowsLeader || err == partition.ErrTransferring
}

func (p *partitions) LastApplied(partition int) (index, term uint64) {
	return p.all[partition].LastApplied()
}

// LogPosition returns the position in the node's write-ahead log that must be safe, meaning as
// durable as the fsync policy requires, before a reply may reveal a key with the given version.
// Waiting for it keeps clients from reading a write that has not met that policy yet.
func (p *partitions) LogPosition(partition int, version uint64) uint64 {
	return p.all[partition].Found(version)
}

// Latest returns the highest log position that any partition has written.
func (p *partitions) Latest() (pos uint64) {
	for _, partition := range p.all {
		pos = max(pos, partition.Latest())
	}
	return pos
}

// admin exposes the node's admin operations and statistics to the front end.
type admin struct {
	*changes.Log // provides RecordFlush
	node         Node
}

// Execute runs an encoded admin request, and attaches a wire status to any error.
func (a admin) Execute(ctx context.Context, request []byte) ([]byte, error) {
	reply, err := a.node.Admin(ctx, request)
	return reply, partition.WithStatus(err)
}

func (a admin) Stats() stats.Facts { return a.node.Status().Stats() }

func (a admin) SeesAsDown(nodeID string) bool { return a.node.Status().SeesAsDown(nodeID) }
