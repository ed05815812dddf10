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
	"github.com/prakashpandey/vegadb/internal/base/vfs"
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
	"github.com/prakashpandey/vegadb/internal/node/reporting"
	"github.com/prakashpandey/vegadb/internal/node/room"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/node/split"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/node/sweeper"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/node/transactions"
	"github.com/prakashpandey/vegadb/internal/node/verifier"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Node is a running node, consisting of a data directory and the components that operate on it.
// Create it with Open, recover its data with Load, and shut it down with Close. Its methods are
// safe for concurrent use. Most of them simply return a component, which the caller should retain.
type Node struct {
	opts              Options
	logger            *slog.Logger
	dir               *datadir.Dir // nil if nothing is stored on disk
	log               *wal.Log     // set by Load; nil if nothing is stored on disk
	nodeID, clusterID ring.NodeID
	timeline          changelog.Timeline     // identifies the log entries that this process appends
	defaultLayout     bool                   // whether the partition count was left at its default
	firstVersion      clusterversion.Version // initial version if this node founds a cluster
	now               monoclock.Clock
	clock             func() time.Duration // monotonic time since the node was opened
	schedule          *timeutil.Schedule

	dictionary        *compression.Dictionary // dictionary in use, or nil
	dictionaryProblem string                  // why the dictionary file is unusable, if it is

	// These fields hold the data and the node's view of its cluster.
	set      *partition.Set
	standby  standby.State
	meta     *metagroup.Replica
	peers    *peers.States
	leaders  *peers.Leaders
	own      peers.Own
	lost     *replicas.Lost
	topology *members.TopologyCache
	catalog  catalog.Catalog

	// These components exist on every node.
	sweeper    *sweeper.Sweeper
	keyspace   *transactions.Keyspace
	files      *snapshots.Store
	snapshots  *snapshots.Scheduler
	sideloaded *sideload.Files
	backups    *backups.Manager
	changeLog  *changes.Log
	status     reporting.Collector
	admin      admin.Executor

	// These components communicate with other nodes. They are nil if Options.Cluster is nil.
	loop         *raftgroup.Loop
	network      *peers.Network
	gossip       *peers.Gossip
	fitness      *peers.Fitness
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
	room         *room.Meter
	volume       atomic.Pointer[vfs.Space] // nil until the data directory's volume has been measured
	hasher       verifier.Hasher
	verifier     *verifier.Coordinator

	progress loadProgress
	power    powerRecord // owned by Load, then the Raft loop, then Close
	joining  atomic.Bool // whether Load is waiting for the cluster state

	loadCalled   atomic.Bool
	loading      longlock.Mutex  // held during Load and Close
	closing      context.Context // canceled when Close is called, to interrupt Load
	beginClosing context.CancelFunc
	ctx          context.Context // canceled by Close after Load has returned
	cancel       context.CancelFunc
	wg           sync.WaitGroup // goroutines that Close waits for
	closeOnce    sync.Once
	closeErr     error
	abandoned    atomic.Bool // see Abandon
	fatalOnce    sync.Once
}

// syncLog makes all records that have been appended to the log durable. Components receive this
// method instead of the log itself, because they are created before Load opens the log.
func (n *Node) syncLog(ctx context.Context) error { return n.log.Sync(ctx) }

// Admin executes an administrative request. See package admin.
func (n *Node) Admin(ctx context.Context, request []byte) ([]byte, error) {
	return n.admin.Execute(ctx, request)
}

// Catalog returns the components that manage function libraries, users and the version offset.
func (n *Node) Catalog() catalog.Catalog { return n.catalog }

// TopologyCache returns the component that reports the cluster's members and leaders to clients.
func (n *Node) TopologyCache() *members.TopologyCache { return n.topology }

// Sentinel returns the component that chooses the master for Sentinel clients, or nil if
// Options.Cluster is nil.
func (n *Node) Sentinel() *members.Sentinel { return n.sentinel }

// Network returns the connections to other nodes, or nil if Options.Cluster is nil.
func (n *Node) Network() *peers.Network { return n.network }

// Transactions returns the component that commits cross-partition writes, or nil if Options.Cluster
// is nil.
func (n *Node) Transactions() *transactions.Manager { return n.transactions }

// Keyspace returns the component that flushes and swaps databases.
func (n *Node) Keyspace() *transactions.Keyspace { return n.keyspace }

// Gossip returns the component that sends the node's state to its peers, or nil if Options.Cluster
// is nil.
func (n *Node) Gossip() *peers.Gossip { return n.gossip }

// Fitness returns the component that holds the node back from leading while it is sick. It is nil
// unless the node can have peers.
func (n *Node) Fitness() *peers.Fitness { return n.fitness }

// Identity returns the IDs of the node and its cluster, each formatted as 32 hexadecimal digits.
func (n *Node) Identity() (nodeID, clusterID string) { return n.nodeID.String(), n.clusterID.String() }

// SplitMeter returns the component that measures traffic for automatic splits, or nil if
// Options.Cluster is nil.
func (n *Node) SplitMeter() *traffic.SplitMeter { return n.splitMeter }

// Snapshots returns the component that writes snapshots and truncates the log.
func (n *Node) Snapshots() *snapshots.Scheduler { return n.snapshots }

// Backups returns the component that serves backups.
func (n *Node) Backups() *backups.Manager { return n.backups }

// ChangeLog returns the component that serves the change log.
func (n *Node) ChangeLog() *changes.Log { return n.changeLog }

// Process returns the information that the archive uses to identify this run of the node.
func (n *Node) Process() changelog.Process {
	self := n.network.Describe()
	boots := append([]uint64{self.Boot}, n.peers.Boots()...)
	return changelog.Process{Timeline: n.timeline, Addr: self.Addr, Boots: boots}
}

// Status returns the component that reports the status of the node and its cluster.
func (n *Node) Status() *reporting.Collector { return &n.status }

// Starting reports whether the node has not yet passed its first readiness check.
func (n *Node) Starting() bool { return n.status.Starting() }

// ReportIndexes sets the function that reports the state of each search index for
// wire.NodeStatus.Indexes.
func (n *Node) ReportIndexes(states func() map[string]string) { n.status.Indexes.Store(&states) }

// Logger returns the node's logger.
func (n *Node) Logger() *slog.Logger { return n.logger }

// LoadIndexRecord decodes the value last saved by StoreIndexRecord, if any, into record.
func (n *Node) LoadIndexRecord(record any) error {
	if n.dir == nil {
		return nil
	}
	return n.dir.Load(datadir.IndexesFile, record)
}

// StoreIndexRecord saves record, in which the search service tracks its indexes, in
// datadir.IndexesFile, replacing the file's contents. It does nothing if the node has no data
// directory.
func (n *Node) StoreIndexRecord(record any) error {
	if n.dir == nil {
		return nil
	}
	return n.dir.Store(datadir.IndexesFile, record)
}

// StoreLastSave replaces the contents of datadir.SavedFile. The node must have a data directory.
func (n *Node) StoreLastSave(record any) error { return n.dir.Store(datadir.SavedFile, record) }

// PartitionSet returns the partitions, together with the components that read and write them.
func (n *Node) PartitionSet() *partition.Set { return n.set }

// Now returns the node's time in Unix milliseconds. See partition.Set.Now.
func (n *Node) Now() int64 { return n.now.Now() }

// Schedule returns the schedule of the node's periodic work. A standalone node rests while it is
// idle, so its server must call Touch before it executes requests.
func (n *Node) Schedule() *timeutil.Schedule { return n.schedule }

// Ago returns the cutoff time for deleting files that are older than age. See monoclock.Clock.Ago.
func (n *Node) Ago(age time.Duration) int64 { return n.now.Ago(age) }

// Ready reports whether Load has completed and Close has not been called.
func (n *Node) Ready() bool { return n.set.Ready() }

// Clustered reports whether the partitions are Raft groups, which is the case if the node has a
// peer address. The result never changes.
func (n *Node) Clustered() bool { return n.set.Clustered() }
