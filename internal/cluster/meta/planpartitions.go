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
	current, moving := p.reviewMoves()
	desired := ring.Place(members, len(current), p.s.Replicas, current)
	if p.v.LeadersTogether {
		p.colocateLeaders(desired, current)
	}

	moves, reorders := p.possibleSteps(desired)
	moves = moves[:min(len(moves), max(p.maxMoves-moving, 0))]
	reorders = reorders[:min(len(reorders), maxReorders)]
	for _, m := range slices.Concat(moves, reorders) {
		p.setTarget(m.partition+1, m.target)
	}
}

// reviewMoves looks at the partitions that are moving or splitting already, and cancels the moves that are no
// longer useful. It returns the nodes that each partition is going to have, and how many moves count for maxMoves.
func (p *planner) reviewMoves() (current [][]ring.NodeID, moving int) {
	current = p.s.targetNodes()
	for i, pl := range p.s.Placements {
		switch {
		case pl.Converged():
		case pl.AwaitsSplit():
			p.splitting[i] = true
			p.splitting[pl.From.Partition] = true
		case p.targetObsolete(&pl):
			// Return to the current voters. The next Plan decides about the next step.
			voters := votersOf(pl.Actual)
			current[i] = nodesOf(voters)
			if p.majority(voters) {
				p.setTarget(i+1, voters)
			}
		case !votersDiffer(pl.Actual, pl.Target): // only a learner has to be removed, which costs nothing
		case p.majority(pl.Actual) && p.majority(pl.Target): // otherwise it waits for nodes, and blocks no other move
			moving++
		}
	}
	return current, moving
}

// possibleSteps returns the next step of each partition that can take one now: the moves of replicas, the most
// urgent first, and the steps that only change the preferred leader.
func (p *planner) possibleSteps(desired [][]ring.NodeID) (moves, reorders []move) {
	var byUrgency [urgencies][]move
	for i, pl := range p.s.Placements {
		if !pl.Converged() || p.splitting[i] {
			continue
		}
		target, why := p.step(&pl, desired[i])
		paused := p.s.Paused && why != purging
		switch {
		case paused, !p.majority(pl.Target), !p.majority(target):
		case votersDiffer(pl.Target, target):
			if why != rebalancing || !p.rebalancingWaits {
				byUrgency[why] = append(byUrgency[why], move{i, target})
			}
		case !p.sameOrder(pl.Target, target) && p.mayReorder(pl.Target, desired[i]):
			reorders = append(reorders, move{i, target})
		}
	}
	return slices.Concat(byUrgency[:]...), reorders
}

// mayReorder reports whether a partition without a move may get another preferred leader, because its
// replicas are on the right nodes, or because the current preferred leader is on a node that should have no
// replicas. While replicas cannot move to the desired nodes, the order of the others is not meaningful, and
// would change with every call.
func (p *planner) mayReorder(from []Replica, desired []ring.NodeID) bool {
	if !p.wanted(from[0].Node) {
		return true
	}
	return len(from) == len(desired) &&
		!slices.ContainsFunc(from, func(r Replica) bool { return !slices.Contains(desired, r.Node) })
}

// setTarget plans a group's new target. 0 is the meta group, p+1 is partition p.
func (p *planner) setTarget(group int, target []Replica) {
	pl := p.s.Group(uint64(group))
	p.targets = append(p.targets, GroupTarget{
		Group: uint64(group), Revision: pl.Revision, ActualIndex: pl.ActualIndex, Replicas: target,
	})
}

// targetObsolete reports whether a group is moving to a target that is no longer useful: the node of the new
// replica has died or is being drained, or so many nodes have died that the target would have no majority,
// while the current voters have one.
func (p *planner) targetObsolete(pl *Placement) bool {
	losesMajority := p.majority(pl.Actual) && !p.majority(pl.Target)
	for _, r := range votersOf(pl.Target) {
		isNew := !slices.Contains(pl.Actual, r)
		if (isNew && !p.wanted(r.Node)) || (losesMajority && p.dead(r.Node)) {
			return true
		}
	}
	return false
}

// votersDiffer reports whether the lists have different voters, in any order.
func votersDiffer(a, b []Replica) bool { return votersNotIn(a, b)+votersNotIn(b, a) > 0 }

// undesired returns the replicas of a list that are not on a desired node, the most urgent to remove first.
func (p *planner) undesired(list []Replica, desired []ring.NodeID) []Replica {
	drops := slices.DeleteFunc(slices.Clone(list), func(r Replica) bool { return slices.Contains(desired, r.Node) })
	slices.SortStableFunc(drops, func(a, b Replica) int { return cmp.Compare(p.urgencyOf(a), p.urgencyOf(b)) })
	return drops
}

// step returns the next target of a partition that is not moving, towards the desired nodes. It returns the
// present voters if there is nothing to do now.
func (p *planner) step(pl *Placement, desired []ring.NodeID) (target []Replica, why urgency) {
	from := pl.Target
	adds := slices.DeleteFunc(slices.Clone(desired), func(id ring.NodeID) bool {
		return onNode(from, id) || !p.alive(id)
	})
	drops := p.undesired(from, desired)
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
		// The partition has too few replicas, and the old one still works: it stays until the next step.
		drop = false
		why = growing
	case add && drop && why == rebalancing && !p.allAlive(from):
		// Rebalancing can wait until all nodes are back.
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
	slices.SortStableFunc(target, func(a, b Replica) int { return rankIn(desired, a.Node) - rankIn(desired, b.Node) })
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
