package meta

import (
	"cmp"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// urgency is the priority of a move. Repairs come before rebalancing.
type urgency int

const (
	purging     urgency = iota // remove a replica on a node that was removed by force
	replacing                  // replace a dead node's replica
	growing                    // add a missing replica
	emptying                   // move a replica away from a node that is drained or removed
	rebalancing                // all other moves
	urgencies
)

func (p *planner) urgencyOf(r Replica) urgency {
	switch {
	case p.gone(r.Node):
		return purging
	case p.dead(r.Node):
		return replacing
	case !p.wanted(r.Node):
		return emptying
	}
	return rebalancing
}

// move is a step for one partition.
type move struct {
	partition int
	target    []Replica
}

// planPartitions plans the next steps of partitions.
func (p *planner) planPartitions() {
	members := p.members()
	if len(members) == 0 {
		return // no active node can store replicas
	}
	present := make([][]ring.NodeID, len(p.s.Placements))
	moving := 0
	for i := range p.s.Placements {
		pl := &p.s.Placements[i]
		present[i] = nodesOf(pl.Target)
		switch {
		case pl.Converged():
		case pl.AwaitsSplit():
			p.splitting[i] = true
			p.splitting[pl.From.Partition] = true
		case p.targetObsolete(pl):
			present[i] = nodesOf(votersOf(pl.Actual))
			p.revertTarget(i)
		case !votersDiffer(votersOf(pl.Actual), pl.Target): // only a learner has to be removed, which costs nothing
		case p.majority(pl.Actual) && p.majority(pl.Target): // otherwise it waits for nodes, and blocks no other move
			moving++
		}
	}
	desired := ring.Place(members, len(present), p.s.Replicas, present)
	if p.v.LeadersTogether {
		p.colocateLeaders(desired, present)
	}

	var moves [urgencies][]move
	var reorders []move
	for i := range p.s.Placements {
		pl := &p.s.Placements[i]
		if !pl.Converged() || p.splitting[i] {
			continue
		}
		target, why := p.step(pl, desired[i])
		switch {
		case p.sameOrder(pl.Target, target) && !votersDiffer(pl.Target, target):
		case p.s.Paused && why != purging:
		case !p.majority(pl.Target) || !p.majority(target): // too few of its nodes are up
		case !votersDiffer(pl.Target, target):
			if p.mayReorder(pl.Target, desired[i]) {
				reorders = append(reorders, move{i, target})
			}
		default:
			moves[why] = append(moves[why], move{i, target})
		}
	}
	for _, list := range moves {
		for _, m := range list {
			if moving < p.maxMoves {
				p.setTarget(m.partition, m.target)
				moving++
			}
		}
	}
	for _, m := range reorders[:min(len(reorders), maxReorders)] {
		p.setTarget(m.partition, m.target)
	}
}

// mayReorder reports whether a partition without a move may get another preferred leader, because its
// replicas are on the right nodes, or because the present preferred leader is on a node that should have no
// replicas. While replicas cannot move to the desired nodes, the order of the others is not meaningful, and
// would change with every call.
func (p *planner) mayReorder(from []Replica, desired []ring.NodeID) bool {
	if !p.wanted(from[0].Node) {
		return true
	}
	return len(from) == len(desired) &&
		!slices.ContainsFunc(from, func(r Replica) bool { return !slices.Contains(desired, r.Node) })
}

// setTarget plans a partition's new target.
func (p *planner) setTarget(partition int, target []Replica) {
	pl := &p.s.Placements[partition]
	p.targets = append(p.targets, GroupTarget{
		Group: uint64(partition) + 1, Revision: pl.Revision, ActualIndex: pl.ActualIndex, Replicas: target,
	})
}

// targetObsolete reports whether a group is moving to a target that is no longer useful: the node of the new
// replica has died or is being drained, or so many nodes have died that the target would have no majority,
// while the present voters have one.
func (p *planner) targetObsolete(pl *Placement) bool {
	lost := p.majority(pl.Actual) && !p.majority(pl.Target)
	for _, r := range votersOf(pl.Target) {
		if (!slices.Contains(pl.Actual, r) && !p.wanted(r.Node)) || (lost && p.dead(r.Node)) {
			return true
		}
	}
	return false
}

// revertTarget plans that a partition returns to its present voters. The next Plan decides about the next step.
func (p *planner) revertTarget(partition int) {
	pl := &p.s.Placements[partition]
	if target := votersOf(pl.Actual); p.majority(pl.Actual) {
		p.setTarget(partition, target)
	}
}

// votersDiffer reports whether the lists differ in more than their order.
func votersDiffer(from, to []Replica) bool {
	more, fewer := voterChanges(from, to)
	return more+fewer > 0
}

// step returns the next target of a partition that is not moving, towards the desired nodes. It returns the
// present voters if there is nothing to do now.
func (p *planner) step(pl *Placement, desired []ring.NodeID) (target []Replica, why urgency) {
	from := pl.Target
	adds := slices.DeleteFunc(slices.Clone(desired), func(id ring.NodeID) bool {
		return onNode(from, id) || !p.alive(id)
	})
	drops := slices.DeleteFunc(slices.Clone(from), func(r Replica) bool { return slices.Contains(desired, r.Node) })
	slices.SortStableFunc(drops, func(a, b Replica) int { return cmp.Compare(p.urgencyOf(a), p.urgencyOf(b)) })
	add := len(adds) > 0
	drop := len(drops) > 0
	if add && drop {
		p.keepZones(from, adds, drops)
	}
	why = growing
	if drop {
		why = p.urgencyOf(drops[0])
	}
	switch {
	case add && drop && len(from) < len(desired) && why > replacing:
		drop = false
		why = growing
	case add && drop && why == rebalancing && !p.allAlive(from):
		// this can wait until all nodes are back
		add = false
		drop = false
	case drop && !add:
		// The stored minimum counts, because the command that lowers it with Replicas may be lost.
		drop = len(from) > p.s.number(SettingMinReplicas) && p.mayShrink(from, drops[0], p.s.Replicas)
	}
	target = slices.Clone(from)
	if drop {
		target = slices.DeleteFunc(target, func(r Replica) bool { return r == drops[0] })
	}
	if add {
		target = append(target, Replica{Node: adds[0], ID: pl.NextID})
	}
	// Sort by the desired order, with the preferred leader first and other replicas last.
	place := func(r Replica) int { return rankIn(desired, r.Node) }
	slices.SortStableFunc(target, func(a, b Replica) int { return cmp.Compare(place(a), place(b)) })
	return target, why
}

// keepZones chooses which replica is added and which is dropped next: the pair that leaves the fewest replicas
// in one zone. With any other pair, a partition that needs several steps could depend on one zone in between.
// The step keeps the urgency of the first drop.
func (p *planner) keepZones(from []Replica, adds []ring.NodeID, drops []Replica) {
	zoneOf := func(id ring.NodeID) string {
		if m := p.s.Member(id); m != nil {
			return m.Zone
		}
		return ""
	}
	inZone := map[string]int{}
	for _, r := range from {
		inZone[zoneOf(r.Node)]++
	}
	bestAdd := 0
	bestDrop := 0
	best := math.MaxInt
	for d, drop := range drops {
		for a, add := range adds {
			// The change of the sum of the squares of inZone, halved.
			change := inZone[zoneOf(add)] - inZone[zoneOf(drop.Node)] + 1
			if zoneOf(add) == zoneOf(drop.Node) {
				change = 0
			}
			if change < best && p.urgencyOf(drop) == p.urgencyOf(drops[0]) {
				bestAdd = a
				bestDrop = d
				best = change
			}
		}
	}
	adds[0], adds[bestAdd] = adds[bestAdd], adds[0]
	drops[0], drops[bestDrop] = drops[bestDrop], drops[0]
}

func (p *planner) allAlive(list []Replica) bool {
	return !slices.ContainsFunc(list, func(r Replica) bool { return !p.alive(r.Node) })
}

// mayShrink reports whether a group that wants so many voters can give up r without a replacement. It is the rule
// for all groups: only if an operator has removed r's node for good, or the group has more voters than it wants.
//
// A dead voter that no node can replace stays, because its node may return. Three voters of which one is dead can
// still recover from the loss of another; two voters cannot. A drained node keeps its replica while the node that
// should take it is down.
func (p *planner) mayShrink(voters []Replica, r Replica, want int) bool {
	tooMany := len(voters) > min(want, p.s.ActiveMembers())
	return len(voters) > 1 && (p.gone(r.Node) || tooMany)
}
