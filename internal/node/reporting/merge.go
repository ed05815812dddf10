package reporting

import (
	"cmp"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/room"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file builds the cluster status from two sources. The state of the meta group says what
// should exist, and each node's Report says what is actually running. The meta group's state also
// fills the gaps left by nodes that did not respond.

// observer holds the information about the cluster that a node has locally, without contacting
// other nodes.
type observer struct {
	view    *meta.State
	leaders *peers.Leaders
	peers   *peers.States
}

// reports maps each node that responded to its report.
type reports = map[ring.NodeID]Report

// running has an entry for each other node that is known to be running, even if it has not reported.
type running = map[ring.NodeID]peers.Answer

// merge combines the nodes' reports with the meta group's state into a cluster status.
func (o observer) merge(all reports, others running) *wire.ClusterStatus {
	view := o.view
	s := &wire.ClusterStatus{
		TimeMs:       time.Now().UnixMilli(),
		Node:         o.leaders.Self().String(),
		Epoch:        view.Epoch,
		Paused:       view.Paused,
		Replicas:     view.Replicas,
		MinReplicas:  view.MinReplicas(),
		Forming:      view.Forming(),
		PeerProtocol: int(metagroup.AgreedVersion(view)),
		Nodes:        o.nodes(all, others),
		Partitions:   o.partitions(all),
		Moves:        []wire.MoveStatus{},
	}
	doubtReplicas(s)
	s.Meta.Leader, s.Meta.Term = o.leaderOf(0)
	s.Meta.Voters = votersOf(&view.Meta)
	for _, m := range meta.Moves(view) {
		s.Moves = append(s.Moves, moveStatus(&m, &s.Partitions[m.Partition], all))
	}
	var transactions []*wire.TransactionStatus
	usage := map[ring.NodeID]*traffic.UsageReport{}
	rooms := meta.Rooms{}
	for id, r := range all {
		rooms[id] = r.Room
		transactions = append(transactions, r.Transactions)
		usage[id] = r.Usage
	}
	room.Forecast(s, view, rooms, o.peers)
	s.Transactions = traffic.MergeTransactions(view, transactions)
	s.Splits = traffic.SplitStatus(view, usage)
	for _, r := range all {
		s.Splits.NoMemory = append(s.Splits.NoMemory, r.SplitsAwaitingMemory...)
	}
	slices.Sort(s.Splits.NoMemory)
	s.Splits.NoMemory = slices.Compact(s.Splits.NoMemory)
	// A node without replicas has finished joining if there are too few partitions to give it any.
	if status.ReplicasPlaced(s) == nil {
		for i := range s.Nodes {
			if n := &s.Nodes[i]; n.State == wire.NodeJoining {
				n.State = wire.NodeActive
			}
		}
	}
	s.ChangeLog = changeLogStatus(s.Partitions, all)
	s.Archive = archiveStatus(view, s.Partitions, all)
	return s
}

// doubtReplicas makes sure that no replica on a running but absent node is shown as up to date, because
// that node has not confirmed that the replica is usable.
func doubtReplicas(s *wire.ClusterStatus) {
	view := status.New(s)
	for _, p := range s.Partitions {
		for i, r := range p.Replicas {
			if n := view.Node(r.Node); n != nil && n.RunsButAbsent() {
				p.Replicas[i].State = "unknown"
				p.Replicas[i].Match = 0
			}
		}
	}
}

// leaderOf returns a group's last known leader and that leader's term. It returns "" and 0 if no
// leader is known.
func (o observer) leaderOf(group uint32) (node string, term uint64) {
	if leader, term := o.leaders.Get(group); !leader.IsZero() {
		return leader.String(), term
	}
	return "", 0
}

// partitions returns the status of each partition as reported by its leader. If two nodes claim to
// lead a partition, the one with the higher term wins. If no leader reported, the status is derived
// from the meta group's state.
func (o observer) partitions(all reports) []wire.PartitionStatus {
	slots := o.view.Slots()
	parts := make([]wire.PartitionStatus, slots.Len())
	for _, r := range all {
		for _, p := range r.Partitions {
			if p.Number < len(parts) && p.Term >= parts[p.Number].Term {
				parts[p.Number] = p
			}
		}
	}
	for i := range parts {
		p := &parts[i]
		pl := &o.view.Placements[i]
		p.Number = i
		p.Moving = !pl.Converged()
		p.Voters = votersOf(pl)
		p.Verification = verificationOf(pl)
		if first, last := slots.Range(i); first <= last {
			p.Slots = [2]int{int(first), int(last)}
		}
		// No leader reported this partition.
		if len(p.Replicas) == 0 {
			p.Leader, p.Term = o.leaderOf(partition.GroupID(i))
			p.Replicas = []wire.ReplicaStatus{} // encode as [], not null
			for _, r := range pl.Actual {
				replica := wire.ReplicaStatus{Node: r.Node.String(), ID: r.ID, Role: r.Role.String()}
				p.Replicas = append(p.Replicas, replica)
			}
		}
		for _, r := range pl.Target {
			p.Target = append(p.Target, r.Node.String())
		}
	}
	for child, pl := range o.view.Placements {
		if pl.AwaitsSplit() && pl.From.Partition < len(parts) {
			parts[pl.From.Partition].Splitting = child
		}
	}
	return parts
}

// votersOf returns the IDs of the nodes that have a voting replica of a group.
func votersOf(pl *meta.Placement) (nodes []string) {
	for _, node := range pl.Voters() {
		nodes = append(nodes, node.String())
	}
	return nodes
}

// verificationOf summarizes the latest comparison of a partition's replicas: which were hashed,
// which were skipped and why, and which differ.
func verificationOf(pl *meta.Placement) wire.Verification {
	v := &pl.Verification
	s := wire.Verification{Round: v.Round, TimeMs: v.TimeMs, Index: v.Index, NoMajority: v.NoMajority}
	for _, h := range v.Hashes {
		if h.Skipped == "" {
			s.Checked = append(s.Checked, h.Node.String())
		} else {
			s.Unchecked = append(s.Unchecked, wire.UncheckedReplica{Node: h.Node.String(), Reason: h.Skipped})
		}
	}
	for _, r := range pl.Suspects() {
		s.Differing = append(s.Differing, r.Node.String())
	}
	return s
}

// nodes returns the status of each member, sorted by name.
func (o observer) nodes(all reports, others running) (nodes []wire.NodeStatus) {
	assigned := assignmentsOf(o.view)
	for _, m := range o.view.Members {
		r, responded := all[m.ID]
		node := r.Node
		if !responded {
			node.Replicas = assigned.replicas[m.ID]
			node.Fitness = fitnessOf(fitness.Verdict{Standing: o.peers.Standing(m.ID)})
			// A node that is still loading its data does not respond, but the meta group's leader
			// reports its progress.
			for _, report := range all {
				if percent, ok := report.Starters[m.ID.String()]; ok {
					node.Loading = []wire.LoadStatus{{Partition: wire.LoadingAtStart, Percent: percent}}
				}
			}
		}
		node.Name = o.view.NameOf(&m)
		o.describeMember(&node, &m, responded)
		if answer, runs := others[m.ID]; node.State == wire.NodeDown && (runs || responded || node.Loading != nil) {
			describeRunning(&node, answer)
		}
		node.Meta = assigned.metaRoles[m.ID]
		node.Target = assigned.targets[m.ID]
		nodes = append(nodes, node)
	}
	slices.SortFunc(nodes, func(a, b wire.NodeStatus) int { return cmp.Compare(a.Name, b.Name) })
	return nodes
}

// describeRunning corrects the state of a node that would be shown as down, but is known to be running.
func describeRunning(s *wire.NodeStatus, answer peers.Answer) {
	s.Since = 0
	s.State = wire.NodeReturning
	if answer.Err != nil && s.Loading == nil && !answer.Starting {
		s.State = wire.NodeUnqueryable
		s.QueryError = answer.Err.Error()
		s.InContact = answer.InContact
	}
}

// assignments summarizes which replicas the meta group has placed on each node.
type assignments struct {
	metaRoles         map[ring.NodeID]string
	replicas, targets map[ring.NodeID]int // current and desired number of replicas per node
}

// assignmentsOf tallies the placements in view by node.
func assignmentsOf(view *meta.State) assignments {
	s := assignments{map[ring.NodeID]string{}, map[ring.NodeID]int{}, map[ring.NodeID]int{}}
	for _, r := range view.Meta.Actual {
		s.metaRoles[r.Node] = r.Role.String()
	}
	for _, pl := range view.Placements {
		for _, r := range pl.Target {
			s.targets[r.Node]++
		}
		for _, r := range pl.Actual {
			s.replicas[r.Node]++
		}
	}
	return s
}

// describeMember fills in the fields of s that come from the meta group's state. A node that did
// not respond counts as down even if the cluster has not marked it as down yet. Otherwise
// `cluster status --wait` could report a healthy cluster too early. See also describeRunning.
func (o observer) describeMember(s *wire.NodeStatus, m *meta.Member, responded bool) {
	s.ID = m.ID.String()
	s.Addr = m.Addr
	s.PeerAddr = m.PeerAddr
	s.AdminAddr = m.AdminAddr
	s.Zone = m.Zone
	s.Capacity = int(m.Capacity)
	s.Version = m.Version
	s.Since = max(m.JoinedMs, m.StateMs)
	s.Joined = m.JoinedMs
	s.Excluded = m.Excluded
	s.Avoided = m.AvoidedMs
	s.Leaving = m.State == meta.Leaving
	s.Draining = m.State == meta.Draining || s.Leaving
	// LastSeenMsAgo is 0 for this node and -1 for a node that has never been heard from.
	switch lastHeard := o.peers.LastHeard(m.ID); {
	case m.ID == o.leaders.Self():
	case lastHeard == 0:
		s.LastSeenMsAgo = -1
	default:
		s.LastSeenMsAgo = max(1, o.peers.NowMs()-lastHeard)
	}
	s.State = memberState(m, s.Replicas, responded)
	if s.State == wire.NodeDown {
		// The node had already been silent for some time when it was marked as down.
		s.Since = max(m.DownSinceMs-peers.SilentMs, 1)
		// The log's time is in the future if a clock that was ahead has been corrected.
		if m.Up() || s.Since > time.Now().UnixMilli() {
			s.Since = o.peers.LastHeardUnix(m.ID)
		}
	}
}

// memberState returns a member's state as it is displayed to users.
func memberState(m *meta.Member, replicas int, responded bool) string {
	switch {
	case m.State == meta.Removed:
		return wire.NodeRemoved
	case !m.Up() || !responded:
		return wire.NodeDown
	case m.State != meta.Active:
		return wire.NodeDraining
	case replicas == 0:
		return wire.NodeJoining
	}
	return wire.NodeActive
}
