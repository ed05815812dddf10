package meta

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// SetTargets changes the targets of groups. Each group is checked separately: if a target cannot be
// changed, it stays, and the result contains the number of such groups and the reason for the first.
type SetTargets struct {
	Groups []GroupTarget `json:"groups"`
}

// GroupTarget is the new target of one group. It is based on the placement with this Revision and
// ActualIndex, and is refused if these have changed since.
type GroupTarget struct {
	Group       uint64    `json:"group"`
	Revision    uint64    `json:"revision"`
	ActualIndex uint64    `json:"actual_index"`
	Replicas    []Replica `json:"replicas"`
}

// Type is "set-targets".
func (c *SetTargets) Type() string { return "set-targets" }

func (c *SetTargets) apply(s *State) (bool, Result) {
	var changed bool
	var refused int
	var first Result
	for i := range c.Groups {
		did, r := s.setTarget(&c.Groups[i])
		changed = changed || did
		if r.Code != OK {
			refused++
			if refused == 1 {
				first = r
			}
		}
	}
	switch {
	case refused == 0:
		return changed, Result{}
	case refused == len(c.Groups):
		return changed, first
	default:
		return changed, newResult(OK, "%d of %d groups were not changed; the first because: %s",
			refused, len(c.Groups), first.Text)
	}
}

func (s *State) setTarget(t *GroupTarget) (bool, Result) {
	pl := s.Group(t.Group)
	if pl == nil {
		return refuse(Invalid, "there is no group %d", t.Group)
	}
	if t.Group > 0 && (pl.AwaitsSplit() || s.HasReservedSplit(int(t.Group-1))) {
		return refuse(NotNow, "partition %d is being split", t.Group-1)
	}
	if t.Revision != pl.Revision || t.ActualIndex != pl.ActualIndex {
		return refuse(Stale, "group %d has changed since", t.Group)
	}
	next, err := s.checkTarget(t, pl)
	if err != nil {
		return refuse(Invalid, "group %d: %v", t.Group, err)
	}
	if slices.Equal(t.Replicas, pl.Target) {
		return false, Result{}
	}
	pl.Target = slices.Clone(t.Replicas)
	pl.NextID = next
	pl.Revision = s.Index
	return true, Result{}
}

// checkTarget checks the rules for every target, whatever its origin. It returns the group's NextID
// when the target is accepted.
func (s *State) checkTarget(t *GroupTarget, pl *Placement) (next uint64, err error) {
	limit := MaxReplicas
	if t.Group == 0 {
		limit = MaxMembers
	}
	if len(t.Replicas) > limit {
		return 0, fmt.Errorf("%d replicas, at most %d are allowed", len(t.Replicas), limit)
	}
	next = pl.NextID
	for i, r := range t.Replicas {
		if slices.ContainsFunc(t.Replicas[:i], func(o Replica) bool { return o.Node == r.Node || o.ID == r.ID }) {
			return 0, fmt.Errorf("node %v or replica %d twice", r.Node, r.ID)
		}
		if r.Role > Learner || (t.Group != 0 && r.Role != Voter) {
			return 0, fmt.Errorf("replica %d is a %v: a partition's target has voters only", r.ID, r.Role)
		}
		if find(pl.Actual, r.Node, r.ID) >= 0 || find(pl.Target, r.Node, r.ID) >= 0 {
			continue
		}
		// The replica is new.
		if r.ID != next {
			return 0, fmt.Errorf("replica %d is new, its id should be %d", r.ID, next)
		}
		next++
		if m := s.Member(r.Node); m == nil || m.State != Active {
			return 0, fmt.Errorf("a new replica on node %v, which is not an active member", r.Node)
		}
		if onNode(pl.Actual, r.Node) {
			return 0, fmt.Errorf("a new replica on node %v, which still has another one", r.Node)
		}
	}
	if more, fewer := voterChanges(pl.Actual, t.Replicas); more > 1 || fewer > 1 {
		return 0, fmt.Errorf("the target adds %d voters and removes %d: at most one of each is allowed at a time",
			more, fewer)
	}
	if len(votersOf(t.Replicas)) == 0 {
		return 0, fmt.Errorf("no voter")
	}
	return next, nil
}

// find returns the index of a replica in a list, whatever its role, or -1.
func find(list []Replica, node ring.NodeID, id uint64) int {
	return slices.IndexFunc(list, func(r Replica) bool { return r.Node == node && r.ID == id })
}

// voterChanges counts the voters that are only in to, and those that are only in from.
func voterChanges(from, to []Replica) (more, fewer int) {
	for _, r := range to {
		if r.Role == Voter && !slices.Contains(from, r) {
			more++
		}
	}
	for _, r := range from {
		if r.Role == Voter && !slices.Contains(to, r) {
			fewer++
		}
	}
	return more, fewer
}

// Report contains the replicas of groups, sent by the leaders of these groups. An outdated report has no
// effect.
type Report struct {
	Groups []GroupReport `json:"groups"`
}

// GroupReport is the configuration of one group. Index is the log index of the entry that created it, or 0
// for the first configuration of a group. Replicas contains all replicas, including learners. A leader does
// not report a joint configuration.
type GroupReport struct {
	Group    uint64    `json:"group"`
	Index    uint64    `json:"index"`
	Replicas []Replica `json:"replicas"`
}

// Type is "report".
func (c *Report) Type() string { return "report" }

func (c *Report) apply(s *State) (bool, Result) {
	for _, g := range c.Groups {
		if s.Group(g.Group) == nil {
			return refuse(Invalid, "there is no group %d", g.Group)
		}
		limit := maxActual
		if g.Group == 0 {
			limit = MaxMembers
		}
		if len(votersOf(g.Replicas)) == 0 || len(g.Replicas) > limit {
			return refuse(Invalid,
				"group %d: a configuration has 1 to %d replicas and at least one voter", g.Group, limit)
		}
		for i, r := range g.Replicas {
			if r.ID == 0 || r.ID >= 1<<63 || r.Role > Learner ||
				slices.ContainsFunc(g.Replicas[:i], func(o Replica) bool { return o.ID == r.ID }) {
				return refuse(Invalid, "group %d: replica %d is invalid or listed twice", g.Group, r.ID)
			}
		}
	}
	changed := false
	for i := range c.Groups {
		changed = s.report(&c.Groups[i]) || changed
	}
	return changed, Result{}
}

func (s *State) report(g *GroupReport) bool {
	pl := s.Group(g.Group)
	if g.Index <= pl.ActualIndex && !pl.AwaitsSplit() {
		return false
	}
	left := pl.Actual
	isNew := pl.AwaitsSplit()
	pl.Actual = slices.Clone(g.Replicas)
	pl.ActualIndex = g.Index
	if isNew {
		s.adoptIDs(pl)
	}
	for _, r := range pl.Actual {
		pl.NextID = max(pl.NextID, r.ID+1) // this id is already used
	}
	// If the group has removed a replica while its target was changed back to include it, the replica must
	// not return with an id that has voted.
	for i, r := range pl.Target {
		if find(left, r.Node, r.ID) >= 0 && find(pl.Actual, r.Node, r.ID) < 0 {
			pl.Target = slices.Clone(pl.Target)
			pl.Target[i].ID = pl.NextID
			pl.NextID++
			pl.Revision = s.Index
		}
	}
	return true
}
