package meta

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Move describes a partition that is moving to its target, for people.
type Move struct {
	Partition int         `json:"partition"`
	From      ring.NodeID `json:"from"` // node that loses its replica; zero: none
	To        ring.NodeID `json:"to"`   // node that gets a replica; zero: none
	Step      Step        `json:"step"`
}

// Step is the progress of a Move.
type Step string

// The steps, in order.
const (
	Adding   Step = "adding"   // the new replica will soon become a learner
	Copying  Step = "copying"  // the learner is catching up
	Removing Step = "removing" // the old replica will soon be removed
)

// Moves lists the partitions whose replicas are not on their target nodes, in ascending order. If the
// target of a move was changed back, the entry may have neither From nor To: the group will drop a learner.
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
