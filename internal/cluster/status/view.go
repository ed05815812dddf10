package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// View wraps a cluster status with an index of its nodes by ID, and provides queries on it.
//
// The status lists the nodes and the partitions of the key space. Each partition is a Raft group,
// whose Replicas are its current members (voters and learners), and whose Target lists the nodes
// that should host it once all moves have finished. The queries combine the two lists: whether a
// replica is usable, for example, depends on the state of its node.
type View struct {
	Status *wire.ClusterStatus
	nodes  map[string]*wire.NodeStatus
}

// ShortID is the number of digits to show when abbreviating a node ID.
const ShortID = 8

// New returns a View of st.
func New(st *wire.ClusterStatus) *View {
	v := &View{Status: st, nodes: map[string]*wire.NodeStatus{}}
	for i := range st.Nodes {
		v.nodes[st.Nodes[i].ID] = &st.Nodes[i]
	}
	return v
}

// Name returns the name of the node with the given ID, or the abbreviated ID if the status does not
// contain that node.
func (v *View) Name(id string) string {
	if n := v.nodes[id]; n != nil {
		return n.Name
	}
	return id[:min(ShortID, len(id))]
}

// Node returns the node with the given ID, or nil if the status does not contain it.
func (v *View) Node(id string) *wire.NodeStatus { return v.nodes[id] }

// Down reports whether a node cannot be relied on, because it is absent (see wire.NodeStatus.Absent)
// or is not a member of the cluster. Text for the operator must also consider Runs.
func (v *View) Down(node string) bool {
	n := v.nodes[node]
	return n == nil || n.Absent() || n.State == wire.NodeRemoved
}

// Runs reports whether a member is known to be running, even if it is Down.
func (v *View) Runs(node string) bool {
	n := v.nodes[node]
	return n != nil && n.State != wire.NodeDown && n.State != wire.NodeRemoved
}

// linkIsBroken reports whether the node that produced the status cannot reach the given node, although
// other nodes can.
func (v *View) linkIsBroken(node string) bool {
	self := v.nodes[v.Status.Node]
	return self != nil && slices.Contains(self.Unreachable, node)
}

// serves reports whether a node takes part in replication, even if it cannot be queried.
func (v *View) serves(node string) bool {
	return !v.Down(node) || (v.Runs(node) && v.nodes[node].InContact)
}

// Corrupt reports whether a node's replica of a partition is unusable, either because it is corrupt
// and awaiting replacement or because it has halted after finding that its log contradicts the
// leader's.
func (v *View) Corrupt(partition int, node string) bool {
	n := v.nodes[node]
	return n != nil && (slices.Contains(n.Corrupt, partition) || slices.Contains(n.Halted, partition))
}

// Members returns the number of nodes that are eligible to hold replicas.
func (v *View) Members() (count int) {
	for i := range v.Status.Nodes {
		if MayHold(&v.Status.Nodes[i]) {
			count++
		}
	}
	return count
}

// MayHold reports whether a node is eligible to hold replicas, meaning that it is neither removed
// nor draining.
func MayHold(n *wire.NodeStatus) bool {
	return n.State != wire.NodeRemoved && n.State != wire.NodeDraining && !n.Draining
}

// Now returns the time at which the status was produced, according to the reporting node's clock,
// which may differ from the local one. It returns local if the status has no time.
func (v *View) Now(local time.Time) time.Time {
	if v.Status.TimeMs > 0 {
		return time.UnixMilli(v.Status.TimeMs)
	}
	return local
}

// replicaCounts summarizes the voting replicas of a partition.
type replicaCounts struct {
	desired  int
	voters   int
	majority int
	running  int // on a node that is known to be running
	unknown  int // on a node that takes part in replication, but cannot be queried
	live     int // intact and on a node that is up
	current  int // live and up to date; see View.isCurrent
	corrupt  int // on a node that is up, but corrupt or halted
}

// replicas counts the voters of a partition by state. Learners are ignored.
func (v *View) replicas(p *wire.PartitionStatus) replicaCounts {
	// A target changes by one replica at a time, so also take the final number of replicas into
	// account. That is the configured number, or the number of eligible nodes if there are fewer.
	c := replicaCounts{desired: max(len(p.Target), min(v.Status.Replicas, v.Members()))}
	for _, r := range p.Replicas {
		if r.Role == wire.ReplicaLearner {
			continue
		}
		c.voters++
		if v.Runs(r.Node) {
			c.running++
		}
		if v.Down(r.Node) {
			if v.serves(r.Node) {
				c.unknown++
			}
			continue
		}
		if v.Corrupt(p.Number, r.Node) {
			c.corrupt++
			continue
		}
		c.live++
		if v.isCurrent(p, &r) {
			c.current++
		}
	}
	c.majority = c.voters/2 + 1
	if c.desired == 0 {
		c.desired = c.voters
	}
	return c
}

// loading reports whether a node is loading a snapshot of a partition, and if so, its progress.
func (v *View) loading(partition int, node string) (percent float64, ok bool) {
	if n := v.nodes[node]; n != nil {
		for _, l := range n.Loading {
			if l.Partition == partition {
				return l.Percent, true
			}
		}
	}
	return 0, false
}

// isCurrent reports whether a replica has loaded its data and either has the whole log or is
// receiving it continuously.
func (v *View) isCurrent(p *wire.PartitionStatus, r *wire.ReplicaStatus) bool {
	if _, ok := v.loading(p.Number, r.Node); ok {
		return false
	}
	if n := v.nodes[r.Node]; n != nil && slices.Contains(n.Recovering, p.Number) {
		// The replica is recovering from a power failure, so its leader may still count entries
		// that it has lost.
		return false
	}
	// Match is the last log index known to be on the replica. State is the leader's Raft progress
	// state for it, in which "replicate" means that entries are being streamed. A replica with no
	// reported state is assumed to be current.
	hasAll := p.Commit > 0 && r.Match >= p.Commit
	return hasAll || r.State == "" || r.State == "replicate"
}

// hasTooFewVoters reports whether a group has fewer voters than it should, or has a voter that does
// not take part in replication.
func (v *View) hasTooFewVoters(voters []string, desired int) bool {
	isMissing := func(node string) bool { return !v.serves(node) }
	return len(voters) < min(desired, v.Members()) || slices.ContainsFunc(voters, isMissing)
}

// PartitionState returns a short description of a partition's state, along with the corresponding
// verdict. If several descriptions apply, it returns the most serious one. For example, a partition
// with three voters is "2 of 3 replicas" (Degraded) if one follower is down, and "no majority: 1 of
// 3" (Unavailable) if both are.
func (v *View) PartitionState(p *wire.PartitionStatus) (string, Verdict) {
	c := v.replicas(p)
	switch {
	case c.live+c.unknown < c.majority:
		return fmt.Sprintf("no majority: %d of %d", c.live+c.unknown, c.voters), Unavailable
	case !v.serves(p.Leader):
		return "no leader", Unavailable
	// Forming is nonzero while a new cluster is still waiting for its initial voters.
	case v.Status.Forming > 0 || c.voters < v.Status.MinReplicas:
		return "too few replicas for writes", Unavailable
	case slices.ContainsFunc(v.Status.Nodes, func(n wire.NodeStatus) bool {
		return slices.Contains(n.Halted, p.Number)
	}):
		return "a replica has halted", Degraded
	case len(p.Verification.Differing) > 0:
		return "replicas differ", Degraded
	}
	for _, r := range p.Replicas {
		if percent, ok := v.loading(p.Number, r.Node); ok {
			verdict := v.replicaVerdict(c)
			if c.current < c.live {
				verdict = Degraded
			}
			return fmt.Sprintf("loading %.0f %%", percent), verdict
		}
	}
	for _, m := range v.Status.Moves {
		if m.Partition == p.Number {
			return fmt.Sprintf("%s %.0f %%", m.Step, m.Percent), v.replicaVerdict(c)
		}
	}
	switch {
	case c.corrupt > 0:
		return fmt.Sprintf("%d of %d replicas, %d corrupt", c.live, c.desired, c.corrupt), Degraded
	case c.unknown > 0:
		return fmt.Sprintf("%d of %d replicas, %d unknown", c.live, c.desired, c.unknown), Degraded
	case c.live < c.desired:
		return fmt.Sprintf("%d of %d replicas", c.live, c.desired), Degraded
	case c.current < c.live:
		return "catching up", Degraded
	case p.Splitting > 0:
		return fmt.Sprintf("splitting into %d", p.Splitting), Healthy
	case p.Moving:
		return "waiting to move", Healthy
	}
	return "ok", Healthy
}

// replicaVerdict returns the verdict for an available partition, based only on its number of live
// replicas.
func (v *View) replicaVerdict(c replicaCounts) Verdict {
	if c.live < c.desired {
		return Degraded
	}
	return Healthy
}

// Slots formats the range of hash slots that a partition owns, such as "0–8191".
func Slots(p *wire.PartitionStatus) string { return fmt.Sprintf("%d–%d", p.Slots[0], p.Slots[1]) }

// HasReplica reports whether a node holds a replica of a partition.
func HasReplica(p *wire.PartitionStatus, node string) bool {
	return slices.ContainsFunc(p.Replicas, func(r wire.ReplicaStatus) bool { return r.Node == node })
}

// Standalone reports whether the status describes a single server that is not waiting for other
// nodes to join.
func (v *View) Standalone() bool {
	st := v.Status
	members := 0
	for i := range st.Nodes {
		if st.Nodes[i].State != wire.NodeRemoved {
			members++
		}
	}
	return members == 1 && st.Forming == 0 && st.MinReplicas <= 1
}
