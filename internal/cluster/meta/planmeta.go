package meta

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file contains the part of the controller (see Plan) that chooses the voters of the meta
// group. Every node has a replica of that group, but only a few of them vote.
//
// The controller only edits the group's Target, the configuration that it should have. The group's
// leader carries out the change and reports the result as Actual. A node is alive if the leader has
// heard from it recently, and dead if it has been down for so long that its replicas should be
// replaced.

// The meta group normally has three voters (fewVoters). In a cluster with at least five nodes it
// has five (manyVoters), so that it survives the loss of two nodes, unless that would put a
// majority in a single zone. All other nodes are learners.
const (
	fewVoters  = safeVoters
	manyVoters = 5
)

// planMetaGroup plans the next change to the meta group's voters, which adds, removes or replaces
// one voter. Learners need no planning, because every other node is a learner from the time it
// joins until it is forgotten.
func (p *planner) planMetaGroup() {
	pl := &p.s.Meta
	current := votersOf(pl.Actual)
	// If a change is already in progress, either let it finish or cancel it.
	if votersDiffer(current, votersOf(pl.Target)) {
		if p.targetObsolete(pl) {
			p.setVoters(current)
		}
		return
	}
	desired, want := p.desiredMetaVoters(current)
	if len(desired) == 0 {
		return
	}
	promote := slices.IndexFunc(desired, func(id ring.NodeID) bool { return !onNode(current, id) })
	demote := p.undesired(current, desired)
	hasNew := promote >= 0
	hasOld := len(demote) > 0
	// While the cluster is paused, only a voter on a forcibly removed node may be removed.
	if purge := hasOld && p.removed(demote[0].Node); p.s.Paused && !purge {
		return
	}
	if hasOld && !hasNew && !p.mayShrink(current, demote[0], want) {
		return // keep the voter until another node can replace it
	}

	voters := slices.Clone(current)
	// If the group has too few voters, add the new voter before removing the old one, unless the
	// old one is dead anyway.
	if growsFirst := hasNew && len(current) < len(desired); hasOld && (!growsFirst || p.dead(demote[0].Node)) {
		voters = slices.DeleteFunc(voters, func(r Replica) bool { return r == demote[0] })
	}
	if hasNew {
		voters = append(voters, pl.Target[indexOnNode(pl.Target, desired[promote])])
	}
	p.setVoters(voters)
}

// setVoters plans a meta group target in which exactly the given replicas are voters. It does
// nothing unless both the current and the new voters have a live majority.
func (p *planner) setVoters(voters []Replica) {
	pl := &p.s.Meta
	target := slices.Clone(pl.Target)
	for i, r := range target {
		target[i].Role = Learner
		if hasReplica(voters, r) {
			target[i].Role = Voter
		}
	}
	if !slices.Equal(target, pl.Target) && p.liveMajority(pl.Actual) && p.liveMajority(target) {
		p.setTarget(0, target)
	}
}

// desiredMetaVoters returns the nodes that should be voters. It first spreads them across zones,
// and then prefers the current voters. A learner is eligible only if it is up and has caught up.
//
// want is the number of voters that the group should eventually have. It is computed from all
// active members, including dead ones, so that a failure does not shrink the group. Only a member
// whose partition replicas have all been replaced is left out, as if it had been removed. The group
// may then shrink from five voters to three, so that the dead member's vote is no longer needed.
func (p *planner) desiredMetaVoters(current []Replica) (desired []ring.NodeID, want int) {
	var eligible []ring.Member
	members := 0
	inZone := map[string]int{}
	for _, m := range p.s.Members {
		if m.State != Active || p.replaced(m.ID) {
			continue
		}
		members++
		inZone[m.Zone]++
		canVote := onNode(current, m.ID) || (p.alive(m.ID) && p.caughtUp(m.ID))
		if canVote && !p.dead(m.ID) {
			eligible = append(eligible, ring.Member{ID: m.ID, Zone: m.Zone})
		}
	}
	want = fewVoters
	if members >= manyVoters && !fewVotersSafer(inZone) {
		want = manyVoters
	}
	// Treat the meta group as a single partition with want replicas.
	return ring.Place(eligible, 1, want, [][]ring.NodeID{nodesOf(current)})[0], want
}

// fewVotersSafer reports whether a group of five voters would have a majority in one zone while a
// group of three would not. This happens when there are three zones and two of them have only one
// node. inZone holds the number of nodes in each zone.
func fewVotersSafer(inZone map[string]int) bool {
	// seats counts how many voters could be chosen without giving any zone more than two, which is
	// the largest minority of five.
	seats := 0
	for _, nodes := range inZone {
		seats += min(nodes, manyVoters/2)
	}
	return len(inZone) >= fewVoters && seats < manyVoters
}

// caughtUp reports whether the node's meta group replica is close enough to the leader's log to
// vote.
func (p *planner) caughtUp(id ring.NodeID) bool {
	return slices.ContainsFunc(p.s.Meta.Actual, func(r Replica) bool { return r.Node == id && p.v.MetaCaughtUp[r.ID] })
}
