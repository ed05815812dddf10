package raftgroup_test

import (
	"slices"

	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// admin changes the membership of a simulated Raft group (see world in world_test.go), as the
// cluster's controller would in production. It tracks which replicas should exist on which nodes,
// and the membership that the group's leader last reported.
//
// A new replica first joins as a learner, which receives the log but does not vote, and is promoted
// once it has caught up. Only one change runs at a time: the next may start once poll has recorded
// the result of the previous one. A removed replica is deleted only after the reported membership
// excludes it, because until then a crash could restore the old membership, which may need its
// vote.
type admin struct {
	w             *world
	lastID        uint64         // highest replica ID assigned so far
	placement     map[uint64]int // node index by replica ID
	reported      *Configuration
	deleteRemoved bool // whether removed replicas are deleted
}

// poll records the leader's configuration once it is sealed, which means that it would survive a
// crash of all nodes. It also deletes removed replicas at random times.
func (a *admin) poll() {
	l := a.w.leader()
	if l == nil {
		return
	}
	s, _ := l.status()
	if !s.Conf.Joint() && s.Sealed && (a.reported == nil || s.Conf.Index > a.reported.Index) {
		a.reported = s.Conf
	}
	if !a.deleteRemoved {
		return
	}
	for _, n := range a.w.nodes {
		// Each poll deletes an obsolete replica with a probability of 1 in 20, so it may linger for
		// a while.
		if st, ok := n.status(); ok && !st.Installing && !n.paused() && !a.shouldHost(st.Replica, n.index) &&
			a.w.rng.IntN(20) == 0 {
			n.drop()
		}
	}
}

// shouldHost reports whether the node with the given index should create or keep replica id.
func (a *admin) shouldHost(id uint64, index int) bool {
	if at, ok := a.placement[id]; ok && at == index {
		return true
	}
	if a.reported == nil {
		return false
	}
	at, ok := a.reported.Node(id)
	return ok && nodeIndex(at) == index
}

// stableLeader returns the leader and its status if a membership change may start, which requires
// the leader's configuration to match the reported one. Otherwise it returns nil.
func (a *admin) stableLeader() (*node, Status) {
	l := a.w.leader()
	if l == nil || a.reported == nil || l.paused() {
		return nil, Status{}
	}
	s, _ := l.status()
	if s.Conf.Index != a.reported.Index || s.Transferring {
		return nil, Status{}
	}
	return l, s
}

// change makes leader l propose c in its next iteration.
func (a *admin) change(l *node, c Change) {
	l.calls = append(l.calls, func() { _ = l.host.Reconfigure(testGroup, c) })
}

// addLearner adds a learner on n, which must not have a replica yet. It reports whether it started
// the change.
func (a *admin) addLearner(n *node) bool {
	l, s := a.stableLeader()
	if l == nil || n.replica() != 0 || slices.ContainsFunc(s.Conf.Replicas(), func(r Replica) bool { return r.Node == nodeID(n.index) }) {
		return false
	}
	a.lastID++
	a.placement[a.lastID] = n.index
	a.change(l, Change{Add: []Replica{{ID: a.lastID, Node: nodeID(n.index)}}})
	return true
}

// promote promotes learner id to a voter if it has caught up, and reports whether it started the
// change. If replaced is nonzero, that voter is removed in the same step.
func (a *admin) promote(id, replaced uint64) bool {
	l, _ := a.stableLeader()
	if l == nil {
		return false
	}
	ready := false
	l.host.Progress(testGroup, func(p Progress) { ready = ready || (p.ID == id && p.CaughtUp) })
	if !ready {
		return false
	}
	c := Change{Promote: []uint64{id}}
	if replaced != 0 {
		delete(a.placement, replaced)
		c.Remove = []uint64{replaced}
	}
	a.change(l, c)
	return true
}

// remove removes replica id from the group, unless it is the leader.
func (a *admin) remove(id uint64) bool {
	l, _ := a.stableLeader()
	if l == nil || l.replica() == id {
		return false
	}
	delete(a.placement, id)
	a.change(l, Change{Remove: []uint64{id}})
	return true
}

// promoteOne tries to promote a random learner, usually replacing a random voter.
func (a *admin) promoteOne() {
	l, s := a.stableLeader()
	if l == nil || len(s.Conf.Learners) == 0 {
		return
	}
	rng := a.w.rng
	replaced := uint64(0)
	if len(s.Conf.Voters) > 1 && rng.IntN(3) > 0 {
		// The leader is never replaced. If it is drawn, the learner is simply promoted.
		if replaced = s.Conf.Voters[rng.IntN(len(s.Conf.Voters))]; replaced == l.replica() {
			replaced = 0
		}
	}
	a.promote(s.Conf.Learners[rng.IntN(len(s.Conf.Learners))], replaced)
}
