package meta

import (
	"cmp"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file contains the part of the controller (see Plan) that places partition replicas on nodes.
// A partition's target is the list of replicas that it should have, and the partition is moving
// while its actual replicas differ from that list. Each call computes the ideal placement, cancels
// moves that have become obsolete, and starts the most urgent of the remaining moves.
//
// A step adds at most one replica and removes at most one. For example, a partition on nodes A, B
// and C whose ideal nodes are A, D and E might first get the target A, D, C. Only after its Raft
// group has reached that target does a later call set A, D, E.
//
// A node is alive if it has been heard from recently, and dead if it has been down for so long that
// its replicas should be replaced. A node that has only just failed is neither.

// urgency is the priority of a move, with lower values first. Repairs take precedence over
// rebalancing.
type urgency int

const (
	purging     urgency = iota // remove a replica on a node that was removed by force
	replacing                  // replace a dead node's replica
	growing                    // add a missing replica
	draining                   // move a replica off a node that is being drained or removed
	rebalancing                // all other moves
	numUrgencies
)

// urgencyOf returns how urgent it is to move r off its node.
func (p *planner) urgencyOf(r Replica) urgency {
	switch {
	case p.removed(r.Node):
		return purging
	case p.dead(r.Node):
		return replacing
	case !p.canHost(r.Node):
		return draining
	}
	return rebalancing
}

// move is the next target for one partition.
type move struct {
	partition int
	target    []Replica
}

// planPartitions plans the next step for as many partitions as the limits allow. It computes the
// ideal placement (see place), and then moves partitions toward it one replica at a time.
func (p *planner) planPartitions() {
	if len(p.members()) == 0 {
		return // no active node can store replicas
	}
	current, moving := p.reviewMoves()
	desired, planned := p.place(current)
	if p.v.LeadersTogether {
		p.colocateLeaders(desired, current)
	}
	if p.v.NeedsRooms {
		p.WantsRooms = moving > 0 || addsReplicas(current, desired) || (planned != nil && planned.refused)
		if p.WantsRooms && planned == nil {
			return // even the preferred leaders depend on which replicas can move
		}
		p.occupancy = p.occupied()
	}

	moves, reorders := p.possibleSteps(desired)
	for _, m := range moves {
		if moving < p.maxMoves && p.reserveRoom(m) {
			p.setTarget(m.partition+1, m.target)
			moving++
		}
	}
	for _, m := range reorders[:min(len(reorders), maxReorders)] {
		p.setTarget(m.partition+1, m.target)
	}
}

// addsReplicas reports whether desired has a replica that current lacks.
func addsReplicas(current, desired [][]ring.NodeID) bool {
	for i, nodes := range desired {
		if slices.ContainsFunc(nodes, func(id ring.NodeID) bool { return !slices.Contains(current[i], id) }) {
			return true
		}
	}
	return false
}

// reserveRoom charges a move's new replica to its node. It returns false if more urgent moves of the same
// plan have taken the room.
func (p *planner) reserveRoom(m move) bool {
	for _, r := range m.target {
		if p.occupancy == nil || onNode(p.s.Placements[m.partition].Target, r.Node) {
			continue
		}
		if !p.mayReceive(m.partition, r.Node) {
			return false
		}
		p.occupancy.Add(m.partition, r.Node)
	}
	return true
}

// reviewMoves examines the partitions that are already moving or splitting, and cancels moves that
// have become obsolete or no longer fit. It returns the nodes that each partition will end up on, and
// the number of moves that count toward maxMoves.
func (p *planner) reviewMoves() (current [][]ring.NodeID, moving int) {
	current = p.s.targetNodes()
	planned := p.newLedger(current)
	for i, pl := range p.s.Placements {
		overflows := func(r Replica) bool { return !slices.Contains(pl.Actual, r) && planned.overflows(i, r.Node) }
		switch {
		case pl.Converged():
		case pl.AwaitsSplit():
			p.splitting[i] = true
			p.splitting[pl.From.Partition] = true
		case p.targetObsolete(&pl), slices.ContainsFunc(pl.Target, overflows):
			// Revert to the current voters. The next call to Plan chooses a new step.
			voters := votersOf(pl.Actual)
			planned.reassign(i, current[i], nodesOf(voters))
			current[i] = nodesOf(voters)
			if p.liveMajority(voters) {
				p.setTarget(i+1, voters)
			}
		case !votersDiffer(pl.Actual, pl.Target):
			// Only a learner remains to be removed, which is too cheap to count as a move.
		case p.liveMajority(pl.Actual) && p.liveMajority(pl.Target):
			// A move that is stalled without a live majority is not counted, so that it does not
			// block other moves.
			moving++
		}
	}
	return current, moving
}

// possibleSteps returns the next step for every partition that can take one now. moves holds the
// steps that move a replica, most urgent first. reorders holds the steps that only change the
// preferred leader.
func (p *planner) possibleSteps(desired [][]ring.NodeID) (moves, reorders []move) {
	var byUrgency [numUrgencies][]move
	for i, pl := range p.s.Placements {
		if !pl.Converged() || p.splitting[i] {
			continue
		}
		target, priority := p.step(i, desired[i])
		paused := p.s.Paused && priority != purging
		switch {
		// Take no step while paused, or unless a majority is alive both before and after the step.
		case paused, !p.liveMajority(pl.Target), !p.liveMajority(target):
		case votersDiffer(pl.Target, target):
			if priority != rebalancing || !p.deferRebalance {
				byUrgency[priority] = append(byUrgency[priority], move{i, target})
			}
		case !p.sameOrder(pl.Target, target) && p.mayReorder(pl.Target, desired[i]):
			reorders = append(reorders, move{i, target})
		}
	}
	return slices.Concat(byUrgency[:]...), reorders
}

// mayReorder reports whether a partition that is not moving may change its preferred leader. It may
// if its replicas are already on the desired nodes, or if the current preferred leader is on a node
// that should not hold replicas. While replicas are unable to move to the desired nodes, the order
// of the remaining replicas is arbitrary and would change on every call.
func (p *planner) mayReorder(from []Replica, desired []ring.NodeID) bool {
	if !p.canHost(from[0].Node) {
		return true
	}
	return len(from) == len(desired) &&
		!slices.ContainsFunc(from, func(r Replica) bool { return !slices.Contains(desired, r.Node) })
}

// setTarget plans a new target for a group. Group 0 is the meta group, and group p+1 is partition
// p.
func (p *planner) setTarget(group int, target []Replica) {
	pl := p.s.Group(uint64(group))
	p.targets = append(p.targets, GroupTarget{
		Group: uint64(group), Revision: pl.Revision, ActualIndex: pl.ActualIndex, Replicas: target,
	})
}

// targetObsolete reports whether a group's move should be canceled. That is the case if the new
// replica's node has died or is being drained, or if so many nodes have died that the target would
// have no majority although the current voters still do.
func (p *planner) targetObsolete(pl *Placement) bool {
	losesMajority := p.liveMajority(pl.Actual) && !p.liveMajority(pl.Target)
	for _, r := range votersOf(pl.Target) {
		isNew := !slices.Contains(pl.Actual, r)
		if (isNew && !p.canHost(r.Node)) || (losesMajority && p.dead(r.Node)) {
			return true
		}
	}
	return false
}

// votersDiffer reports whether a and b contain different voters, ignoring order.
func votersDiffer(a, b []Replica) bool { return votersNotIn(a, b)+votersNotIn(b, a) > 0 }

// undesired returns the replicas in list that are not on a desired node, sorted by how urgently
// they should be removed.
func (p *planner) undesired(list []Replica, desired []ring.NodeID) []Replica {
	drops := slices.DeleteFunc(slices.Clone(list), func(r Replica) bool { return slices.Contains(desired, r.Node) })
	slices.SortStableFunc(drops, func(a, b Replica) int { return cmp.Compare(p.urgencyOf(a), p.urgencyOf(b)) })
	return drops
}

// step returns the next target that takes a stationary partition toward the desired nodes, along
// with the urgency of that step. If no replica can move right now, the target contains the current
// voters.
func (p *planner) step(partition int, desired []ring.NodeID) (target []Replica, priority urgency) {
	pl := &p.s.Placements[partition]
	from := pl.Target
	adds := slices.DeleteFunc(slices.Clone(desired), func(id ring.NodeID) bool {
		return onNode(from, id) || !p.alive(id) || !p.mayReceive(partition, id)
	})
	drops := p.undesired(from, desired)
	add := len(adds) > 0
	drop := len(drops) > 0
	if add && drop {
		p.balanceZones(from, adds, drops)
	}
	priority = growing
	if drop {
		priority = p.urgencyOf(drops[0])
	}
	switch {
	case add && drop && len(from) < len(desired) && priority > replacing:
		// The partition has too few replicas and the old replica still works, so keep it until the
		// next step.
		drop = false
		priority = growing
	case add && drop && priority == rebalancing && !p.allAlive(from):
		// Rebalancing can wait until all nodes are back.
		add = false
		drop = false
	case drop && !add:
		// Use the stored minimum rather than MinReplicas, because the command that lowers it to
		// match Replicas may be lost.
		drop = len(from) > p.s.intSetting(SettingMinReplicas) && p.mayShrink(from, drops[0], p.s.Replicas)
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
	return target, priority
}

// balanceZones chooses which replica to add and which to remove next, and swaps them to the front
// of adds and drops. It picks the pair that spreads the replicas most evenly across zones.
// Otherwise, a partition that needs several steps could temporarily depend on a single zone. Only
// removals that are as urgent as drops[0] are considered.
func (p *planner) balanceZones(from []Replica, adds []ring.NodeID, drops []Replica) {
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
			// The sum of squares of the per-zone counts measures how uneven the spread is. change
			// is half the amount by which this pair would increase that sum.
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

// mayShrink reports whether a group that should have want voters may remove r without replacing it.
// This is allowed only if an operator has permanently removed r's node, or if the group has more
// voters than it should. The same rule applies to partitions and to the meta group.
//
// In particular, a dead voter that cannot be replaced is kept, because its node may come back. A
// group of three voters with one dead can still recover from the loss of another, whereas a group
// of two cannot. Similarly, a draining node keeps its replica while the node that should take it
// over is down.
func (p *planner) mayShrink(voters []Replica, r Replica, want int) bool {
	tooMany := len(voters) > min(want, p.s.ActiveMembers())
	return len(voters) > 1 && (p.removed(r.Node) || tooMany)
}
