package meta

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"pgregory.net/rapid"
)

// This file contains the helpers that the package's tests use to apply commands to a State without
// running Raft. State is the cluster's metadata, which in production is replicated by a Raft group
// called the meta group. Test nodes are identified by small numbers.
//
// The state has a placement for each Raft group, where group 0 is the meta group and group p+1 is
// partition p. A placement's Target lists the replicas that the group should have, and Actual lists
// those that it last reported. The group has converged when the two agree.

// tb is the subset of *testing.T and *rapid.T that the test helpers use.
type tb interface {
	Helper()
	Fatalf(format string, args ...any)
}

var testCluster = ring.NodeID{0xc1}

// nodeID returns the ID of test node n. The IDs are scrambled, so that they do not sort in the
// order of n.
func nodeID(n int) (id ring.NodeID) {
	// Multiplying by 2^64 divided by the golden ratio scatters consecutive numbers.
	binary.BigEndian.PutUint64(id[:], uint64(n+1)*0x9e3779b97f4a7c15)
	id[15] = byte(n)
	return id
}

// describe returns the description of test node n. The nodes are assigned to three zones in
// rotation.
func describe(n int) NodeInfo {
	return NodeInfo{
		ID: nodeID(n), Addr: fmt.Sprintf("127.0.0.1:%d", 10000+n), PeerAddr: fmt.Sprintf("127.0.0.1:%d", 20000+n),
		Zone: fmt.Sprint("zone ", n%3), Capacity: 1, Version: "1.0.0", Boot: uint64(n) + 1,
	}
}

func member(n int) Member {
	return Member{NodeInfo: describe(n)}
}

// machine wraps a State and applies commands to it in sequence, standing in for the meta group's
// log.
type machine struct {
	*State
	requests uint64
}

// boot returns a machine for a new cluster whose only member is node 0.
func boot(partitions, replicas int) *machine {
	return &machine{State: Bootstrap(testCluster, member(0), partitions, replicas)}
}

// requestID returns a new, unique request ID.
func (m *machine) requestID() (id RequestID) {
	m.requests++
	binary.BigEndian.PutUint64(id[:], m.requests)
	return id
}

// do applies op as the next command in the log, checks the invariants that must hold after every
// command, and returns the result.
func (m *machine) do(t tb, op Op) Result {
	t.Helper()
	command, err := EncodeCommand(m.requestID(), op)
	if err != nil {
		t.Fatalf("EncodeCommand(%s) failed: %v", OpName(op), err)
	}
	return m.apply(t, command)
}

// apply is like do, but takes an encoded command. It advances the log time by one second.
func (m *machine) apply(t tb, command []byte) Result {
	t.Helper()
	before := m.Clone()
	visible := visiblePart(m.State)
	r, err := m.Apply(m.Index+1, m.TimestampMs+1000, command)
	if err != nil {
		t.Fatalf("Apply(%s) failed: %v", command, err)
	}
	if err := m.check(); err != nil {
		t.Fatalf("after %s, the state is invalid: %v", command, err)
	}
	if changed := visiblePart(m.State) != visible; changed != (m.Epoch != before.Epoch) {
		t.Fatalf("after %s: state changed = %v but the epoch went from %d to %d, want it to advance "+
			"exactly when the state changes", command, changed, before.Epoch, m.Epoch)
	}
	if visiblePart(before) != visible {
		t.Fatalf("%s modified a clone that was made before it was applied", command)
	}
	return r
}

// visiblePart encodes the part of the state whose changes must advance Epoch, the version of the
// cluster topology. It omits bookkeeping: the log position and time, the results of recent
// requests, and the progress of replica verification.
func visiblePart(s *State) string {
	c := *s
	c.Index = 0
	c.TimestampMs = 0
	c.Epoch = 0
	c.recent = nil
	c.VerifyRound = 0
	c.VerifyStartedMs = 0
	c.Placements = slices.Clone(c.Placements)
	for i := range c.Placements {
		c.Placements[i].Verification = Verification{}
	}
	return string(c.Encode())
}

// must is like do, but fails the test unless the command succeeds.
func (m *machine) must(t tb, op Op) {
	t.Helper()
	if r := m.do(t, op); r.Code != OK {
		t.Fatalf("Apply(%s) = %v (%q), want ok", OpName(op), r.Code, r.Text)
	}
}

// mustReject is like do, but fails the test unless the command is rejected with the given code and
// leaves the state unchanged. It returns the result's text.
func (m *machine) mustReject(t tb, code Code, op Op) (text string) {
	t.Helper()
	before := visiblePart(m.State)
	r := m.do(t, op)
	if r.Code != code || r.Text == "" {
		t.Fatalf("Apply(%s) = %v (%q), want %v with an explanation", OpName(op), r.Code, r.Text, code)
	}
	if visiblePart(m.State) != before {
		t.Fatalf("%s was rejected but changed the state", OpName(op))
	}
	return r.Text
}

func (m *machine) join(t tb, n int) {
	t.Helper()
	m.must(t, &Join{Cluster: testCluster, Node: describe(n)})
}

// converge applies a Report for each group that has not reached its target, as if the group had
// completed its move.
func (m *machine) converge(t tb) {
	t.Helper()
	for g := range uint64(len(m.Placements) + 1) {
		if pl := m.Group(g); !pl.Converged() {
			// Any log index above ActualIndex will do. A report at an older index would be ignored.
			m.must(t, &Report{[]GroupReport{{g, pl.ActualIndex + 3, pl.Target}}})
		}
	}
}

// target returns a command that sets one group's target. The command quotes the placement's current
// Revision and ActualIndex, so it is rejected as stale if the placement changes before it is
// applied.
func (m *machine) target(group uint64, replicas ...Replica) *SetTargets {
	pl := m.Group(group)
	return &SetTargets{[]GroupTarget{{group, pl.Revision, pl.ActualIndex, replicas}}}
}

var _ tb = (*testing.T)(nil)
var _ tb = (*rapid.T)(nil)
