package reporting

import (
	"cmp"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/copies/changes"
	"github.com/prakashpandey/vegadb/internal/node/members"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/replicas"
	"github.com/prakashpandey/vegadb/internal/node/room"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/node/split"
	"github.com/prakashpandey/vegadb/internal/node/sweeper"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A Collector builds statistics and status reports from a node's components. Its fields must be set
// before the node becomes ready.
type Collector struct {
	Identity   stats.Node // the node's IDs, start time and durability mode
	Partitions *partition.Set
	Sweeper    *sweeper.Sweeper
	Snapshots  *snapshots.Scheduler
	ChangeLog  *changes.Log
	Mutes      health.MuteStore
	Log        *wal.Log // nil if the node stores nothing on disk
	Cluster    *Cluster // nil if the node cannot have peers

	// Indexes holds a function that returns the value for wire.NodeStatus.Indexes. It is set by the
	// engine.
	Indexes atomic.Pointer[func() map[string]string]
	// Monitor holds the node's health monitor. It is set once the node serves clients.
	Monitor atomic.Pointer[health.Monitor]
	// Routers holds a function that lists the connected routers. It is set together with Monitor.
	Routers atomic.Pointer[func() []stats.Router]
}

// Cluster holds the components that exist only on a node that can have peers.
type Cluster struct {
	*members.Member // provides the meta replica, network, Raft loop and peer states
	Topology        *members.TopologyCache
	Lost            *replicas.Lost
	Sender          *snapshots.Sender
	Receiver        *snapshots.Receiver
	Splitter        *split.Splitter
	Splits          *traffic.SplitMeter
	Room            *room.Meter
	Transactions    *traffic.TransactionMeter

	// The following are provided by the program that embeds the node. Each may be nil.
	Archiver     Archive
	Settings     func() map[string]string // returns the settings that should match on all nodes
	UsersProblem func() string

	DictionaryProblem string // see wire.NodeStatus

	// notReady is the reason why AwaitReplicas is still waiting. It is nil before the first result,
	// and points to an empty string once the wait is over.
	notReady atomic.Pointer[string]
}

// Archive is the component that uploads the change log to the archive.
type Archive interface {
	// Status returns the state of the uploads, or nil if the cluster has no archive. It does not
	// block.
	Status() *wire.ArchiveStatus
}

// Stats returns the node's statistics. It is cheap enough to call every second, and may be called
// while the node is loading its data.
func (c *Collector) Stats() stats.Facts {
	limiter := c.Partitions.Limiter
	f := stats.Facts{
		Node: c.Identity,
		Memory: stats.Memory{
			UsedBytes: limiter.Usage.Data(), LimitBytes: limiter.Usage.Limit(), RejectedWrites: limiter.Rejected.Load(),
			AllocatedBytes: limiter.Usage.Used(), TableBytes: limiter.Usage.Resident(),
			IndexBytes: limiter.Usage.IndexBytes(), Decompressions: limiter.Usage.Decompressions(),
		},
		Log:      stats.Log{Fsync: stats.Histogram{BoundsSeconds: []float64{}}}, // encode as [], not null
		Snapshot: c.Snapshots.Status(),
		Cluster:  c.clusterStats(),
		Fitness:  c.fitnessStats(),
	}
	// PlainBytes is the uncompressed size. addPartitions adds the bytes that compression saves.
	f.Memory.PlainBytes = f.Memory.UsedBytes
	node := &f.Node
	node.Partitions = len(c.Partitions.Present())
	node.Expired = c.Sweeper.Expired.Load()
	node.ClockJumps = c.Sweeper.ClockJumps.Load()
	node.Evicted = limiter.Evictor.Evicted.Load()
	now := c.Partitions.Now()
	standbyStatus := c.Partitions.Standby.Status(now)
	if standbyStatus != nil {
		// The lag is in seconds. Until a follower reports progress, it is measured from startup.
		node.StandbyLag = new(float64(max(now-cmp.Or(standbyStatus.CompleteMs, node.StartedAt.UnixMilli()), 0)) / 1000)
	}
	if !c.Partitions.Ready() {
		return f // recovery is still using the tables and the log
	}
	c.addPartitions(node, &f.Memory)
	f.Memory.EvictableBytes = limiter.EvictableData()
	f.ChangeLog = c.ChangeLog.Stats()
	node.Unusable = unusable(f.ChangeLog, c.archive(), standbyStatus)
	if c.Log != nil {
		f.Log = c.Log.Stats()
		f.Log.RejectedNoSpace = c.Partitions.Writer.RejectedNoSpace.Load()
	}
	return f
}

// addPartitions adds the totals over all partitions to s and memory.
func (c *Collector) addPartitions(s *stats.Node, memory *stats.Memory) {
	s.Types = map[string]int64{}
	for _, p := range c.Partitions.Present() {
		table := p.Table.Stats()
		memory.PlainBytes += table.Saved
		// Search index definitions and staging keys (the parts of a large value that is still being
		// written) are internal, so they are excluded from the key counts.
		hidden := len(p.WithDefinitions(database.All))
		table.Kinds[command.KindString] -= hidden
		s.Keys += int64(table.Entries - table.Staging - hidden)
		s.Expiring += int64(table.Expiring - table.Staging)
		for _, typ := range c.Partitions.Commands.Types() {
			s.Types[typ.Name] += int64(table.Kinds[typ.Kind])
		}
		if p.Leads() {
			s.Led++
		}
		if c.Partitions.Reader.HasReplica(p) {
			s.Replicated++
		}
		p.Locked(func(g *statemachine.Group) {
			watches, bytes := g.WatchStats()
			s.Watched += watches
			s.WatchBytes += bytes
		})
	}
}

// archive returns the status of this node's archive uploads, or nil if it does not upload.
func (c *Collector) archive() *wire.ArchiveStatus {
	if c.Cluster == nil || c.Cluster.Archiver == nil {
		return nil
	}
	return c.Cluster.Archiver.Status()
}

// clusterStats returns the statistics about replication and peers, or nil if the node cannot have
// peers.
func (c *Collector) clusterStats() *stats.Cluster {
	k := c.Cluster
	if k == nil {
		return nil
	}
	// Group 0 is the meta group.
	leader, term := k.Leaders.Get(0)
	s := &stats.Cluster{
		Clustered:  c.Partitions.Clustered(),
		MetaLeader: nodeName(leader), MetaTerm: term, MetaContact: fromUnixMs(k.LastContact()),
		Members: []stats.Member{}, Moves: []stats.Move{},
		Raft: k.Loop.Stats(), Peers: k.Network.Stats(), Transactions: k.Transactions.Stats(),
	}
	ready := c.Partitions.Ready()
	s.Detached = c.Detached()
	s.HearsMetaLeader = k.HearsMetaLeader()
	unreachable, _ := k.Gossip.BrokenLinks()
	s.BrokenLinks = len(unreachable)
	s.Raft.LogMemoryBytes = k.Loop.LogBytes()
	s.Raft.Busy = c.Partitions.Writer.RejectedBusy.Load()
	k.Sender.AddStats(&s.Snapshots)
	k.Receiver.AddStats(&s.Snapshots)
	s.Snapshots.Corrupt = len(k.Lost.CorruptGroups())
	s.Snapshots.Halted = len(k.Dir.Halted())
	s.Snapshots.Dropped = k.Lost.Dropped.Load()
	s.Snapshots.Replaced = k.Lost.Replaced.Load()
	s.Reads.ByLevel = map[string]uint64{}
	c.Partitions.AddReadStats(&s.Reads)
	for _, p := range c.Partitions.Present() {
		s.Partitions.Total++
		if ready {
			p.Locked(func(g *statemachine.Group) { s.Sessions += int64(g.Sessions()) })
		}
	}
	if view := k.Meta.View(); view != nil {
		k.addView(s, view)
	}
	return s
}

// addView adds the statistics that are derived from the meta group's state.
func (k *Cluster) addView(s *stats.Cluster, view *meta.State) {
	s.Member = view.Member(k.Leaders.Self()) != nil && !k.Removed()
	s.Epoch = view.Epoch
	s.Replicas = view.Replicas
	s.MinReplicas = view.MinReplicas()
	s.MovesPaused = view.Paused
	topology, _ := k.Topology.Topology()
	observer{view, k.Leaders, k.Peers}.addMembers(s, topology)
	for _, m := range meta.Moves(view) {
		move := stats.Move{Partition: m.Partition, From: nodeName(m.From), To: nodeName(m.To), Step: string(m.Step)}
		if m.Step == meta.Copying {
			move.SentBytes, move.TotalBytes = k.Sender.ProgressOf(partition.GroupID(m.Partition), m.To)
		}
		s.Moves = append(s.Moves, move)
	}
}
