package meta

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file predicts what the controller (see Plan) will do, and what it cannot do for lack of room.
// The cluster status and the check before a drain use the controller's own placement for that.

// Outlook describes the moves that remain to be made.
type Outlook struct {
	// Waiting is the number of partitions that are not moving yet, but will be.
	Waiting int
	// KeepsTargets is true if no partition's replicas or preferred leader are about to change.
	KeepsTargets bool
	// Repairs describes the partitions that have too few replicas and cannot get more. Drains describes
	// the other partitions whose replicas cannot leave a node that is being drained or removed.
	Repairs, Drains Shortage
	// BelowShare lists the nodes that would receive more replicas for balance if they had the room.
	BelowShare []ring.NodeID
}

// A Shortage describes replicas that fit on no node. It is empty if there are none.
type Shortage struct {
	Partitions []int
	// Missing is one way to make them fit, sorted by node.
	Missing []MissingRoom
}

// MissingRoom is the amount by which a node's memory limit and its disk would have to grow.
type MissingRoom struct {
	Node                   ring.NodeID
	MemoryBytes, DiskBytes int64
}

// ViewOf returns a View that is derived from s alone, in which every node that is marked as up is alive.
func ViewOf(s *State) *View {
	v := &View{Alive: make(map[ring.NodeID]bool, len(s.Members))}
	for _, m := range s.Members {
		if m.Up() {
			v.Alive[m.ID] = true
		}
	}
	return v
}

// Forecast returns what Plan will do if nothing else changes. A node whose room is unknown is assumed
// to have enough.
func Forecast(s *State, v *View) (o Outlook) {
	p := newPlanner(s, v)
	members := p.members()
	if len(members) == 0 {
		return Outlook{KeepsTargets: true}
	}
	desired, l := p.place(s.targetNodes())
	for i, pl := range s.Placements {
		if target, _ := p.step(i, desired[i]); pl.Converged() && votersDiffer(pl.Target, target) {
			o.Waiting++
		}
	}
	p.planPartitions()
	o.KeepsTargets = len(p.targets) == 0
	if l == nil || !l.refused {
		return o
	}
	o.Repairs = p.shortage(l, desired, p.exposed)
	o.Drains = p.shortage(l, desired, func(partition int) bool { return !p.exposed(partition) })
	if len(o.Repairs.Partitions)+len(o.Drains.Partitions) > 0 {
		return o
	}
	for i, ideal := range ring.Place(members, len(desired), s.Replicas, desired) {
		for _, id := range ideal {
			if !slices.Contains(desired[i], id) && !slices.Contains(o.BelowShare, id) {
				o.BelowShare = append(o.BelowShare, id)
			}
		}
	}
	return o
}

// shortage describes the replicas that are missing from desired, for the partitions that include
// selects. It adds them to l, each on the node that comes closest to having room for it.
func (p *planner) shortage(l *ledger, desired [][]ring.NodeID, include func(int) bool) (s Shortage) {
	members := p.members()
	want := min(p.s.Replicas, len(members))
	overfilled := map[ring.NodeID]bool{}
	for i, nodes := range desired {
		if len(nodes) == want || !include(i) {
			continue
		}
		s.Partitions = append(s.Partitions, i)
		for nodes = slices.Clone(nodes); len(nodes) < want; {
			id := l.closestFit(i, nodes, members)
			nodes = append(nodes, id)
			l.Add(i, id)
			overfilled[id] = true
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(overfilled), ring.NodeID.Compare) {
		if m := l.missingWith(id, ReplicaSize{}); m.MemoryBytes+m.DiskBytes > 0 {
			s.Missing = append(s.Missing, m)
		}
	}
	return s
}

// missingWith returns the room that a node lacks for its replicas and additional data of the given size.
func (l *ledger) missingWith(id ring.NodeID, size ReplicaSize) MissingRoom {
	m := MissingRoom{Node: id}
	if n := l.nodes[id]; n != nil {
		m.MemoryBytes = l.missing(n, memory, n.total.plus(size), repairLevel)
		m.DiskBytes = l.missing(n, disk, n.total.plus(size), repairLevel)
	}
	return m
}

// closestFit returns the member that lacks the least room for another replica of a partition that is on
// the given nodes. It considers only the zones that have the fewest of those nodes.
func (l *ledger) closestFit(partition int, nodes []ring.NodeID, members []ring.Member) ring.NodeID {
	inZone := map[string]int{}
	var candidates []ring.Member
	for _, m := range members {
		if slices.Contains(nodes, m.ID) {
			inZone[m.Zone]++
		} else {
			candidates = append(candidates, m)
		}
	}
	lacks := func(id ring.NodeID) int64 {
		m := l.missingWith(id, l.sizeOn(partition, id))
		return m.MemoryBytes + m.DiskBytes
	}
	return slices.MinFunc(candidates, func(a, b ring.Member) int {
		return cmp.Or(cmp.Compare(inZone[a.Zone], inZone[b.Zone]), cmp.Compare(lacks(a.ID), lacks(b.ID)))
	}).ID
}

// withState returns a copy of s in which a member has the given state.
func (s *State) withState(id ring.NodeID, state MemberState) *State {
	c := s.Clone()
	c.setState(*s.Member(id), state)
	return c
}

// DrainShortage returns the replicas that would fit nowhere if the node were drained, in addition to
// the nodes that are being drained already. The result is empty if the node is not active, or if its
// drain could finish without taking the room that another move needs.
func DrainShortage(s *State, v *View, id ring.NodeID) Shortage {
	if m := s.Member(id); m == nil || m.State != Active || v.Rooms == nil {
		return Shortage{}
	}
	before := newPlanner(s, v).unplaced()
	after := newPlanner(s.withState(id, Draining), v).unplaced()
	isOnNode := func(partition int) bool { return onNode(s.Placements[partition].Target, id) }
	if slices.ContainsFunc(after.Partitions, isOnNode) || len(after.Partitions) > len(before.Partitions) {
		return after
	}
	return Shortage{}
}

// unplaced returns all replicas that fit nowhere. There must be measurements.
func (p *planner) unplaced() Shortage {
	desired, l := p.place(p.s.targetNodes())
	return p.shortage(l, desired, func(int) bool { return true })
}

// LossShortage looks for a node whose loss could not be repaired for lack of room, although enough nodes
// would remain. It returns the fullest such node, or an empty Shortage if there is none.
func LossShortage(s *State, v *View) (lost ring.NodeID, shortage Shortage) {
	p := newPlanner(s, v)
	members := p.members()
	if len(members) <= s.Replicas || v.Rooms == nil {
		return lost, Shortage{}
	}
	current := s.targetNodes()
	l := p.newLedger(current)
	held := map[ring.NodeID]int64{}
	for i, nodes := range current {
		for _, id := range nodes {
			held[id] += l.sizeOn(i, id).Bytes
		}
	}
	slices.SortStableFunc(members, func(a, b ring.Member) int { return cmp.Compare(held[b.ID], held[a.ID]) })
	for _, m := range members {
		if l.absorbs(m.ID, current, members) {
			continue
		}
		without := *v
		without.Rooms = maps.Clone(v.Rooms)
		delete(without.Rooms, m.ID)
		if shortage = newPlanner(s.withState(m.ID, Removed), &without).unplaced(); len(shortage.Partitions) > 0 {
			return m.ID, shortage
		}
	}
	return lost, Shortage{}
}

// absorbs reports whether the other members obviously have room for the replicas of a node. It saves
// computing a whole placement for each node, and leaves the assignments unchanged.
func (l *ledger) absorbs(lost ring.NodeID, current [][]ring.NodeID, members []ring.Member) bool {
	// The lost node may be the reason for a high usual level.
	usual := l.usual
	l.usual = [numResources]int64{}
	defer func() { l.usual = usual }()
	for i, nodes := range current {
		if !slices.Contains(nodes, lost) {
			continue
		}
		at := slices.IndexFunc(members, func(m ring.Member) bool {
			return !slices.Contains(nodes, m.ID) && l.Fits(i, m.ID, false)
		})
		if at < 0 {
			return false
		}
		l.Add(i, members[at].ID)
		defer l.Remove(i, members[at].ID)
	}
	return true
}
