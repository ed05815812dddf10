package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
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
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/node/sweeper"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/node/transactions"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Open opens the data directory and creates the node's components, with empty partitions. The node
// cannot execute requests until Load has been called. If Open returns an error, it has not changed
// anything.
func Open(o Options) (*Node, error) {
	if o.Adjust != nil {
		o.Adjust(&o)
	}
	n := newNode(withDefaults(o))
	// A timeline is a random ID that distinguishes this process's log entries from other entries
	// with the same indexes. A node cannot tell whether its directory has been copied or rolled
	// back, so every startup begins a new timeline.
	var timeline uint32
	if err := binary.Read(n.opts.Rand, binary.LittleEndian, &timeline); err != nil {
		return nil, fmt.Errorf("choose a timeline: %w", err)
	}
	// Avoid the reserved values, up to and including FirstTimeline.
	n.timeline = max(changelog.Timeline(timeline), changelog.FirstTimeline+1)
	if err := n.openDataDir(); err != nil {
		return nil, err
	}
	n.openDictionary()
	if n.opts.Cluster == nil {
		n.createComponents(0)
		return n, nil
	}
	if err := n.openCluster(); err != nil {
		return nil, errors.Join(err, n.dir.Close())
	}
	return n, nil
}

// newNode returns a Node that has its clocks and contexts, but no data directory or components yet.
func newNode(o Options) *Node {
	n := &Node{opts: o, logger: o.Logger, clock: o.stopwatch()}
	n.schedule = timeutil.NewSchedule(n.clock)
	n.now = monoclock.Clock{Wall: o.Clock, Elapsed: o.Elapsed, Start: o.Clock()}
	n.progress.begin("opening")
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.closing, n.beginClosing = context.WithCancel(n.ctx)
	return n
}

// openDataDir opens or creates the data directory, locks it, and takes the node's identity and
// partition count from it. A node without a data directory gets a random identity instead.
func (n *Node) openDataDir() error {
	if n.opts.Dir == "" {
		if n.opts.Cluster != nil {
			return errors.New("a node that stores nothing on disk cannot have peers, because it would " +
				"forget its votes after a restart")
		}
		for _, id := range []*ring.NodeID{&n.nodeID, &n.clusterID} {
			if _, err := io.ReadFull(n.opts.Rand, id[:]); err != nil {
				return fmt.Errorf("generate a node identity: %w", err)
			}
		}
		return nil
	}
	want := datadir.Want{
		Partitions: n.opts.Partitions,
		Default:    n.opts.defaultPartitions(),
		Import:     n.opts.Import != "",
		RedisFiles: n.opts.RedisFiles,
		Rand:       n.opts.Rand,
		Now:        n.opts.Clock,
	}
	var err error
	n.firstVersion, err = n.opts.findCluster(&want)
	if err != nil {
		return err
	}
	dir, err := datadir.Open(n.opts.FS, n.opts.Dir, want)
	if err != nil {
		return err
	}
	n.dir = dir
	n.defaultLayout = n.opts.Partitions == 0 && dir.Partitions == want.Default
	n.opts.Partitions = dir.Partitions
	n.nodeID = dir.Node
	n.clusterID = dir.Cluster
	return nil
}

// createComponents creates empty partitions and the components that operate on them, in dependency
// order. boot identifies this run of the process to peers. If it is 0, the node is created without
// a Raft loop or a network.
func (n *Node) createComponents(boot uint64) {
	o := &n.opts
	// A node with a data directory preallocates every partition that splits could ever create, so
	// that the slice of partitions never changes.
	maxPartitions := o.Partitions
	if o.Dir != "" {
		maxPartitions = ring.MaxPartitionsFor(maxPartitions)
	}
	if boot != 0 {
		// The random boot ID also provides the loop's random seed.
		n.loop = n.newLoop(boot >> 8)
	}
	n.peers = peers.NewStates()
	// There is one Raft group for each partition, plus the meta group.
	n.leaders = peers.NewLeaders(n.nodeID, maxPartitions+1)
	n.meta = metagroup.New(n.loop, o.Rand, n.now.Now)
	n.meta.Panicked = n.panicked
	n.logger = n.meta.Logger(o.Logger)
	o.Logger = n.logger
	n.sideloaded = sideload.New()
	n.set = partition.NewSet(partition.Config{
		Commands: o.Commands, Memory: store.NewMemory(o.MemoryLimit).Within(o.Budget).Compressing(o.Compression),
		Clock: &n.now, Standby: &n.standby,
		Raft: o.hasPeerAddr(), Founding: o.Partitions, MaxPartitions: maxPartitions,
		Timeline: n.timeline, Persistent: n.dir != nil, Restarted: n.dir != nil && !n.dir.Created,
		Policy: o.Durability, MaxRecordBytes: o.MaxRecordBytes,
		QueueBytes: o.LogQueueBytes, RaftLogBytes: o.raftLogBytes(), SharedBytes: o.sharedBytes(),
		Leaders: n.leaders, Peers: n.peers, Own: &n.own, View: n.meta.View,
		Version: n.meta.Version, Sideloads: n.sideloaded, Fatal: n.fatal, Panicked: n.panicked,
		// These callbacks refer to components that are created later, because those components need
		// the partitions.
		CheckSpace: func(ctx context.Context, v []*sideload.Value) error { return n.files.CheckSpace(ctx, v) },
		NewSpill:   func(m snapshot.Meta) store.Spill { return n.files.NewSpill(m) },
		AtBarrier:  func(id txn.ID, view *partition.BackupView) { n.backups.AtBarrier(id, view) },
		AtMarker:   n.hasher.AtMarker,
	})
	n.lost = replicas.NewLost()
	n.topology = &members.TopologyCache{
		ClusterID: n.clusterID, Meta: n.meta, Leaders: n.leaders, Partitions: n.set, Dir: n.dir,
	}
	if c := o.Cluster; boot != 0 {
		n.set.SetLoop(n.loop)
		n.network = peers.NewNetwork(meta.NodeInfo{
			ID: n.nodeID, Boot: boot, PeerAddr: c.AdvertisePeer, Zone: c.Zone, Capacity: max(c.Capacity, 1),
			Name: c.Name, Version: c.Version,
		}, n.meta, n.peers, n.Ready, n.joining.Load)
		parts := traffic.Config{Partitions: n.set, Meta: n.meta, Leaders: n.leaders, Network: n.network}
		n.splitMeter = traffic.NewSplitMeter(parts, c.SplitPeriod)
		n.splitMeter.RequestCost = c.RequestCost
		n.set.RecordTime = n.splitMeter.RecordTime
		n.transactions = transactions.NewManager(parts)
		n.topology.OnTopology(n.transactions.TopologyChanged)
	}
	n.keyspace = &transactions.Keyspace{Partitions: n.set, Cluster: n.transactions, Rand: o.Rand}
	n.catalog.Libraries = &catalog.Libraries{Meta: n.meta, Network: n.network, Standby: &n.standby}
	n.catalog.Scripts = &catalog.Scripts{Meta: n.meta, Network: n.network}
	n.catalog.Versions = &catalog.Versions{Meta: n.meta, Network: n.network}
	n.catalog.Databases = catalog.NewDatabases(catalog.DatabasesConfig{
		Meta: n.meta, Partitions: n.set, Dir: n.dir, Logger: n.logger, OnChange: n.topology.Invalidate,
	})
	n.topology.Databases = n.catalog.Databases.DatabaseLimit()
	mutes := new(health.MemoryMutes) // replaced by the meta group if the node can have peers
	n.admin = admin.Executor{
		Versions: n.catalog.Versions, Confirm: n.set.Confirm, LocalIndex: n.set.HighestIndex, Mutes: mutes, Now: n.Now,
	}
	n.createStorageComponents()
	n.sweeper = sweeper.New(n.set, sweeper.Config{
		Clock: &n.now, Schedule: n.schedule, Budget: o.SweepBudget, Logger: n.logger,
		EachRound: n.runPeriodicTasks,
	})
	n.status = reporting.Collector{
		Identity: stats.Node{
			NodeID: n.nodeID.String(), ClusterID: n.clusterID.String(),
			StartedAt: n.now.Start, Durability: n.set.Log.DurabilityName(),
			DictionaryUnread: n.dictionaryProblem != "",
		},
		Partitions: n.set, Sweeper: n.sweeper, Snapshots: n.snapshots, ChangeLog: n.changeLog, Mutes: mutes,
	}
}

// createStorageComponents creates the components that write partition data to files.
func (n *Node) createStorageComponents() {
	o := &n.opts
	pacer := snapshot.NewPacer(o.SnapshotRate, o.Clock) // snapshots and backups share one rate limit
	n.files = snapshots.NewStore(snapshots.StoreOptions{
		FS: o.FS, Dir: n.dir, Partitions: n.set, Meta: n.meta, Memory: n.set.Limiter.Usage, Sideloaded: n.sideloaded,
		Keep: o.SnapshotKeep, Pacer: pacer, Clock: o.Clock, Logger: n.logger,
	})
	schedule := snapshots.SchedulerOptions{LogBytes: o.SnapshotLogBytes, History: o.History}
	if n.network != nil {
		schedule.Cluster = &snapshots.ClusterParts{Loop: n.loop, Network: n.network, Lost: n.lost}
		schedule.RetainBytes = o.Cluster.RetainBytes
	}
	n.snapshots = snapshots.NewScheduler(n.files, schedule)
	var disk backups.Disk
	if n.dir != nil {
		disk = n.files
	}
	n.backups = backups.NewManager(backups.ManagerOptions{
		Partitions: n.set, Barrier: n.transactions.CommitBarrier, Disk: disk, Pacer: pacer,
		Cluster: n.clusterID, Founding: o.Partitions, Rand: o.Rand, Clock: o.Clock,
	})
	n.changeLog = &changes.Log{
		FS: o.FS, Dir: n.dir, Partitions: n.set, Meta: n.meta, Snapshots: n.files,
		Keep: o.History, DiskPercent: o.HistoryDiskPercent, FileBytes: o.HistoryFileBytes,
		BufferBytes:   min(4*int64(o.messageBytes()), 128<<20), // config.Server.HeapBytes relies on this
		VersionOffset: n.catalog.Versions.VersionOffset, Logger: n.logger,
	}
}
