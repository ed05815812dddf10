package meta

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// This file keeps dead members from counting toward majorities once they have been replaced.
//
// Some features, such as pub/sub, need a majority of the members rather than a majority of one Raft
// group. Suppose that node C of {A, B, C} dies and that D takes over its replicas. If C still
// counted, three of four nodes would be needed, and the cluster could not survive another failure.
// The controller therefore excludes C. An excluded node remains a member and keeps its identity, so
// it is simply included again when it returns.
//
// The nodes learn of a change at different times, so the controller follows Raft's rule for
// single-server changes (section 4.1 of Ongaro's dissertation). It excludes or includes one member
// at a time, and only after a majority of the counted members has applied the current state. Any
// majority of one list overlaps any majority of the next. A majority of an even older list contains
// a node that knows a newer list, and that node passes the newer list on (see package bus).

// SetExcluded excludes a member from the majorities of the members, or includes it again.
type SetExcluded struct {
	Node     ring.NodeID `json:"node"`
	Excluded bool        `json:"excluded"`
	// Epoch is the epoch of the state that a majority is known to have applied. The command is
	// rejected if the state has changed since then.
	Epoch uint64 `json:"epoch"`
}

func (c *SetExcluded) apply(s *State) (bool, Result) {
	m, r := s.member(c.Node)
	if r.Code != OK {
		return false, r
	}
	if c.Epoch != s.Epoch {
		return reject(Stale, "the cluster has changed since epoch %d", c.Epoch)
	}
	if role := s.remainingRole(c.Node); c.Excluded && role != "" {
		return reject(NotNow, "the node %v still has %s", c.Node, role)
	}
	changed := *m
	changed.Excluded = c.Excluded
	return s.setMember(changed), Result{}
}

// Absent reports whether the member is excluded and still down. Clients are not told about such a
// member.
func (m *Member) Absent() bool { return m.Excluded && !m.Up() }

// replaced reports whether the member is dead and no partition depends on it any longer. It may
// still have a vote in the meta group.
func (p *planner) replaced(id ring.NodeID) bool {
	return p.dead(id) && p.s.hostedPartition(id) < 0
}

// planExclusion excludes one replaced member, or includes one member that has returned.
func (p *planner) planExclusion() {
	if !p.majorityKnowsState() {
		return
	}
	for _, m := range p.s.Members {
		exclude := !m.Excluded && !p.removed(m.ID) && p.dead(m.ID) && p.s.remainingRole(m.ID) == ""
		include := m.Excluded && m.Up() && p.alive(m.ID)
		if exclude || include {
			p.propose(&SetExcluded{Node: m.ID, Excluded: exclude, Epoch: p.s.Epoch})
			return
		}
	}
}

// majorityKnowsState reports whether a majority of the members that are not excluded has applied
// the current state.
func (p *planner) majorityKnowsState() bool {
	counted := 0
	current := 0
	for _, m := range p.s.Members {
		if m.Excluded {
			continue
		}
		counted++
		replica := indexOnNode(p.s.Meta.Actual, m.ID)
		if replica >= 0 && p.v.MetaApplied[p.s.Meta.Actual[replica].ID] >= p.s.Index {
			current++
		}
	}
	return 2*current > counted
}
