package meta

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Move describes, for display, a partition whose replicas are being moved from their current nodes
// (Placement.Actual) to the desired ones (Placement.Target).
type Move struct {
	Partition int         `json:"partition"`
	From      ring.NodeID `json:"from"` // node that loses its replica, or zero
	To        ring.NodeID `json:"to"`   // node that gains a replica, or zero
	Step      Step        `json:"step"`
}

// Step is the stage that a Move has reached.
type Step string

// The steps of a move, in order.
const (
	Adding   Step = "adding"   // the new replica will soon become a learner
	Copying  Step = "copying"  // the learner is catching up
	Removing Step = "removing" // the old replica will soon be removed
)

// Moves returns a Move for each partition whose replicas differ from its target, in partition
// order. If a move was canceled, both From and To may be zero, because the group only has to remove
// a learner.
func Moves(s *State) []Move {
	var moves []Move
	for i, pl := range s.Placements {
		if pl.Converged() || pl.AwaitsSplit() {
			continue
		}
		m := Move{Partition: i, Step: Removing}
		for _, r := range pl.Target {
			if slices.Contains(pl.Actual, r) {
				continue
			}
			m.To = r.Node
			m.Step = Adding
			// hasReplica ignores the role, so the replica exists but is still a learner.
			if hasReplica(pl.Actual, r) {
				m.Step = Copying
			}
		}
		for _, r := range pl.Actual {
			if r.Role == Voter && !hasReplica(pl.Target, r) {
				m.From = r.Node
			}
		}
		moves = append(moves, m)
	}
	return moves
}
