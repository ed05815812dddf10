package members

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

const (
	// afterFailure is appended to the node ID in SettingSentinelMaster if the previous master
	// failed.
	afterFailure = " after-failure"
	// sentinelTimeout limits each wait for the meta group, so that a node can shut down even
	// without a quorum.
	sentinelTimeout = 2 * time.Second
	// newLeaderDelay is how long a new meta group leader waits before it chooses a master, so that
	// it can hear from all running nodes first.
	newLeaderDelay = time.Second
)

// Sentinel implements nodeapi.Sentinel by choosing the node that Redis Sentinel clients treat as
// their master. Some clients retry their writes whenever the master changes, so the choice needs to
// be stable. It is stored in the meta group, and is kept for as long as that node is serving. See
// docs/design/protocol.md.
//
// The master changes in three ways: Run replaces a master that has stopped serving, Failover
// switches on request, and Resign hands over before a graceful shutdown.
type Sentinel struct {
	SentinelConfig
	changed chan struct{}
}

// SentinelConfig holds the dependencies of a Sentinel.
type SentinelConfig struct {
	peers.Local
	Topology *TopologyCache
	// WhyNotServing returns the reason why this node cannot serve clients, or "" if it can.
	WhyNotServing func() string
	// Transfer moves a partition's leadership to another node. See replicas.Mover.Transfer.
	Transfer func(ctx context.Context, partition int, to ring.NodeID) (changed bool, err error)
}

// NewSentinel returns a new Sentinel. It must be called before the node loads its data.
func NewSentinel(c SentinelConfig) *Sentinel {
	s := &Sentinel{c, make(chan struct{}, 1)}
	c.Topology.OnTopology(func() { timeutil.Signal(s.changed) })
	return s
}

// Changed implements nodeapi.Sentinel.
func (s *Sentinel) Changed() <-chan struct{} { return s.changed }

// View implements nodeapi.Sentinel. It returns nil on a node that has never had peers, and an empty
// view until the node's meta state has caught up.
func (s *Sentinel) View() *nodeapi.SentinelView {
	if s.Topology.Partitions.Ready() && !s.Dir.HadPeers() {
		return nil
	}
	result := new(nodeapi.SentinelView)
	if !s.Meta.Current() {
		return result // the stored master may have been replaced while this node was down
	}
	view := s.Meta.View()
	master := s.master(view)
	result.AfterFailure = strings.HasSuffix(view.Setting(metagroup.SettingSentinelMaster), afterFailure)
	for i := range view.Members {
		m := &view.Members[i]
		if m.Absent() && m.ID != master {
			continue // it must not count toward the quorum
		}
		resigned := hasResigned(view, m)
		// Report a killed node immediately, because node-redis never stops dialing a master that
		// was described as healthy.
		down := resigned || !s.serves(m) || s.Network.JustLost(m.ID)
		node := nodeapi.SentinelNode{ID: m.ID.String(), Addr: m.Addr, DiscoveryAddr: m.SentinelAddr, Down: down}
		result.Nodes = append(result.Nodes, node)
		if m.ID == master {
			result.Master = node
			result.Resigning = resigned
		}
	}
	return result
}

// master returns the master that is stored in the meta state. If none has been stored yet, it
// returns the leader of the first partition.
func (s *Sentinel) master(view *meta.State) ring.NodeID {
	stored := strings.TrimSuffix(view.Setting(metagroup.SettingSentinelMaster), afterFailure)
	id, err := ring.ParseNodeID(stored)
	if err != nil {
		id, _ = s.Leaders.Get(partition.GroupID(0))
	}
	return id
}

// hasResigned reports whether m's current process has called Resign. The setting stores the
// process's boot number, so a resignation does not outlast a restart.
func hasResigned(view *meta.State, m *meta.Member) bool {
	return view.Setting(metagroup.SettingSentinelResigned) == strconv.FormatUint(m.Boot, 10)
}

// serves reports whether, as far as this node knows, m is serving clients. m may be nil.
func (s *Sentinel) serves(m *meta.Member) bool {
	switch {
	case m == nil || m.State == meta.Removed:
		return false
	case m.ID == s.Network.Self():
		return !s.Own.NotServing.Load()
	}
	return s.Peers.Alive(m.ID, m.Boot) && !s.Peers.HasFlag(m.ID, peers.NotServing)
}

// declines reports whether a node is avoiding leadership, because it is shutting down or has a
// problem such as a full disk.
func (s *Sentinel) declines(id ring.NodeID) bool {
	if id == s.Network.Self() {
		return s.Own.DeclinesLeadership()
	}
	return s.Peers.HasFlag(id, peers.Declining)
}

// successors returns the nodes that could replace the master, in order of preference.
func (s *Sentinel) successors(view *meta.State) []ring.NodeID {
	master := s.master(view)
	leader, _ := s.Leaders.Get(partition.GroupID(0))
	var best, healthy, others []ring.NodeID
	for _, m := range view.Members {
		switch {
		// Skip nodes that cannot be the next master.
		case m.ID == master || !s.serves(&m) || hasResigned(view, &m):
		case m.State != meta.Active || s.declines(m.ID):
			others = append(others, m.ID)
		case m.ID == leader: // with a single partition, the leader never forwards requests
			best = append(best, m.ID)
		default:
			healthy = append(healthy, m.ID)
		}
	}
	return slices.Concat(best, healthy, others)
}

// store commits a cluster setting in the meta group.
func (s *Sentinel) store(ctx context.Context, key, value string) error {
	ctx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	_, err := s.Meta.Commit(ctx, &meta.SetSetting{Key: key, Value: value})
	if err != nil {
		s.Logger.Debug("failed to change the master for Sentinel clients", "err", err)
	}
	return err
}

// Run reports to the peers whether this node is serving clients. While this node leads the meta
// group, Run also replaces a master that has stopped serving. It returns when ctx is canceled.
func (s *Sentinel) Run(ctx context.Context) {
	lastFollowerAt := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.Schedule.Next(controlInterval):
		}
		if !s.Dir.HadPeers() {
			continue
		}
		notServing := s.WhyNotServing() != ""
		if s.Own.NotServing.Swap(notServing) != notServing {
			s.Loop.Do(s.Gossip.Broadcast)
		}
		// Group 0 is the meta group. Only its leader chooses a master.
		if !s.Leaders.IsSelf(0) {
			lastFollowerAt = time.Now()
		}
		if time.Since(lastFollowerAt) < newLeaderDelay || s.choose() == "" {
			continue
		}
		// If this process was paused, all of its peers appear to be silent. Catch up with the meta
		// group and decide again before replacing the master.
		stillLeads := s.Meta.Sync(ctx, sentinelTimeout) && s.Leaders.IsSelf(0)
		if choice := s.choose(); stillLeads && choice != "" {
			_ = s.store(ctx, metagroup.SettingSentinelMaster, choice) // retried in the next iteration
		}
	}
}

// choose returns a new value for SettingSentinelMaster, or "" to keep the current one.
func (s *Sentinel) choose() string {
	view := s.Meta.View()
	master := s.master(view)
	if s.serves(view.Member(master)) {
		// Store the default choice, so that the master no longer follows the first partition's
		// leader.
		if view.Setting(metagroup.SettingSentinelMaster) == "" {
			return master.String()
		}
		return ""
	}
	if next := s.successors(view); len(next) > 0 && !master.IsZero() {
		return next[0].String() + afterFailure
	}
	return ""
}

// Failover implements nodeapi.Sentinel. If the new master is a voter in the first partition, it
// also becomes that partition's leader.
func (s *Sentinel) Failover(ctx context.Context) (switched bool, err error) {
	if !s.Meta.Current() {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
	defer cancel()
	view := s.Meta.View()
	first := view.Group(uint64(partition.GroupID(0)))
	for _, next := range s.successors(view) {
		isVoter := func(r meta.Replica) bool { return r.Node == next && r.Role != meta.Learner }
		if slices.ContainsFunc(first.Actual, isVoter) {
			if _, err = s.Transfer(ctx, 0, next); err != nil {
				continue
			}
		}
		return true, s.store(ctx, metagroup.SettingSentinelMaster, next.String())
	}
	return false, partition.WithStatus(err)
}

// Resign implements nodeapi.Sentinel. If this node is the master and has a successor, Resign
// announces that it is stepping down and returns a function that installs the successor. Otherwise
// it returns nil. If any step fails, the other nodes still replace this master once it stops
// responding.
func (s *Sentinel) Resign(ctx context.Context) (nameSuccessor func()) {
	successor := func() string {
		view := s.Meta.View()
		if s.master(view) != s.Network.Self() {
			return ""
		}
		if next := s.successors(view); len(next) > 0 && !s.declines(next[0]) {
			return next[0].String()
		}
		return "" // the whole cluster is probably shutting down
	}
	if !s.Meta.Current() || successor() == "" {
		return nil
	}
	boot := strconv.FormatUint(s.Network.Describe().Boot, 10)
	if s.store(ctx, metagroup.SettingSentinelResigned, boot) != nil {
		return nil
	}
	waitCtx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	s.Network.AwaitPeers(waitCtx)
	return func() {
		if next := successor(); next != "" {
			_ = s.store(ctx, metagroup.SettingSentinelMaster, next)
		}
	}
}
