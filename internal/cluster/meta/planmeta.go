package meta

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// The meta group has fewVoters voters. With manyVoters nodes or more it has manyVoters voters, and so
// survives the loss of two, unless it would then depend on one zone. All other nodes are learners.
const (
	fewVoters  = safeVoters
	manyVoters = 5
)

// planMetaGroup plans the voters of the meta group: it adds, removes or replaces one voter at a time. Learners
// need no plan: a node is a learner from joining until it is forgotten.
func (p *planner) planMetaGroup() {
	pl := &p.s.Meta
	now := votersOf(pl.Actual)
	if votersDiffer(now, votersOf(pl.Target)) {
		if p.targetObsolete(pl) {
			p.setVoters(now)
		}
		return
	}
	desired, want := p.desiredMetaVoters(now)
	if len(desired) == 0 {
		return
	}
	promote := slices.IndexFunc(desired, func(id ring.NodeID) bool { return !onNode(now, id) })
	demote := p.undesired(now, desired)
	hasNew := promote >= 0
	hasOld := len(demote) > 0
	if purges := hasOld && p.gone(demote[0].Node); p.s.Paused && !purges {
		return
	}
	if hasOld && !hasNew && !p.mayShrink(now, demote[0], want) {
		return // the node keeps its vote until another node can take it
	}

	voters := slices.Clone(now)
	// A group with too few voters grows first, unless the old voter is dead anyway.
	if growsFirst := hasNew && len(now) < len(desired); hasOld && (!growsFirst || p.dead(demote[0].Node)) {
		voters = slices.DeleteFunc(voters, func(r Replica) bool { return r == demote[0] })
	}
	if hasNew {
		voters = append(voters, pl.Target[indexOnNode(pl.Target, desired[promote])])
	}
	p.setVoters(voters)
}

// setVoters plans that exactly these replicas of the meta group are voters.
func (p *planner) setVoters(voters []Replica) {
	pl := &p.s.Meta
	target := slices.Clone(pl.Target)
	for i, r := range target {
		target[i].Role = Learner
		if hasReplica(voters, r) {
			target[i].Role = Voter
		}
	}
	if !slices.Equal(target, pl.Target) && p.majority(pl.Actual) && p.majority(target) {
		p.setTarget(0, target)
	}
}

// desiredMetaVoters returns the nodes that should be voters: different zones first, then current
// voters. A node can become a voter only if it is up and its learner has caught up. want is the
// final number of voters. It counts dead members too, so that their death does not shrink the group.
func (p *planner) desiredMetaVoters(now []Replica) (desired []ring.NodeID, want int) {
	var eligible []ring.Member
	inZone := map[string]int{}
	for _, m := range p.s.Members {
		if m.State != Active {
			continue
		}
		inZone[m.Zone]++
		canVote := onNode(now, m.ID) || (p.alive(m.ID) && p.caughtUp(m.ID))
		if canVote && !p.dead(m.ID) {
			eligible = append(eligible, ring.Member{ID: m.ID, Zone: m.Zone})
		}
	}
	want = fewVoters
	if p.s.ActiveMembers() >= manyVoters && !onlyFewSurviveAZone(inZone) {
		want = manyVoters
	}
	return ring.Place(eligible, 1, want, [][]ring.NodeID{nodesOf(now)})[0], want
}

// onlyFewSurviveAZone reports whether manyVoters would have their majority in one zone, while fewVoters
// would not. That is so with three zones of which two have a single node. inZone counts the nodes.
func onlyFewSurviveAZone(inZone map[string]int) bool {
	places := 0
	for _, nodes := range inZone {
		places += min(nodes, manyVoters/2)
	}
	return len(inZone) >= fewVoters && places < manyVoters
}

func (p *planner) caughtUp(id ring.NodeID) bool {
	return slices.ContainsFunc(p.s.Meta.Actual, func(r Replica) bool { return r.Node == id && p.v.MetaCaughtUp[r.ID] })
}
