package meta

import (
	"slices"
	"strings"
	"testing"
)

// Verification compares a hash of the data on each of a partition's replicas, and stores the result
// with a RecordHashes command. A replica whose hash differs from the majority's is divergent, and
// ReplaceReplica rebuilds it from the leader. These tests cover both commands.
//
// A machine (see harness_test.go) applies commands to the cluster state without Raft. must expects
// a command to succeed, and mustReject expects it to fail with the given code. A placement's Actual
// field lists the partition's current replicas.

// withReplicas returns a cluster with one partition that has count voters. Replica i is on node
// i-1.
func withReplicas(t *testing.T, count int) *machine {
	m := boot(1, count)
	for i := 1; i < count; i++ {
		m.join(t, i)
		pl := &m.Placements[0]
		pl.Actual = append(slices.Clip(pl.Actual), Replica{Node: nodeID(i), ID: pl.NextID})
		pl.Target = pl.Actual
		pl.NextID++
	}
	return m
}

// hashes returns a RecordHashes command with one letter per replica, which serves as that replica's
// hash. A "-" stands for a replica that did not respond, and a capital letter for a learner.
func (m *machine) hashes(letters string) *RecordHashes {
	pl := &m.Placements[0]
	c := &RecordHashes{SeenMs: pl.Verification.TimeMs, TimeMs: pl.Verification.TimeMs + 1}
	for i, letter := range strings.ToLower(letters) {
		h := ReplicaHash{Replica: pl.Actual[i], Hash: uint64(letter)}
		if letter == '-' {
			h.Hash = 0
			h.Skipped = "no answer"
		} else if byte(letter) != letters[i] {
			h.Role = Learner
		}
		c.Hashes = append(c.Hashes, h)
	}
	return c
}

// Each case records one or more comparisons of the replicas' hashes, separated by spaces and
// written in the notation of machine.hashes. For example, "aab aa-" means that replica 3 first
// differs from the others and then does not respond, so it must still be listed as divergent (in
// Suspects).
func TestRecordHashes_ReplicaStaysDivergentUntilAMajorityAgrees(t *testing.T) {
	for _, c := range []struct {
		comparisons string
		suspects    []uint64
		noMajority  bool
	}{
		// The columns are the comparisons, the IDs of the divergent replicas (counting from 1), and
		// whether no hash had a majority. Without a majority, every replica that responded is
		// listed.
		{"aaa", nil, false},
		{"aa-", nil, false},
		{"a--", nil, false},
		{"---", nil, false},
		{"baa", []uint64{1}, false},
		{"aabcb", []uint64{1, 2, 3, 4, 5}, true},
		{"aabca", []uint64{3, 4}, false},
		{"ab", []uint64{1, 2}, true},
		{"ab-", []uint64{1, 2}, true},
		{"abc", []uint64{1, 2, 3}, true},
		{"baaB", []uint64{1, 4}, false},
		{"aab aa-", []uint64{3}, false},
		{"aab --a", []uint64{3}, false},
		{"aab ---", []uint64{3}, false},
		{"aab -cc", nil, false},
		{"aab ccc", nil, false},
		{"ab- ---", []uint64{1, 2}, true},
		{"ab- c-c", []uint64{2}, false},
		{"abc ddd", nil, false},
	} {
		comparisons := strings.Fields(c.comparisons)
		m := withReplicas(t, len(comparisons[0]))
		for _, letters := range comparisons {
			m.must(t, m.hashes(letters))
		}
		restored, err := Decode(m.Encode())
		if err != nil {
			t.Fatal(err)
		}
		v := restored.Placements[0].Verification
		if !slices.Equal(v.Suspects, c.suspects) || v.NoMajority != c.noMajority {
			t.Errorf("after %q, Suspects = %v and NoMajority = %v, want %v and %v",
				c.comparisons, v.Suspects, v.NoMajority, c.suspects, c.noMajority)
		}
	}
}

func TestRecordHashes_StaleResultCannotClearADivergence(t *testing.T) {
	m := withReplicas(t, 3)
	// Build a result in which all replicas agree, but apply it only after a newer one has found
	// that replica 3 differs.
	late := m.hashes("aaa")
	m.must(t, m.hashes("aab"))
	m.mustReject(t, Stale, late)
	m.mustReject(t, Invalid, &RecordHashes{Partition: 1})
}

func TestReplaceReplica_NeedsAMajorityAgainstItOrForce(t *testing.T) {
	m := withReplicas(t, 3)
	m.mustReject(t, Invalid, &ReplaceReplica{Node: nodeID(2)})
	// If all three hashes differ, no replica is outvoted, so none may be replaced without Force.
	m.must(t, m.hashes("abc"))
	m.mustReject(t, Invalid, &ReplaceReplica{Node: nodeID(2)})
	m.must(t, m.hashes("aab"))
	// Only the replica on node 2 is outvoted. Node 1 is in the majority, node 7 has no replica, and
	// partition 1 does not exist.
	m.mustReject(t, Invalid, &ReplaceReplica{Node: nodeID(1)})
	m.mustReject(t, Invalid, &ReplaceReplica{Node: nodeID(7), Force: true})
	m.mustReject(t, Invalid, &ReplaceReplica{Partition: 1, Node: nodeID(2)})
	m.must(t, &ReplaceReplica{Node: nodeID(2)})
	m.must(t, &ReplaceReplica{Node: nodeID(2)})
	// Repeating the request was harmless, but a second replacement must wait for the first, even
	// with Force.
	m.mustReject(t, NotNow, &ReplaceReplica{Node: nodeID(1), Force: true})

	m.must(t, &Report{Groups: []GroupReport{{Group: 1, Index: 9, Replicas: m.Placements[0].Actual[:2]}}})
	if suspects := m.Placements[0].Suspects(); len(suspects) > 0 {
		t.Errorf("after the replica was removed, Suspects() = %v, want none", suspects)
	}
	m.converge(t)
	m.must(t, &ReplaceReplica{Node: nodeID(1), Force: true})

	// A sole replica cannot be replaced, because there is no other replica to copy from.
	withReplicas(t, 1).mustReject(t, Invalid, &ReplaceReplica{Node: nodeID(0), Force: true})
}
