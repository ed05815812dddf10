package meta

import (
	"fmt"
	"slices"
)

// This file implements the two commands that update a Raft group's Placement. The controller (see
// Plan) uses SetTargets to choose the group's target, which is the list of replicas that it should
// have. The group's leader then reconfigures the group, and uses Report to record the replicas that
// it actually has. Group 0 is the meta group, and group p+1 is partition p.

// SetTargets changes the targets of one or more groups. Each group is validated separately, and a
// group whose new target is rejected keeps its old one. The result reports how many groups were
// rejected, and the reason for the first.
type SetTargets struct {
	Groups []GroupTarget `json:"groups"`
}

// GroupTarget is the new target for one group. Revision and ActualIndex identify the placement that
// the target was planned from. The target is rejected if either has changed since.
type GroupTarget struct {
	Group       uint64    `json:"group"`
	Revision    uint64    `json:"revision"`
	ActualIndex uint64    `json:"actual_index"`
	Replicas    []Replica `json:"replicas"`
}

func (c *SetTargets) apply(s *State) (bool, Result) {
	changed := false
	var rejections []Result
	for i := range c.Groups {
		groupChanged, r := s.setTarget(&c.Groups[i])
		changed = changed || groupChanged
		if r.Code != OK {
			rejections = append(rejections, r)
		}
	}
	switch len(rejections) {
	case 0:
		return changed, Result{}
	case len(c.Groups):
		return changed, rejections[0]
	}
	return changed, newResult(OK, "%d of %d groups were not changed; first reason: %s",
		len(rejections), len(c.Groups), rejections[0].Text)
}

func (s *State) setTarget(t *GroupTarget) (bool, Result) {
	pl := s.Group(t.Group)
	if pl == nil {
		return reject(Invalid, "there is no group %d", t.Group)
	}
	if t.Group > 0 && (pl.AwaitsSplit() || s.HasReservedSplit(int(t.Group-1))) {
		return reject(NotNow, "partition %d is being split", t.Group-1)
	}
	if t.Revision != pl.Revision || t.ActualIndex != pl.ActualIndex {
		return reject(Stale, "group %d has changed in the meantime", t.Group)
	}
	nextID, err := s.checkTarget(t, pl)
	if err != nil {
		return reject(Invalid, "group %d: %v", t.Group, err)
	}
	if slices.Equal(t.Replicas, pl.Target) {
		return false, Result{}
	}
	pl.Target = slices.Clone(t.Replicas)
	pl.NextID = nextID
	pl.Revision = s.Index
	return true, Result{}
}

// checkTarget enforces the rules that every target must satisfy, regardless of who proposed it. For
// a valid target, it returns the group's new NextID.
func (s *State) checkTarget(t *GroupTarget, pl *Placement) (nextID uint64, err error) {
	limit := MaxReplicas
	if t.Group == 0 {
		limit = MaxMembers
	}
	if len(t.Replicas) > limit {
		return 0, fmt.Errorf("%d replicas, at most %d are allowed", len(t.Replicas), limit)
	}
	nextID = pl.NextID
	for i, r := range t.Replicas {
		if earlier := t.Replicas[:i]; onNode(earlier, r.Node) || hasID(earlier, r.ID) {
			return 0, fmt.Errorf("node %v or replica %d is listed twice", r.Node, r.ID)
		}
		if validRole := r.Role == Voter || (r.Role == Learner && t.Group == 0); !validRole {
			return 0, fmt.Errorf("replica %d is a %v, but a partition's target may contain only voters", r.ID, r.Role)
		}
		if hasReplica(pl.Actual, r) || hasReplica(pl.Target, r) {
			continue
		}
		// The replica is new.
		if r.ID != nextID {
			return 0, fmt.Errorf("replica %d is new, so its ID should be %d", r.ID, nextID)
		}
		nextID++
		if m := s.Member(r.Node); m == nil || m.State != Active {
			return 0, fmt.Errorf("cannot add a replica on node %v, which is not an active member", r.Node)
		}
		if onNode(pl.Actual, r.Node) {
			return 0, fmt.Errorf("cannot add a replica on node %v, which still has another one", r.Node)
		}
	}
	added := votersNotIn(t.Replicas, pl.Actual)
	removed := votersNotIn(pl.Actual, t.Replicas)
	if added > 1 || removed > 1 {
		return 0, fmt.Errorf("the target adds %d voters and removes %d: at most one of each is allowed at a time",
			added, removed)
	}
	if len(votersOf(t.Replicas)) == 0 {
		return 0, fmt.Errorf("no voter")
	}
	return nextID, nil
}

// hasReplica reports whether list contains r, regardless of its role.
func hasReplica(list []Replica, r Replica) bool {
	return slices.ContainsFunc(list, func(other Replica) bool { return other.Node == r.Node && other.ID == r.ID })
}

func hasID(list []Replica, id uint64) bool {
	return slices.ContainsFunc(list, func(r Replica) bool { return r.ID == id })
}

// votersNotIn counts the voters in list that are not voters in other.
func votersNotIn(list, other []Replica) (count int) {
	for _, r := range list {
		if r.Role == Voter && !slices.Contains(other, r) {
			count++
		}
	}
	return count
}

// Report records the current configurations of one or more groups. It is proposed by the groups'
// leaders. Outdated reports have no effect.
type Report struct {
	Groups []GroupReport `json:"groups"`
}

// GroupReport is the configuration of one group. Index is the log index of the entry that created
// the configuration, or 0 for the group's initial configuration. Replicas lists all replicas,
// including learners. Leaders never report joint configurations.
type GroupReport struct {
	Group    uint64    `json:"group"`
	Index    uint64    `json:"index"`
	Replicas []Replica `json:"replicas"`
}

func (c *Report) apply(s *State) (bool, Result) {
	for _, g := range c.Groups {
		if s.Group(g.Group) == nil {
			return reject(Invalid, "there is no group %d", g.Group)
		}
		limit := maxActual
		if g.Group == 0 {
			limit = MaxMembers
		}
		if len(votersOf(g.Replicas)) == 0 || len(g.Replicas) > limit {
			return reject(Invalid,
				"group %d: a configuration must have 1 to %d replicas and at least one voter", g.Group, limit)
		}
		for i, r := range g.Replicas {
			// The upper bound keeps NextID, which is derived from these IDs, from overflowing.
			valid := r.ID != 0 && r.ID < 1<<63 && r.Role <= Learner
			if !valid || hasID(g.Replicas[:i], r.ID) {
				return reject(Invalid, "group %d: replica %d is invalid or listed twice", g.Group, r.ID)
			}
		}
	}
	// Modify the state only after every report has been validated.
	changed := false
	for _, g := range c.Groups {
		if s.report(g) {
			changed = true
		}
	}
	return changed, Result{}
}

// report stores a group's configuration if it is newer than the stored one, and reports whether it
// did so.
func (s *State) report(g GroupReport) bool {
	pl := s.Group(g.Group)
	// A new partition's first report completes its split. It is accepted even with index 0, which
	// is the initial configuration.
	isNew := pl.AwaitsSplit()
	if g.Index <= pl.ActualIndex && !isNew {
		return false
	}
	previous := pl.Actual
	pl.Actual = slices.Clone(g.Replicas)
	pl.ActualIndex = g.Index
	if isNew {
		s.adoptIDs(pl)
	}
	for _, r := range pl.Actual {
		pl.NextID = max(pl.NextID, r.ID+1) // never allocate an ID that is already in use
	}
	// The group may have removed a replica just as the target was reverted to include it. Give that
	// replica a new ID, because it must not return under an ID that has already voted.
	for i, r := range pl.Target {
		if hasReplica(previous, r) && !hasReplica(pl.Actual, r) {
			pl.Target = slices.Clone(pl.Target)
			pl.Target[i].ID = pl.NextID
			pl.NextID++
			pl.Revision = s.Index
		}
	}
	return true
}
