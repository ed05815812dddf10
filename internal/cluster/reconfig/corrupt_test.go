package reconfig

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// These tests check when a Mover removes a replica ahead of its replacement, because the replica is
// corrupt or an administrator has asked to replace it. They use the fixture from mover_test.go, in
// which replica 1 leads and replica i is on node i. For example, newFixture([]int{1, 2, 3}, 4) has
// voters 1 to 3 and learner 4. The target lists the replicas that the group should have, and an
// empty Action means that the Mover does nothing.

// corrupt marks the given replicas as inactive and makes their nodes report them as corrupt.
func (s *fixture) corrupt(ids ...uint64) {
	for _, id := range ids {
		for i := range s.followers {
			if s.followers[i].ID == id {
				s.followers[i].Active = false
			}
		}
	}
	s.v.Corrupt = func(_ uint32, r raftgroup.Replica) bool {
		for _, id := range ids {
			if r.ID == id {
				return true
			}
		}
		return false
	}
}

// removeCorrupt returns the Action that removes the corrupt replica id. The target's revision is 3
// in a new fixture, and 4 after retarget.
func removeCorrupt(id, revision uint64) Action {
	return Action{Change: &raftgroup.Change{Remove: []uint64{id}, Revision: revision}, Corrupt: id}
}

func TestCorruptReplica_IsRemovedBeforeItsReplacementIsAdded(t *testing.T) {
	s := newFixture([]int{1, 2, 3})
	s.corrupt(3)
	s.expect(t, "corrupt voter", removeCorrupt(3, 3))
	s.expect(t, "removal in flight", Action{})
	s = newFixture([]int{1, 2, 3}, 4)
	s.corrupt(4)
	s.expect(t, "corrupt learner", removeCorrupt(4, 3))
	s = newFixture([]int{1, 2, 3})
	s.retarget(1, 2, 4)
	s.corrupt(2)
	s.expect(t, "corrupt voter while a move is pending", removeCorrupt(2, 4))
}

// After a corrupt replica has been removed, the meta group gives it a new ID in the target. The
// leader must add that replica on the same node.
func TestCorruptReplica_ReplacementIsAddedUnderANewID(t *testing.T) {
	s := newFixture([]int{1, 2})
	s.corrupt(3)
	s.pl.Target = append(target(1, 2), meta.Replica{Node: node(3), ID: 4})
	s.pl.Revision = 4
	s.expect(t, "new ID on the same node", change(raftgroup.Change{Add: []raftgroup.Replica{{ID: 4, Node: node(3)}}}))
}

func TestCorruptReplica_IsNotRemovedWithoutAHealthyMajority(t *testing.T) {
	for what, s := range map[string]*fixture{
		"one of two corrupt": newFixture([]int{1, 2}), "two of three corrupt": newFixture([]int{1, 2, 3}),
		"three of five corrupt": newFixture([]int{1, 2, 3, 4, 5}),
	} {
		// IDs that are not in the group have no effect, so this corrupts one, two or three voters.
		s.corrupt(2, 3, 4)
		s.expect(t, what, Action{})
	}
	s := newFixture([]int{1, 2, 3})
	s.corrupt(3)
	s.progress(2).Active = false
	s.expect(t, "one of the two intact voters is inactive", Action{})
	s = newFixture([]int{1, 2, 3})
	// Group 0 is the meta group, which is exempt from the removal of corrupt replicas.
	s.st.Group = 0
	s.v.Corrupt = func(uint32, raftgroup.Replica) bool { return true }
	s.expect(t, "meta group", Action{})
}

func TestCorruptReplica_ReplacementOnASilentNodeDoesNotBlockASplit(t *testing.T) {
	// A group cannot split while it has a learner, and a learner on a silent node cannot be
	// promoted. Once a split is planned (reserved), the Mover must therefore remove that learner
	// and not add it again until its node responds.
	splitting := false
	silenceNode4 := func(s *fixture) *fixture {
		s.pl.Target = target(1, 2, 4)
		s.pl.Revision = 4
		s.v.Heard = func(n ring.NodeID) bool { return n != node(4) }
		s.v.HasReservedSplit = func(uint32) bool { return splitting }
		return s
	}
	s := silenceNode4(newFixture([]int{1, 2}, 4))
	s.progress(4).Active = false
	s.progress(4).CaughtUp = false
	s.expect(t, "silent learner without a reserved split", Action{})
	splitting = true
	s.expect(t, "silent learner with a reserved split", change(raftgroup.Change{Remove: []uint64{4}}))

	s = silenceNode4(newFixture([]int{1, 2}))
	s.expect(t, "learner removed, node still silent", Action{})
	s.v.Heard = func(ring.NodeID) bool { return true }
	s.expect(t, "learner removed, node responsive again",
		change(raftgroup.Change{Add: []raftgroup.Replica{{ID: 4, Node: node(4)}}}))
}

func TestReplacedReplica_IsRemovedOnlyWhileAllOtherVotersAreAvailable(t *testing.T) {
	s := newFixture([]int{1, 2, 3})
	s.pl.Replace = 3
	s.progress(2).Active = false
	s.expect(t, "another voter is inactive", Action{})
	s.progress(2).Active = true
	s.expect(t, "all other voters are active", Action{Change: &raftgroup.Change{Remove: []uint64{3}, Revision: 3}})

	s = newFixture([]int{1, 2})
	s.pl.Replace = 3
	s.expect(t, "replica already removed", Action{})

	s = newFixture([]int{1, 2, 3})
	// A leader cannot remove itself, so it transfers leadership first.
	s.pl.Replace = 1
	s.expect(t, "replica is the leader", Action{Transfer: 2})
}
