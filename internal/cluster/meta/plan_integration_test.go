//go:build integration || long

package meta

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues plan_test.go with tests that are too slow to run by default.

// A join may create at most a third more replicas than the new node's fair share. Afterward, no
// node may exceed its fair share of leaders or replicas by more than 15%, rounded up.
func TestPlan_NodeThatJoinsGetsItsShareAndNothingElseMoves(t *testing.T) {
	for n := 3; n <= 8; n++ {
		const partitions, replicas = 24, 3
		s := growInOneZone(t, n, partitions, replicas)
		s.joinNext()
		s.runToConvergence()
		share := partitions * replicas / (n + 1)
		if s.created < share || s.created > share+share/3 {
			t.Errorf("a node joining %d others caused %d new replicas, want %d to %d",
				n, s.created, share, share+share/3)
		}
		leads, holds := s.countByNode()
		for i := range s.Members {
			id := s.Members[i].ID
			// There are now n+1 nodes. Adding n before dividing rounds the limit up.
			if limit := (partitions*115/100 + n) / (n + 1); leads[id] < 1 || leads[id] > limit {
				t.Errorf("%d nodes: a node is the preferred leader of %d of %d partitions, want 1 to %d",
					n+1, leads[id], partitions, limit)
			}
			if limit := (partitions*replicas*115/100 + n) / (n + 1); holds[id] > limit {
				t.Errorf("%d nodes: a node holds %d replicas, want at most %d", n+1, holds[id], limit)
			}
		}
	}
}

func TestPlan_WaitingCountsQueuedMoves(t *testing.T) {
	s := growInOneZone(t, 3, 24, 3)
	if n := Forecast(s.State, ViewOf(s.State)).Waiting; n != 0 {
		t.Fatalf("Outlook.Waiting in a balanced cluster = %d, want 0", n)
	}
	s.joinNext()
	initial := Forecast(s.State, ViewOf(s.State)).Waiting
	waiting := -1
	// The fair share is 24 partitions times 3 replicas, divided among 4 nodes.
	if share := 24 * 3 / 4; initial < share || initial > share+share/3 {
		t.Errorf("Outlook.Waiting after a node joined = %d, want about its share of %d", initial, share)
	}
	for range 500 {
		s.tick()
		s.control()
		waiting = Forecast(s.State, ViewOf(s.State)).Waiting
		if moving := len(Moves(s.State)); moving+waiting > initial {
			t.Fatalf("%d partitions are moving and %d are waiting, want at most %d in total", moving, waiting, initial)
		}
	}
	if waiting != 0 {
		t.Errorf("Outlook.Waiting after all moves = %d, want 0", waiting)
	}
}

// As long as only one node is down at a time, no sequence of joins, drains and removals may leave a
// group without a live majority.
func TestController_NeverMakesAGroupLoseItsMajority(t *testing.T) {
	for seed := range suite.Size(8, 40) {
		draw := seeded(uint64(seed))
		s := grow(labeled{t, fmt.Sprintf("seed %d: ", seed)}, draw, 4+draw(3), 1+draw(10), 3)
		down := ring.NodeID{}
		for range 60 {
			id := s.Members[draw(len(s.Members))].ID
			switch draw(6) {
			case 0:
				if s.nextNode < 10 {
					s.joinNext()
				}
			case 1:
				s.do(t, &Drain{id})
			case 2:
				s.do(t, &Undrain{id})
			case 3:
				if len(s.Members) > 4 {
					s.do(t, &Remove{Node: id})
				}
			default:
				if s.Member(down) != nil {
					s.up[down] = true
				}
				down = id
				s.up[id] = false
			}
			for range draw(15) {
				s.run(1)
				for g, group := range s.groups {
					if voters := votersOf(group.config); len(voters) >= 3 && !s.liveMajority(voters) {
						t.Fatalf("seed %d: group %d lost its majority: the voters are %v, and node %v is down",
							seed, g, voters, down)
					}
				}
			}
		}
	}
}

func TestPlan_RespectsMaxMoves(t *testing.T) {
	for _, limit := range []int{1, 2, 7} {
		s := grow(t, seeded(1), 3, 20, 3)
		s.maxMoves = limit
		s.joinNext()
		peak := 0
		for range 400 {
			s.tick()
			s.control() // enforces the limit
			peak = max(peak, s.moving())
		}
		if peak != limit {
			t.Errorf("peak number of concurrent moves = %d, want %d", peak, limit)
		}
		s.runToConvergence()
	}
}

func TestPlan_RepairsComeBeforeOtherMoves(t *testing.T) {
	s := growInOneZone(t, 4, 12, 3)
	s.maxMoves = 1
	removed := nodeID(2)
	s.up[removed] = false
	s.run(3)
	s.joinNext()
	s.must(t, &Drain{nodeID(1)})
	s.must(t, &Remove{Node: removed, Force: true})
	for range 2000 {
		_, holds := s.countByNode()
		before := s.Clone()
		s.control()
		for i := range s.Placements {
			from := before.Placements[i].Target
			to := s.Placements[i].Target
			if holds[removed] > 0 && votersDiffer(from, to) && !onNode(from, removed) {
				t.Fatalf("partition %d moved from %v to %v while other partitions were waiting to "+
					"replace a lost replica", i, from, to)
			}
		}
		s.tick()
	}
	s.runToConvergence()
}
