package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/copies/switchover"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/node/split"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// ClusterOptions allow a node to have peers. At first, the node is a cluster with one member.
type ClusterOptions struct {
	PeerAddr      string   // address of the peer port, host:port; "": no peer port, so no other node can join
	AdvertisePeer string   // address at which other nodes reach it; default: PeerAddr
	Join          []string // peer addresses of members; only used while the node has no cluster
	Zone          string   // machines in the same zone may fail together
	Capacity      uint32   // relative to other nodes; 0 counts as 1
	Replicas      int      // wanted replicas of each partition, if this node creates the cluster
	Version       string   // version of the program
	Secret        []byte   // secret of the cluster, see transport.Options; nil: none

	// highest peer protocol version to use; 0: that of this build. Tests of rolling upgrades set it
	NewestVersion uint8

	KeepBytes       int64         // log of each group in memory, for slow followers; 0: 256 KiB
	GroupCommitFrom int           // see raftgroup.Options
	LargeFrom       int           // members from which the cluster is large (relay.go); 0: 13
	KeepLeaders     bool          // no transfers to preferred leaders; for the laboratory's scenarios
	SecretCreated   bool          // Secret was created at this start, so no other node can have it
	SplitPeriod     time.Duration // of the measurements for automatic splits; 0: crosspartition.Period
	TLS             *tls.Config
	Settings        func() map[string]string // returns the settings that should be equal on all nodes; may be nil
	// Archiver uploads the history; nil: the node refuses the setting archive.
	Archiver Archiver
	// BeforeDrop is called before a split deletes the moved keys, so that tests can delay that. It may be nil.
	BeforeDrop func(ctx context.Context)
	// Requests serves a connection on which another node forwards requests of its clients; see
	// transport.Options.
	Requests func(conn net.Conn)
	// Report answers [Node.AskPeers] of another node. It may be nil.
	Report func(request []byte) ([]byte, error)

	// FirstUsers are the users of a cluster that this node begins: see UserStore.
	FirstUsers string
	// UsersChanged gets each revision of the users, perhaps more than once. It must not block, and may be nil.
	UsersChanged func(document string, revision uint64)
	// UsersProblem returns wire.NodeStatus.UsersProblem. It may be nil.
	UsersProblem func() string
}

// cluster is the state that all clusterParts share.
type cluster struct {
	*disk
	logger     *slog.Logger
	partitions []*partition.Partition
	set        *partition.Set
	meta       *metagroup.Replica
	worker     *worker
	loop       *raftgroup.Loop
	topology   *topology
	limit      *memory.Limiter
	wg         *sync.WaitGroup // goroutines for which Close waits
	fatal      func(doing string, err error)

	o         ClusterOptions
	autoSplit bool // the setting of a cluster that this node begins
	network   *peers.Network
	gossip    *peers.Gossip
	self      ring.NodeID
	peers     *peers.States
	leaders   *peers.Leaders
	own       *peers.Own
	lost      lostReplicas
	now       func() int64
	rand      io.Reader

	overdueScripts atomic.Int32 // see CountOverdueScripts
	startedMs      int64        // when the node was opened, on the clock of peers.States
	loadedMs       int64        // when the groups began to run; set before the node is ready

	contact contact
	claim   atomic.Pointer[claim]

	wakeController chan struct{}   // wakes the controller
	ctx            context.Context // ends with Close
	cancel         context.CancelFunc
	mover          *reconfig.Mover // only used by the worker
	splitMeter     *traffic.SplitMeter
}

// clusterParts are the parts of a node that deal with other nodes. All of them are nil if no peers
// are possible.
type clusterParts struct {
	cluster  *cluster // shared by the other parts
	worker   *worker
	loop     *raftgroup.Loop     // runs the Raft groups
	groups   *groups             // creates replicas
	splitter *split.Splitter     // executes splits of partitions
	remover  *remover            // deletes replicas
	members  *membership         // this node as a member
	admin    *admin              // requests of administrators
	sender   *snapshots.Sender   // snapshots to other nodes
	receiver *snapshots.Receiver // snapshots from other nodes

	switchover *switchover.Switch // between standby and primary

	transactions *Transactions       // across partitions
	splitMeter   *traffic.SplitMeter // automatic splits
}

// frameMessages is the first byte of a frame with Raft messages.
var frameMessages = []byte{peers.FrameMessages}

// openCluster starts to listen for peers.
func (n *Node) openCluster() error {
	o := n.opts.Cluster
	if o == nil {
		return nil
	}
	var boot [8]byte
	if _, err := io.ReadFull(n.opts.Rand, boot[:]); err != nil {
		return fmt.Errorf("draw a number for this start: %w", err)
	}
	n.clusterParts = newClusterParts(n, le.Uint64(boot[:])|1)
	c := n.cluster
	n.registerHandlers()
	err := c.network.Listen(transport.Options{
		Cluster:       n.dir.Cluster,
		Listen:        o.PeerAddr,
		Network:       n.opts.Network,
		Secret:        o.Secret,
		TLS:           o.TLS,
		NewestVersion: c.newestVersion(),
		Requests:      o.Requests,
		Refused:       c.refusedByPeer,
		WrongCluster:  c.peerOfAnotherCluster,
		Lost:          c.framesLost,
		// Do not use Options.MaxRecordBytes, because the leader may allow larger records.
		Limits: transport.Limits{
			FrameBytes: wal.FormatRecordBytes + raftgroup.SendBytes, QueueBytes: n.opts.messageBytes(),
		},
		Logger: n.logger,
	})
	if err != nil {
		c.cancel()
	}
	return err
}

// newClusterParts makes all parts except for the transport. boot identifies this run of the process.
func newClusterParts(n *Node, boot uint64) clusterParts {
	c := &cluster{
		disk:           &n.disk,
		logger:         n.logger,
		partitions:     n.partitions,
		set:            n.Set,
		meta:           n.meta,
		topology:       &n.topology,
		limit:          n.limit,
		wg:             &n.wg,
		fatal:          n.fatal,
		o:              *n.opts.Cluster,
		autoSplit:      n.byDefault,
		peers:          n.peers,
		leaders:        n.leaders,
		own:            &n.own,
		now:            n.Now,
		rand:           n.opts.Rand,
		startedMs:      n.peers.NowMs(),
		self:           n.dir.Node,
		wakeController: make(chan struct{}, 1),
		mover:          reconfig.New(n.dir.Partitions),
	}
	c.mover.KeepLeaders = c.o.KeepLeaders
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.lost.init()
	c.worker = newWorker(n, boot>>8)
	c.loop = c.worker.loop
	c.meta.SetLoop(c.loop)
	n.SetLoop(c.loop)
	c.network = peers.NewNetwork(meta.Describe{
		ID: c.self, Boot: boot, PeerAddr: c.o.AdvertisePeer, Zone: c.o.Zone, Capacity: max(c.o.Capacity, 1),
		Version: c.o.Version,
	}, n.meta, n.peers, n.Ready, n.Joining)
	c.gossip = peers.NewGossip(peers.GossipConfig{
		Network: c.network, Loop: c.loop, Leaders: n.leaders, Own: &n.own, LargeFrom: c.o.LargeFrom,
		Standalone: c.standaloneGroups, LeadersChanged: n.topology.changed, PeerOverMemory: n.limit.Evictor.Wake,
	})
	parts := clusterParts{
		cluster: c, worker: c.worker, loop: c.loop,
		members: &membership{cluster: c},
		remover: &remover{cluster: c, files: n.files},
	}
	parts.splitter = split.New(split.Config{
		Partitions: c.set, Loop: c.loop, View: c.meta.View, Network: c.network, Peers: c.peers,
		Replicas: &c.lost, Snapshots: n.files,
		SlotsChanged: c.topology.changed, MaintainSoon: c.maintainSoon, BeforeDrop: c.o.BeforeDrop,
		Context: c.ctx, Group: c.wg, Logger: c.logger, Fatal: c.fatal,
	})
	parts.sender = snapshots.NewSender(n.files, snapshots.SenderOptions{
		Loop: c.loop, Transport: c.network, Peers: n.peers, Context: n.ctx, Go: n.wg.Go,
	})
	parts.receiver = snapshots.NewReceiver(n.files, snapshots.ReceiverOptions{
		Loop: c.loop, Splitter: parts.splitter, Clock: &n.now, Installed: c.groupChanged,
		Context: n.ctx, Go: n.wg.Go, Fatal: n.fatal,
	})
	parts.switchover = &switchover.Switch{State: &n.standby, Meta: n.meta, Partitions: n.Set, Network: c.network}
	parts.transactions = newTransactions(n, boot)
	parts.groups = &groups{cluster: c, files: n.files, now: &n.now, splitter: parts.splitter}
	meters := traffic.Config{Partitions: c.set, Meta: c.meta, Leaders: c.leaders, Network: c.network}
	parts.transactions.Meter = traffic.NewTransactionMeter(meters, parts.transactions.Coordinator.Stats)
	parts.admin = &admin{c, &statusCollector{c, parts.sender, parts.receiver, n.changeLog, &n.sweeper.clockJumps, &n.standby, parts.transactions.Meter}}
	c.splitMeter = traffic.NewSplitMeter(meters, c.o.SplitPeriod)
	parts.splitMeter = c.splitMeter
	return parts
}

// Advertise sets the addresses for clients, for clients of Redis Cluster and for the admin page. Call it
// before Load.
func (n *Node) Advertise(addr, redisClusterAddr, adminAddr string) {
	if n.cluster != nil {
		n.cluster.network.Advertise(addr, redisClusterAddr, adminAddr)
	}
}

// PeerAddr returns the address at which other nodes reach this one, or "" without a peer port.
func (n *Node) PeerAddr() string {
	if n.cluster == nil {
		return ""
	}
	return n.cluster.network.PeerAddr()
}

// DialRequests connects to the member whose clients use an address, to forward requests to it.
func (n *Node) DialRequests(ctx context.Context, addr string) (net.Conn, error) {
	return n.cluster.network.DialMember(ctx, addr)
}

// standaloneGroups returns the partitions that this node leads without Raft. On the worker.
func (c *cluster) standaloneGroups(view *meta.State) (groups []uint32) {
	if c.worker.onlyRaft {
		return nil
	}
	for i, p := range c.partitions[:min(len(view.Placements), len(c.partitions))] {
		target := view.Placements[i].Target
		if len(target) == 1 && target[0].Node == c.self && p.Mode() == partition.ModeStandalone {
			groups = append(groups, partition.GroupID(i))
		}
	}
	return groups
}

// metaChanged is called after each change of the meta state.
func (c *cluster) metaChanged() {
	if view := c.meta.View(); view != nil {
		if len(view.Members) > 1 {
			c.set.SetClustered()
			c.splitMeter.BeginCounting()
		}
	}
	c.publishUsers()
	c.topology.changed()
	c.maintainSoon()
	c.notifyController()
}

// maintainSoon makes the worker do its periodic work without the usual pause.
func (c *cluster) maintainSoon() {
	c.worker.maintainSoon.Store(true)
	c.loop.Wake()
}

func (c *cluster) notifyController() {
	timeutil.Signal(c.wakeController)
}

// groupChanged processes a new role, leader or configuration. On the worker.
func (c *cluster) groupChanged(group uint32) {
	st, ok := c.loop.Host().Status(group)
	if !ok {
		return
	}
	if group > 0 {
		c.partitions[group-1].Raft().SetStatus(&st)
	}
	c.maintainSoon()
	c.gossip.GroupChanged(&st)
	c.loop.Host().Redirect(group)
}

// framesLost makes the leaders on this node probe the log of a peer, because frames were lost.
func (c *cluster) framesLost(node ring.NodeID) {
	c.loop.Do(func() { c.loop.Host().Unreachable(node) })
}

func (c *cluster) refusedByPeer(err *transport.RefusedError) {
	c.recordRemoval(err)
	level := slog.LevelWarn
	// Do not log OwnAddress: a node that has replaced a dead one finds its own address. Other errors are
	// logged once, because they repeat with every attempt.
	if err.Code == transport.OwnAddress || !c.contact.shouldLog(err.Addr, err.Text, time.Now()) {
		level = slog.LevelDebug
	}
	c.logger.Log(c.ctx, level, "a peer refuses this node", "err", err)
}

// setUpGroups creates the groups after recovery and starts the worker.
func (n *Node) setUpGroups(ctx context.Context) error {
	recovered := n.recovered
	n.recovered = nil
	if n.cluster == nil || n.cluster.o.PeerAddr == "" {
		if err := refusePeers(n.dir, recovered); err != nil || n.cluster == nil {
			return err
		}
	}
	if err := n.groups.restore(ctx, recovered); err != nil {
		return err
	}
	n.meta.OnChange(func(view *meta.State) {
		n.seeVersionOffset(view.VersionOffset()) // before a promoted standby takes writes
		n.standby.Update(view)
		n.splitter.AddSplitsFrom(view)
		n.cluster.metaChanged()
	})
	n.seeVersionOffset(n.meta.View().VersionOffset())
	n.standby.Update(n.meta.View())
	n.cluster.publishUsers() // before the node is ready; the next change of the meta state needs a majority
	if n.Clustered() {
		n.splitMeter.BeginCounting()
	}
	n.cluster.loadedMs = n.cluster.peers.NowMs()
	n.wg.Go(n.worker.run)
	if n.meta.View() == nil {
		n.joining.Store(true) // until Load has ended; other nodes send messages as soon as they can
		n.progress.begin("joining the cluster")
		if err := n.members.join(ctx); err != nil {
			return err
		}
	}
	n.wg.Go(func() { n.members.run(n.stop) })
	n.wg.Go(func() { n.transactions.Coordinator.Run(n.cluster.ctx) })
	n.wg.Go(func() { n.transactions.Meter.Run(n.cluster.ctx, n.logger) })
	n.wg.Go(func() { n.splitMeter.Run(n.cluster.ctx, n.cluster.notifyController) })
	n.wg.Go(func() { (&controller{n.cluster}).run(n.stop) })
	return nil
}
