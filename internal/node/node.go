package node

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/admin"
	"github.com/prakashpandey/vegadb/internal/node/catalog"
	"github.com/prakashpandey/vegadb/internal/node/copies/backups"
	"github.com/prakashpandey/vegadb/internal/node/copies/changes"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/members"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/replicas"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/node/split"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/node/status"
	"github.com/prakashpandey/vegadb/internal/node/sweeper"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/node/transactions"
	"github.com/prakashpandey/vegadb/internal/node/verifier"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Node is a running node: its data directory, and the parts that work on it. Its methods are safe for concurrent
// use. Most of them return a part, which the caller should keep.
type Node struct {
	opts              Options
	logger            *slog.Logger
	dir               *datadir.Dir // nil: nothing is stored on disk
	log               *wal.Log     // nil: nothing is stored on disk; set by Load
	nodeID, clusterID ring.NodeID
	timeline          changelog.Timeline     // of the entries that this process adds to a log
	byDefault         bool                   // the number of partitions is not configured
	firstVersion      clusterversion.Version // of a cluster that this node founds
	now               monoclock.Clock
	clock             timeutil.AlignedClock

	dictionary        *compression.Dictionary // the one in use; nil: none
	dictionaryProblem string                  // see wire.NodeStatus.DictionaryProblem

	// The data, and what the node knows of its cluster.
	set      *partition.Set
	standby  standby.State
	meta     *metagroup.Replica
	peers    *peers.States
	leaders  *peers.Leaders
	own      peers.Own
	lost     *replicas.Lost
	topology *members.TopologyCache
	catalog  catalog.Catalog

	// The parts that every node has.
	sweeper    *sweeper.Sweeper
	keyspace   *transactions.Keyspace
	files      *snapshots.Store
	snapshots  *snapshots.Scheduler
	sideloaded *sideload.Files
	backups    *backups.Manager
	changeLog  *changes.Log
	status     status.Collector
	admin      admin.Executor

	// The parts that deal with other nodes. They are nil without Options.Cluster.
	loop         *raftgroup.Loop
	network      *peers.Network
	gossip       *peers.Gossip
	member       *members.Member
	sentinel     *members.Sentinel
	controller   *members.Controller
	supervisor   *replicas.Supervisor
	mover        *replicas.Mover
	remover      *replicas.Remover
	splitter     *split.Splitter
	sender       *snapshots.Sender
	receiver     *snapshots.Receiver
	transactions *transactions.Manager
	splitMeter   *traffic.SplitMeter
	hasher       verifier.Hasher
	verifier     *verifier.Coordinator

	progress loadProgress
	power    powerRecord // used by Load, then by the Raft loop, then by Close
	joining  atomic.Bool // Load is waiting for the cluster's state

	loadCalled   atomic.Bool
	loading      longlock.Mutex  // held during Load and Close
	closing      context.Context // ends when Close is called, and interrupts Load
	beginClosing context.CancelFunc
	ctx          context.Context // ends during Close, after Load has returned
	cancel       context.CancelFunc
	wg           sync.WaitGroup // the goroutines for which Close waits
	closeOnce    sync.Once
	closeErr     error
	abandoned    atomic.Bool // see Abandon
	fatalOnce    sync.Once
}

// syncLog makes everything durable that was appended to the log. Parts get this function when they are created,
// which is before Load opens the log.
func (n *Node) syncLog(ctx context.Context) error { return n.log.Sync(ctx) }

// Admin executes an administrative request: see package admin.
func (n *Node) Admin(ctx context.Context, request []byte) ([]byte, error) {
	return n.admin.Execute(ctx, request)
}

// Catalog returns the function libraries, the users and the offset of versions.
func (n *Node) Catalog() catalog.Catalog { return n.catalog }

// TopologyCache returns the component that reports the members and leaders to clients.
func (n *Node) TopologyCache() *members.TopologyCache { return n.topology }

// Sentinel returns the part that chooses the master for Sentinel clients; nil without Options.Cluster.
func (n *Node) Sentinel() *members.Sentinel { return n.sentinel }

// Network returns the connections to other nodes; nil without Options.Cluster.
func (n *Node) Network() *peers.Network { return n.network }

// Transactions returns the part that commits writes across partitions; nil without Options.Cluster.
func (n *Node) Transactions() *transactions.Manager { return n.transactions }

// Keyspace returns the part that flushes and swaps databases.
func (n *Node) Keyspace() *transactions.Keyspace { return n.keyspace }

// Gossip returns the component that sends the node's state to its peers, or nil without Options.Cluster.
func (n *Node) Gossip() *peers.Gossip { return n.gossip }

// Identity returns the ids of the node and its cluster, each with 32 hexadecimal digits.
func (n *Node) Identity() (nodeID, clusterID string) { return n.nodeID.String(), n.clusterID.String() }

// SplitMeter returns nil if the node can have no peers.
func (n *Node) SplitMeter() *traffic.SplitMeter { return n.splitMeter }

// Snapshots returns the part that writes snapshots and truncates the log.
func (n *Node) Snapshots() *snapshots.Scheduler { return n.snapshots }

// Backups returns the part that serves backups.
func (n *Node) Backups() *backups.Manager { return n.backups }

// ChangeLog returns the part that serves the change log.
func (n *Node) ChangeLog() *changes.Log { return n.changeLog }

// Process describes this run of the node for the archive.
func (n *Node) Process() changelog.Process {
	self := n.network.Describe()
	boots := append([]uint64{self.Boot}, n.peers.Boots()...)
	return changelog.Process{Timeline: n.timeline, Addr: self.Addr, Boots: boots}
}

// Status returns the part that describes the node and its cluster.
func (n *Node) Status() *status.Collector { return &n.status }

// Starting reports whether the node has yet to pass its first check of readiness.
func (n *Node) Starting() bool { return n.status.Starting() }

// ReportIndexes sets the source of wire.NodeStatus.Indexes.
func (n *Node) ReportIndexes(states func() map[string]string) { n.status.Indexes.Store(&states) }

// LoadIndexRecord reads the last value of StoreIndexRecord, if there is one.
func (n *Node) LoadIndexRecord(record any) error {
	if n.dir == nil {
		return nil
	}
	return n.dir.Load(datadir.IndexesFile, record)
}

// StoreIndexRecord replaces datadir.IndexesFile, if the node has a directory.
func (n *Node) StoreIndexRecord(record any) error {
	if n.dir == nil {
		return nil
	}
	return n.dir.Store(datadir.IndexesFile, record)
}

// PartitionSet returns the partitions, with the parts that write and read them.
func (n *Node) PartitionSet() *partition.Set { return n.set }

// Now returns the node's time in unix ms: see partition.Set.Now.
func (n *Node) Now() int64 { return n.now.Now() }

// Ago returns the time before which files may be deleted as older than age: see monoclock.Clock.Ago.
func (n *Node) Ago(age time.Duration) int64 { return n.now.Ago(age) }

// Ready reports whether Load has ended and Close was not called.
func (n *Node) Ready() bool { return n.set.Ready() }

// Clustered reports whether the partitions are Raft groups, because the node has a peer address. It never changes.
func (n *Node) Clustered() bool { return n.set.Clustered() }
