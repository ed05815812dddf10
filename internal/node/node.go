package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/admin"
	"github.com/prakashpandey/vegadb/internal/node/catalog"
	"github.com/prakashpandey/vegadb/internal/node/copies/backups"
	"github.com/prakashpandey/vegadb/internal/node/copies/changes"
	"github.com/prakashpandey/vegadb/internal/node/copies/importer"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/members"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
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
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Machine is the environment of a node. The default of each field is the real one; tests and
// simulations replace them.
type Machine struct {
	FS         vfs.FS
	SettingsFS vfs.FS // has the users file
	Network    network.Network
	Clock      func() time.Time // the wall clock
	// Elapsed returns a monotonic time since any fixed moment. By default, it uses the monotonic part of
	// Clock's times, which time.Now provides.
	Elapsed func() time.Duration
	// Adjust changes the options before Open uses them. Simulations set sizes that a server has no setting for.
	Adjust func(*Options)
}

// stopwatch returns a function for the monotonic time since this call.
func (m *Machine) stopwatch() func() time.Duration {
	if elapsed := m.Elapsed; elapsed != nil {
		began := elapsed()
		return func() time.Duration { return elapsed() - began }
	}
	began := time.Now()
	return func() time.Duration { return time.Since(began) }
}

// Options configure a node. A zero value means the default, if there is one.
type Options struct {
	// Commands executes the entries of the logs. It is required.
	Commands *command.Table

	Machine
	Dir string // data directory; "": store nothing on disk
	// Import names the first data of a new node, and OpenImport opens it. "": the node begins empty.
	Import     string
	OpenImport func(context.Context) (importer.Source, error)

	// Partitions is the number with which the directory begins. 0 means the existing number, the
	// cluster's number, or a default with automatic splits.
	Partitions int

	CPUs       int // sets the default number of partitions; 0: GOMAXPROCS
	Durability wal.SyncPolicy

	MemoryLimit      int64 // bytes of data; 0: no limit
	MaxValueBytes    int64 // of a string or element in the file of Import; 0: command.MaxValueBytes
	MaxRecordBytes   int64 // maximum size of a log record, and so of an atomic write
	LogSegmentBytes  int64
	LogQueueBytes    int64
	SnapshotLogBytes int64 // write snapshots when the log is larger than this and than the data
	SnapshotKeep     int   // number of snapshots to keep per partition, ≥ 1
	SnapshotRate     int64 // bytes per second; 0: no limit

	// History is how long committed changes are kept; 0: they are not recorded. See recorder.Options.
	History            time.Duration
	HistoryDiskPercent int
	HistoryFileBytes   int64

	// Cluster allows the node to have peers, and requires Dir. With nil, the node stays single, and
	// its function libraries do not survive a restart.
	Cluster *ClusterOptions

	SweepBudget time.Duration // time limit for each round of the sweeper; default 1 ms

	Rand   io.Reader // default: crypto/rand.Reader
	Logger *slog.Logger
	// OnFatal is called when continuing could lose or damage data, for example after a failed fsync. It
	// should end the process.
	OnFatal func(error)
}

// defaultQueueBytes limits the size of accepted entries that are not on disk yet.
const defaultQueueBytes = 64 << 20

// Node is a running node: its data directory, and the parts that work on it. Its methods are safe for concurrent
// use. Most of them return a part, which the caller should keep.
type Node struct {
	opts              Options
	logger            *slog.Logger
	dir               *datadir.Dir // nil: nothing is stored on disk
	log               *wal.Log     // nil: nothing is stored on disk; set by Load
	nodeID, clusterID string
	timeline          changelog.Timeline // of the entries that this process adds to a log
	byDefault         bool               // nobody has chosen the number of partitions
	now               monoclock.Clock
	clock             timeutil.AlignedClock

	// The data, and what the node knows of its cluster.
	set      *partition.Set
	standby  standby.State
	meta     *metagroup.Replica
	peers    *peers.States
	leaders  *peers.Leaders
	own      peers.Own
	lost     *replicas.Lost
	jobs     members.StandaloneJobs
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
	controller   *members.Controller
	supervisor   *replicas.Supervisor
	mover        *replicas.Mover
	remover      *replicas.Remover
	splitter     *split.Splitter
	sender       *snapshots.Sender
	receiver     *snapshots.Receiver
	transactions *transactions.Manager
	splitMeter   *traffic.SplitMeter

	progress loadProgress
	joining  atomic.Bool // Load is waiting for the cluster's state
	imported [][]byte    // see ImportedLibraries

	lifecycle lifecycle
	ctx       context.Context // ends with Close
	cancel    context.CancelFunc
	wg        sync.WaitGroup // the goroutines for which Close waits
	closeOnce sync.Once
	closeErr  error
	fatalOnce sync.Once
}

// Open opens the data directory and creates empty partitions. The node can execute requests only after
// Load. If Open returns an error, it has changed nothing.
func Open(o Options) (*Node, error) {
	if o.Adjust != nil {
		o.Adjust(&o)
	}
	n := newNode(withDefaults(o))
	// A node cannot know whether its directory is a copy, or was set back. So each start counts as a fork.
	var timeline [4]byte
	if _, err := io.ReadFull(n.opts.Rand, timeline[:]); err != nil {
		return nil, fmt.Errorf("choose a timeline: %w", err)
	}
	n.timeline = max(changelog.Timeline(le.Uint32(timeline[:])), changelog.FirstTimeline+1)
	if err := n.openDataDir(); err != nil {
		return nil, err
	}
	if n.opts.Cluster == nil {
		n.makeParts(0)
		return n, nil
	}
	if err := n.openCluster(); err != nil {
		return nil, errors.Join(err, n.dir.Close())
	}
	return n, nil
}

func newNode(o Options) *Node {
	n := &Node{opts: o, logger: o.Logger, clock: o.stopwatch()}
	n.now = monoclock.Clock{Wall: o.Clock, Elapsed: o.Elapsed, Start: o.Clock()}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

// makeParts creates empty partitions and the parts that work on them, from the lowest to the highest. boot
// identifies this run of the process to peers; with 0, the node gets no Raft loop and no network.
func (n *Node) makeParts(boot uint64) {
	o := &n.opts
	// A node with a disk allocates all partitions that splits can ever create, so that the slice never changes.
	maxPartitions := o.Partitions
	if o.Dir != "" {
		maxPartitions = ring.MaxPartitionsFor(maxPartitions)
	}
	if boot != 0 {
		n.loop = o.newLoop(boot>>8, n.clock, func(err error) { n.fatal("replicate", err) })
	}
	self, _ := ring.ParseNodeID(n.nodeID) // this node has formatted it
	n.peers, n.leaders = peers.NewStates(), peers.NewLeaders(self, maxPartitions+1)
	n.meta = metagroup.New(n.loop, o.Rand, n.now.Now)
	n.sideloaded = sideload.New()
	n.set = partition.NewSet(partition.Config{
		Commands: o.Commands, Memory: store.NewMemory(o.MemoryLimit), Clock: &n.now, Standby: &n.standby,
		Founding: o.Partitions, MaxPartitions: maxPartitions,
		Timeline: n.timeline, Persistent: n.dir != nil, Restarted: n.dir != nil && !n.dir.Created,
		Policy: o.Durability, MaxRecordBytes: o.MaxRecordBytes,
		QueueBytes: o.LogQueueBytes, KeepBytes: o.keepTotal(), SharedBytes: o.sharedBytes(),
		Leaders: n.leaders, Peers: n.peers, Own: &n.own, View: n.meta.View,
		Sideloads: n.sideloaded, Fatal: n.fatal,
		// These parts are created later, because they need the partitions.
		CheckSpace: func(ctx context.Context, values []*sideload.Value) error { return n.files.CheckSpace(ctx, values) },
		AtBarrier:  func(id txn.ID, view *partition.BackupView) { n.backups.AtBarrier(id, view) },
	})
	n.lost = replicas.NewLost()
	n.jobs.Clustered = n.Clustered
	n.topology = members.NewTopologyCache(n.clusterID, n.meta, n.leaders, n.set)
	if c := o.Cluster; boot != 0 {
		n.set.SetLoop(n.loop)
		n.network = peers.NewNetwork(meta.Describe{
			ID: self, Boot: boot, PeerAddr: c.AdvertisePeer, Zone: c.Zone, Capacity: max(c.Capacity, 1),
			Version: c.Version,
		}, n.meta, n.peers, n.Ready, n.joining.Load)
		parts := traffic.Config{Partitions: n.set, Meta: n.meta, Leaders: n.leaders, Network: n.network}
		n.splitMeter = traffic.NewSplitMeter(parts, c.SplitPeriod)
		n.transactions = transactions.NewManager(transactions.Config{Config: parts, MaxRecordBytes: o.MaxRecordBytes})
		n.topology.OnTopology(n.transactions.TopologyChanged)
	}
	n.keyspace = &transactions.Keyspace{Partitions: n.set, Cluster: n.transactions, Rand: o.Rand}
	n.catalog.Libraries = catalog.NewLibraries(n.meta, n.network, &n.standby)
	n.catalog.Versions = &catalog.Versions{Meta: n.meta, Network: n.network}
	n.admin.Versions = n.catalog.Versions
	n.makeStorageParts()
	n.sweeper = sweeper.New(n.set, sweeper.Config{
		Clock: &n.now, Ticks: n.clock, Standby: &n.standby, Budget: o.SweepBudget, Logger: n.logger,
		EachRound: n.backups.Expire, // closes the backups that no client reads
	})
	n.status = status.Collector{
		Identity: stats.Node{
			NodeID: n.nodeID, ClusterID: n.clusterID, StartedAt: n.now.Start, Durability: n.set.Log.DurabilityName(),
		},
		Commands: o.Commands, Partitions: n.set, Sweeper: n.sweeper, Snapshots: n.snapshots,
		ChangeLog: n.changeLog, Standby: &n.standby,
	}
}

// makeStorageParts creates the parts that write the data of the partitions to files.
func (n *Node) makeStorageParts() {
	o := &n.opts
	pacer := snapshot.NewPacer(o.SnapshotRate, o.Clock) // snapshots and backups share the limit
	n.files = snapshots.NewStore(snapshots.StoreOptions{
		FS: o.FS, Dir: n.dir, Partitions: n.set, Meta: n.meta, Memory: n.set.Limiter.Usage, Sideloaded: n.sideloaded,
		Keep: o.SnapshotKeep, Pacer: pacer, Clock: o.Clock, Logger: n.logger,
	})
	rounds := snapshots.SchedulerOptions{LogBytes: o.SnapshotLogBytes, History: o.History}
	if n.network != nil {
		rounds.Cluster = &snapshots.ClusterParts{Loop: n.loop, Network: n.network, Lost: n.lost}
	}
	n.snapshots = snapshots.NewScheduler(n.files, rounds)
	var disk backups.Disk
	if n.dir != nil {
		disk = n.files
	}
	cluster, _ := ring.ParseNodeID(n.clusterID) // this node has formatted it
	n.backups = backups.NewManager(backups.ManagerOptions{
		Partitions: n.set, Barrier: n.transactions.CommitBarrier, Disk: disk, Pacer: pacer,
		Cluster: cluster, Founding: o.Partitions, Rand: o.Rand, Clock: o.Clock,
	})
	n.changeLog = changes.NewLog(changes.LogOptions{
		FS: o.FS, Dir: n.dir, Partitions: n.set, Meta: n.meta, Commands: o.Commands, Snapshots: n.files,
		Keep: o.History, DiskPercent: o.HistoryDiskPercent, FileBytes: o.HistoryFileBytes,
		VersionOffset: n.catalog.Versions.VersionOffset, Logger: n.logger,
	})
}

func withDefaults(o Options) Options {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Rand == nil {
		o.Rand = rand.Reader
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.CPUs == 0 {
		o.CPUs = runtime.GOMAXPROCS(0)
	}
	if o.Partitions == 0 && o.Dir == "" {
		o.Partitions = o.defaultPartitions()
	}
	if o.LogQueueBytes <= 0 {
		o.LogQueueBytes = defaultQueueBytes
	}
	if o.SweepBudget == 0 {
		o.SweepBudget = time.Millisecond
	}
	o.SnapshotKeep = max(o.SnapshotKeep, 1)
	return o
}

// openDataDir opens or creates the data directory and locks it.
func (n *Node) openDataDir() error {
	if n.opts.Dir == "" {
		if n.opts.Cluster != nil {
			return errors.New("a node that keeps nothing on disk cannot have peers: it would forget whom it voted for")
		}
		var ids [2]datadir.ID
		for i := range ids {
			if _, err := io.ReadFull(n.opts.Rand, ids[i][:]); err != nil {
				return fmt.Errorf("make a node identity: %w", err)
			}
		}
		n.nodeID, n.clusterID = ids[0].String(), ids[1].String()
		return nil
	}
	want := datadir.Want{
		Partitions: n.opts.Partitions,
		Default:    n.opts.defaultPartitions(),
		Import:     n.opts.Import != "",
		Rand:       n.opts.Rand,
		Now:        n.opts.Clock,
	}
	if err := n.opts.findCluster(&want); err != nil {
		return err
	}
	dir, err := datadir.Open(n.opts.FS, n.opts.Dir, want)
	if err != nil {
		return err
	}
	n.dir = dir
	n.byDefault = n.opts.Partitions == 0 && dir.Partitions == want.Default
	n.opts.Partitions = dir.Partitions
	n.nodeID, n.clusterID = dir.Node.String(), dir.Cluster.String()
	return nil
}

// spawn runs a task on a new goroutine. Close ends its context, and waits for it.
func (n *Node) spawn(task func(context.Context)) { n.wg.Go(func() { task(n.ctx) }) }

// fatal reports an error after which the node must not continue. Only the first one is reported, because
// later ones are usually its consequences.
func (n *Node) fatal(doing string, err error) {
	n.fatalOnce.Do(func() {
		err = fmt.Errorf("node cannot go on: %s: %w", doing, err)
		n.logger.Error("fatal", "err", err)
		if n.opts.OnFatal != nil {
			n.opts.OnFatal(err)
		}
	})
}

// Close stops the node's goroutines, makes all accepted writes durable, and unlocks the data
// directory. It does not write a snapshot. It interrupts a running Load. If it is called several
// times, each call returns when the node is closed.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		n.lifecycle.close()
		n.set.SetReady(false)
		n.cancel()
		n.backups.Close()
		var errs []error
		if n.network != nil {
			errs = append(errs, n.network.Close())
		}
		if n.log != nil {
			errs = append(errs, n.log.Close())
		}
		n.wg.Wait()
		n.snapshots.Close()
		n.sideloaded.Close()
		if r := n.changeLog.Recorder(); r != nil {
			r.Close()
		}
		n.set.CloseTables()
		if n.dir != nil {
			errs = append(errs, n.dir.Close())
		}
		n.closeErr = errors.Join(errs...)
	})
	return n.closeErr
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

// TopologyCache returns the part that tells clients the members and the leaders.
func (n *Node) TopologyCache() *members.TopologyCache { return n.topology }

// Network returns the connections to other nodes; nil without Options.Cluster.
func (n *Node) Network() *peers.Network { return n.network }

// Transactions returns the part that commits writes across partitions; nil without Options.Cluster.
func (n *Node) Transactions() *transactions.Manager { return n.transactions }

// Keyspace returns the part that flushes and swaps databases.
func (n *Node) Keyspace() *transactions.Keyspace { return n.keyspace }

// Gossip returns what the node tells its peers about itself; nil without Options.Cluster.
func (n *Node) Gossip() *peers.Gossip { return n.gossip }

// StandaloneJobs counts the scripts and transactions that the node's first peer must wait for.
func (n *Node) StandaloneJobs() *members.StandaloneJobs { return &n.jobs }

// Identity returns the ids of the node and its cluster, each with 32 hexadecimal digits.
func (n *Node) Identity() (nodeID, clusterID string) { return n.nodeID, n.clusterID }

var le = binary.LittleEndian

const (
	// severalPartitions is the default for a node that needs several and cannot split.
	severalPartitions = 16
	// onePartitionCPUs is the most CPUs for which the lock of one partition is enough.
	onePartitionCPUs = 8
)

// defaultPartitions returns the number of partitions with which a new node or cluster begins: one, because
// that is fastest, unless it cannot split when it needs more. See docs/decisions/0069.
func (o *Options) defaultPartitions() int {
	hasPeers := o.Cluster != nil && o.Cluster.PeerAddr != ""
	if hasPeers && o.Cluster.Replicas == 1 || !hasPeers && o.CPUs > onePartitionCPUs {
		return severalPartitions
	}
	return 1
}

// SplitMeter returns nil if the node can have no peers.
func (n *Node) SplitMeter() *traffic.SplitMeter { return n.splitMeter }

// Snapshots returns the part that writes snapshots and truncates the log.
func (n *Node) Snapshots() *snapshots.Scheduler { return n.snapshots }

// Backups returns the part that serves backups.
func (n *Node) Backups() *backups.Manager { return n.backups }

// ChangeLog returns the part that serves the change log.
func (n *Node) ChangeLog() *changes.Log { return n.changeLog }

// Process describes this run of the node for the archive: see archive.Process.
func (n *Node) Process() (timeline changelog.Timeline, addr string, boots []uint64) {
	self := n.network.Describe()
	return n.timeline, self.Addr, append([]uint64{self.Boot}, n.peers.Boots()...)
}

// Status returns the part that describes the node and its cluster.
func (n *Node) Status() *status.Collector { return &n.status }

// PartitionSet returns the partitions, with the parts that write and read them.
func (n *Node) PartitionSet() *partition.Set { return n.set }

// Now returns the node's time in unix ms: see partition.Set.Now.
func (n *Node) Now() int64 { return n.now.Now() }

// Ready reports whether Load has ended and Close was not called.
func (n *Node) Ready() bool { return n.set.Ready() }

// Clustered reports whether the node has, or once had, peers.
func (n *Node) Clustered() bool { return n.set.Clustered() }
