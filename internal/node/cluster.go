package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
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
	SplitPeriod     time.Duration // of the measurements for automatic splits; 0: crossing.Period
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
	partitions []*Partition
	slots      *atomic.Pointer[ring.Table]
	meta       *metaReplica
	worker     *worker
	loop       *raftgroup.Loop
	topology   *topology
	limit      *memory.Limiter
	clustered  *atomic.Bool    // of the node
	wg         *sync.WaitGroup // goroutines for which Close waits
	fatal      func(doing string, err error)

	o         ClusterOptions
	autoSplit bool // the setting of a cluster that this node begins
	transport *transport.Transport
	boot      uint64
	self      ring.NodeID
	peers     peerStates
	lost      lostReplicas
	ownState
	// Addresses of this node that others get. Set before Load.
	addr, redisClusterAddr, adminAddr string

	leaders     leaders
	relay       relayer
	knewLeader  atomic.Bool // some partition here has had a leader since the start
	loadedMs    int64       // when the groups began to run, in NowMs; set before the node is ready
	metaCurrent atomic.Bool // the meta state has been confirmed as current since the start

	noSpace atomic.Uint64 // number of writes refused because disks are full

	contact contact
	claim   addressClaim
	busy    atomic.Uint64 // number of writes refused because the queue is full

	wakeController chan struct{}   // wakes the controller
	ctx            context.Context // ends with Close
	cancel         context.CancelFunc
	mover          *reconfig.Mover // only used by the worker
	sharding       *Sharding
}

// ownState is the state that this node reports to its peers: whether it can lead, and whether it
// can take more data. Only the worker writes it, except for stopping and overdueScripts.
type ownState struct {
	stopping       atomic.Bool
	impeded        atomic.Bool  // groups that were led here could not commit: see raftgroup.Host.Impeded
	diskStalled    atomic.Bool  // the disk does not respond
	diskFull       atomic.Bool  // the disk is full; see full_disk.go in package raftgroup
	diskFullSince  atomic.Int64 // time on the worker's clock
	overdueScripts atomic.Int32 // see CountOverdueScripts
	scriptOverdue  bool         // overdueScripts as the peers know it; used by the worker
	memoryState    uint16       // see memory.Limiter.Flags; used by the worker
}

// declinesLeadership reports whether the node should lead no group: it is about to stop, its disk
// is stalled or full, or its entries do not reach the peers.
func (s *ownState) declinesLeadership() bool {
	return s.stopping.Load() || s.diskStalled.Load() || s.diskFull.Load() || s.impeded.Load()
}

// flags returns the state for a frame of leaders. On the worker.
func (s *ownState) flags() (flags byte) {
	if s.declinesLeadership() {
		flags = leadersDeclining
	}
	if s.diskFull.Load() {
		flags |= leadersDiskFull
	}
	return flags
}

// clusterParts are the parts of a node that deal with other nodes. All of them are nil if no peers
// are possible.
type clusterParts struct {
	cluster  *cluster // shared by the other parts
	worker   *worker
	loop     *raftgroup.Loop   // runs the Raft groups
	groups   *groups           // creates replicas
	splitter *splitter         // executes splits of partitions
	remover  *remover          // deletes replicas
	requests *raftRequests     // writes and reads
	members  *membership       // this node as a member
	admin    *admin            // requests of administrators
	sender   *snapshotSender   // snapshots to other nodes
	receiver *snapshotReceiver // snapshots from other nodes

	transactions *Transactions // across partitions
	sharding     *Sharding     // automatic splits
}

// Kinds of frames between nodes: the first byte.
var frameMessages = []byte{1}

const (
	kindMessages = 1
	kindLeaders  = 2
	kindDamaged  = 3
	kindExchange = 4
	kindReport   = 8 // see package relay
	kindUpdate   = 9
)

// Kinds of calls between nodes.
const (
	callInfo      = 1 // from a node outside the cluster: which cluster is this?
	callJoin      = 2
	callAnnounce  = 3 // from a member: its present addresses
	callStatus    = 4
	callTransfer  = 5
	callPinLeader = 6
	callCatchUp   = 9  // returns when the node has applied a given index of the meta group
	callReport    = 10 // see ClusterOptions.Report

	callChangeDatabases = 11 // to the coordinator: see wholebatch.go
	callWrites          = 12 // the node's recent wire.TransactionCounts
	callSplitReady      = 13 // has the node copied the keys for a split? See split_copy.go
	callUsage           = 16 // the node's usageReport
	callStandby         = 17 // see standbyCall
	callForget          = 20 // see handleForget
)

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
	t, err := transport.New(transport.Options{
		Cluster:       n.dir.Cluster,
		Node:          c.self,
		Boot:          c.boot,
		Listen:        o.PeerAddr,
		Network:       n.opts.Network,
		Secret:        o.Secret,
		TLS:           o.TLS,
		AgreedVersion: n.meta.agreedVersion,
		NewestVersion: c.newestVersion(),
		Requests:      o.Requests,
		Resolve:       func(node ring.NodeID) (string, bool) { return c.peers.resolve(n.meta.view.Load(), node) },
		Handler:       (*peerHandler)(n),
		Admit:         c.admitPeer,
		Refused:       c.refusedByPeer,
		WrongCluster:  c.peerOfAnotherCluster,
		Connected:     n.greetPeer,
		Lost:          c.framesLost,
		ManyPeers:     c.relay.large.Load,
		// Do not use Options.MaxRecordBytes, because the leader may allow larger records.
		Limits: transport.Limits{
			FrameBytes: wal.FormatRecordBytes + raftgroup.SendBytes, QueueBytes: n.opts.messageBytes(),
		},
		Logger: n.logger,
	})
	if err != nil {
		c.cancel()
		return err
	}
	c.transport = t
	if c.o.AdvertisePeer == "" && o.PeerAddr != "" {
		host, _, err := net.SplitHostPort(t.Addr())
		if ip := net.ParseIP(host); err == nil && ip != nil && ip.IsUnspecified() {
			t.Close()
			return fmt.Errorf("peer address %s is every address of this machine: "+
				"say with --advertise-peer-addr which one others reach it by", t.Addr())
		}
		c.o.AdvertisePeer = t.Addr()
	}
	return nil
}

// newClusterParts makes all parts except for the transport. boot identifies this run of the process.
func newClusterParts(n *Node, boot uint64) clusterParts {
	c := &cluster{
		disk:           &n.disk,
		logger:         n.logger,
		partitions:     n.partitions,
		slots:          &n.slots,
		meta:           n.meta,
		topology:       &n.topology,
		limit:          n.limit,
		clustered:      &n.clustered,
		wg:             &n.wg,
		fatal:          n.fatal,
		o:              *n.opts.Cluster,
		autoSplit:      n.byDefault,
		boot:           boot,
		self:           n.dir.Node,
		wakeController: make(chan struct{}, 1),
		mover:          reconfig.New(n.dir.Partitions),
	}
	c.mover.KeepLeaders = c.o.KeepLeaders
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.peers.init()
	c.lost.init()
	c.relay.c = c
	c.leaders.init(len(n.partitions) + 1)
	c.worker = newWorker(n, boot>>8)
	c.loop = c.worker.loop
	c.meta.loop = c.loop
	n.limit.SetPeers(&c.peers, c.meta.view.Load, c.loop.Wake)
	parts := clusterParts{
		cluster: c, worker: c.worker, loop: c.loop,
		members: &membership{cluster: c}, requests: &raftRequests{c, &n.opts},
		splitter: &splitter{cluster: c, files: n.files, now: &n.now, copies: map[int]*earlyCopy{}},
		remover:  &remover{cluster: c, files: n.files},
		sender:   &snapshotSender{cluster: c, files: n.files, slots: make(chan struct{}, maxSending)},
	}
	parts.receiver = &snapshotReceiver{
		cluster:  c,
		files:    n.files,
		now:      &n.now,
		splitter: parts.splitter,
		arrived:  make(map[uint32]receivedSnapshot),
	}
	parts.transactions = newTransactions(n, boot)
	parts.groups = &groups{cluster: c, files: n.files, now: &n.now, splitter: parts.splitter}
	parts.splitter.groups, parts.splitter.requests = parts.groups, parts.requests
	crossings := &parts.transactions.Crossings
	parts.admin = &admin{c, &statusCollector{c, parts.sender, parts.receiver, &n.sweeper.clockJumps, &n.standby, crossings}}
	c.sharding = newSharding(c, parts.admin.status)
	parts.sharding = c.sharding
	return parts
}

// present returns the partitions that exist now, as far as this node knows.
func (c *cluster) present() []*Partition { return c.partitions[:c.slots.Load().Len()] }

// Advertise sets the addresses for clients, for clients of Redis Cluster and for the admin page. Call it
// before Load.
func (n *Node) Advertise(addr, redisClusterAddr, adminAddr string) {
	if n.cluster != nil {
		n.cluster.addr, n.cluster.adminAddr = addr, adminAddr
		n.cluster.redisClusterAddr = redisClusterAddr
	}
}

// PeerAddr returns the address at which other nodes reach this one, or "" without a peer port.
func (n *Node) PeerAddr() string {
	if n.cluster == nil {
		return ""
	}
	return n.cluster.o.AdvertisePeer
}

// DialRequests connects to the member whose clients use an address, to forward requests to it.
func (n *Node) DialRequests(ctx context.Context, addr string) (net.Conn, error) {
	if view := n.meta.view.Load(); view != nil {
		for i := range view.Members {
			if view.Members[i].Addr == addr {
				return n.cluster.transport.DialRequests(ctx, view.Members[i].ID)
			}
		}
	}
	return nil, fmt.Errorf("no member of the cluster has the address %s", addr)
}

// describe returns this node's entry in the list of members. A member must have a peer address, so
// a node without a peer port uses its address for clients.
func (c *cluster) describe() meta.Describe {
	return meta.Describe{
		ID: c.self, Addr: c.addr, PeerAddr: cmp.Or(c.o.AdvertisePeer, c.addr), AdminAddr: c.adminAddr, Zone: c.o.Zone,
		Capacity: max(c.o.Capacity, 1), Version: c.o.Version, Boot: c.boot, RedisClusterAddr: c.redisClusterAddr,
	}
}

// metaChanged is called after each change of the meta state.
func (c *cluster) metaChanged() {
	if view := c.meta.view.Load(); view != nil {
		c.addSplitsFrom(view)
		if len(view.Members) > 1 {
			c.clustered.Store(true)
			c.sharding.beginCounting()
		}
	}
	c.publishUsers()
	c.topology.changed()
	c.worker.maintainSoon.Store(true)
	c.loop.Wake()
	c.notifyController()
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
		c.partitions[group-1].reading.SetStatus(&st)
		if st.Leader != 0 {
			c.knewLeader.Store(true)
		}
	}
	c.worker.maintainSoon.Store(true)
	c.loop.Wake()
	changed := false
	switch {
	case st.Leads:
		changed = c.leaders.set(group, st.Term, c.self)
		c.broadcastLeaders()
	case st.Leader != 0 && !st.LeaderNode.IsZero():
		changed = c.leaders.set(group, st.Term, st.LeaderNode)
	default:
		changed = c.leaders.clear(group, st.Term)
	}
	c.loop.Host().Redirect(group)
	if changed {
		c.topology.changed()
	}
}

// admission returns how other nodes prove that they belong to the cluster.
func (c *cluster) admission() string {
	switch {
	case c.o.PeerAddr == "": // it has no port for other nodes
		return ""
	case c.o.TLS != nil:
		return wire.AdmitCertificate
	case c.o.Secret != nil:
		return wire.AdmitSecret
	}
	return wire.AdmitAnyone
}

// admitPeer refuses removed members.
func (c *cluster) admitPeer(node ring.NodeID, _ uint64) error {
	if view := c.meta.view.Load(); view != nil && view.Tombstoned(node) {
		return fmt.Errorf(
			"the node %v was removed from the cluster: it can come back with a new data directory and --join", node)
	}
	return nil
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

// addMeta adds the meta group's replica to the host.
func (c *cluster) addMeta(hard raftgroup.HardState, tail []raftgroup.Entry, diverged bool) error {
	m := c.meta
	st, conf := m.group.State(), m.group.Configuration()
	return c.loop.Host().Add(raftgroup.RaftConfig{
		Group:       0,
		Hard:        hard,
		Conf:        conf,
		Machine:     m,
		Applied:     st.Index,
		AppliedTerm: st.Term,
		Entries:     tail,
		Diverged:    diverged,
		Stamp:       m.stamp,
		StampAt:     0,
		Forward:     true,
		Campaign:    slices.Equal(conf.Voters, []uint64{hard.Replica}) && len(conf.Outgoing) == 0,
	})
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
	n.meta.changed = func() {
		n.seeVersionOffset(n.meta.view.Load().VersionOffset()) // before a promoted standby takes writes
		n.standby.Update(n.meta.view.Load())
		n.cluster.metaChanged()
	}
	n.seeVersionOffset(n.meta.view.Load().VersionOffset())
	n.standby.Update(n.meta.view.Load())
	n.cluster.publishUsers() // before the node is ready; the next change of the meta state needs a majority
	if n.clustered.Load() {
		n.sharding.beginCounting()
	}
	n.cluster.loadedMs = n.cluster.peers.NowMs()
	n.wg.Go(n.worker.run)
	if n.meta.view.Load() == nil {
		n.joining.Store(true) // until Load has ended; other nodes send messages as soon as they can
		n.progress.begin("joining the cluster")
		if err := n.members.join(ctx); err != nil {
			return err
		}
	}
	n.wg.Go(func() { n.members.run(n.stop) })
	n.wg.Go(func() { n.transactions.Coordinator.Run(n.cluster.ctx) })
	n.wg.Go(func() { n.transactions.Crossings.run(n.stop) })
	n.wg.Go(func() { n.sharding.run(n.stop) })
	n.wg.Go(func() { (&controller{n.cluster}).run(n.stop) })
	return nil
}
