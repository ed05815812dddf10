package meta

import (
	"bytes"
	"reflect"
	"runtime"
	"strings"
	"testing"
)

// These tests cover the JSON encodings of State, the cluster metadata that every node replicates,
// and of the commands that change it. State.Encode produces the snapshots of the meta group.
//
// The helpers are in harness_test.go. A machine applies commands to a State without Raft, and
// boot(partitions, replicas) creates one whose only member is node 0. must applies a command that
// has to succeed, and do applies one that may fail. target builds a command that sets the replicas
// that a group should have, and converge reports that all groups have them. describe(n) and
// member(n) describe test node n.

// populated returns a machine whose state has a non-zero value in nearly every field. The
// positional literals in this file are Replica{node, replica ID, role} and GroupReport{group, log
// index, replicas}. Group 0 is the meta group, and group p+1 is partition p.
func populated(t tb) *machine {
	m := boot(3, 3)
	for n := 1; n < 5; n++ {
		m.join(t, n)
	}
	m.converge(t)
	m.must(t, m.target(2, Replica{nodeID(0), 1, Voter}, Replica{nodeID(2), 2, Voter}))
	m.must(t, &Report{[]GroupReport{{2, 7, []Replica{{nodeID(0), 1, Voter}, {nodeID(2), 2, Learner}}}}})
	m.must(t, &MarkDown{nodeID(3), describe(3).Boot})
	m.must(t, &Remove{Node: nodeID(4)})
	m.must(t, &Forget{nodeID(4)})
	// This report includes a node that is not a member.
	m.must(t, &Report{[]GroupReport{{3, 9, []Replica{{nodeID(0), 1, Voter}, {nodeID(200), 5, Learner}}}}})
	m.must(t, &SetSetting{"a", "1"})
	m.must(t, &SetUsers{Document: "user default\n"})
	m.must(t, &SetLibraries{Libraries: []Library{{"counters", []byte("#!lua name=counters\n")}, {"queues", []byte{0xff}}}})
	m.must(t, m.target(1, Replica{nodeID(0), 1, Voter}, Replica{nodeID(2), 2, Voter}))
	m.must(t, &Report{[]GroupReport{{1, 9, m.Placements[0].Target}}})
	// Split partition 0 at slot 1000. The report from the new group 4 completes the split.
	m.must(t, &Split{Partition: 0, At: 1000})
	m.must(t, &Report{[]GroupReport{{4, 12, m.Placements[0].Actual}}})
	m.must(t, &Split{Partition: 3, At: 2000}) // reserved but not completed
	m.must(t, &RequestRebalance{})
	m.must(t, &Pause{})
	// This command is rejected, which adds a failure to the recorded results of recent requests.
	m.do(t, &SetReplicas{0})
	return m
}

func TestCodec_StateSurvivesItsEncoding(t *testing.T) {
	m := populated(t)
	got, err := Decode(m.Encode())
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, m.State) {
		t.Fatalf("Decode(Encode()) = %+v\nwant %+v", got, m.State)
	}
	if !bytes.Equal(got.Encode(), m.Clone().Encode()) {
		t.Fatal("equal states have different encodings, want identical bytes")
	}
}

func TestCodec_EncodingOfAStateIsPinned(t *testing.T) {
	// If this encoding has to change, StateVersion must be incremented, and older states must
	// remain readable.
	const only = `[{"node":"9e3779b97f4a7c150000000000000000","id":1,"role":"voter"}]`
	const placement = `{"Target":` + only + `,"Revision":0,"Actual":` + only + `,"ActualIndex":0,"NextID":2,"From":null}`
	const want = `{"Version":1,"State":{"Index":0,"StampMs":0,"Epoch":1,"Cluster":"c1000000000000000000000000000000",` +
		`"Replicas":3,"Members":[{"id":"9e3779b97f4a7c150000000000000000","addr":"127.0.0.1:10000",` +
		`"peer_addr":"127.0.0.1:20000","admin_addr":"","zone":"zone 0","capacity":1,"version":"1.0.0","boot":1,` +
		`"state":"active","state_ms":0,"joined_ms":0,"down_since_ms":0}],"Meta":` + placement + `,"Placements":[` + placement +
		`],"Paused":false,"RebalanceMs":0,"Settings":null,"Libraries":null,"Tombstones":null,"UsersDoc":"","UsersRevision":0},"Recent":null}`
	got := string(Bootstrap(testCluster, member(0), 1, 3).Encode())
	if got != want {
		t.Fatalf("got  %s\nwant %s", got, want)
	}
}

func TestCodec_CommandEncodingIsPinned(t *testing.T) {
	const want = `{"v":1,"id":"00000000000000010000000000000000","type":"set-targets","args":{"groups":[{"group":1,"revision":2,"actual_index":3,"replicas":[{"node":"9e3779b97f4a7c150000000000000000","id":4,"role":"learner"}]}]}}`
	// The arguments 1, 2 and 3 are the group, revision and actual_index in the JSON above.
	got := mustEncode(new(machine).requestID(), &SetTargets{[]GroupTarget{{1, 2, 3, []Replica{{nodeID(0), 4, Learner}}}}})
	if string(got) != want {
		t.Fatalf("got  %s\nwant %s", got, want)
	}
}

// Decode must reject every truncation of a valid state, trailing data, and edits that break a limit
// or an invariant.
func TestCodec_CorruptStatesAreRejected(t *testing.T) {
	encoded := populated(t).Encode()
	for n := range encoded {
		if _, err := Decode(encoded[:n]); err == nil {
			t.Fatalf("Decode() accepted the first %d of %d bytes, want an error", n, len(encoded))
		}
	}
	if _, err := Decode(append(encoded, 0)); err == nil {
		t.Fatal("Decode() accepted a trailing byte, want an error")
	}
	// Each pair is a fragment of the valid encoding and a replacement that makes it invalid.
	for _, change := range [][2]string{
		{`"Version":1`, `"Version":2`},
		{`"Version":1,`, ``},
		{`"Paused"`, `"Unknown"`},
		{`"Replicas":3`, `"Replicas":10`},
		{`"zone":"`, `"zone":"` + strings.Repeat("z", maxZone)},
		{`"key":"`, `"key":"` + strings.Repeat("k", maxSettingKey)},
		{`"role":"voter"`, `"role":"guest"`},
		{`"code":"ok"`, `"code":"fine"`},
		{`"At":1000`, `"At":20000`},
		{`"Partition":0`, `"Partition":-1`},
	} {
		if _, err := Decode([]byte(strings.Replace(string(encoded), change[0], change[1], 1))); err == nil {
			t.Errorf("Decode() accepted %s in place of %s, want an error", change[1], change[0])
		}
	}
}

func TestCodec_InvalidUTF8DoesNotCauseDivergence(t *testing.T) {
	first := member(0)
	// JSON encoding replaces invalid UTF-8. If such bytes were stored in the state, a replica
	// restored from a snapshot would differ from the others.
	first.Zone = strings.Repeat("z\xff", maxZone/2)
	m := boot(1, 3)
	m.State = Bootstrap(testCluster, first, 1, 3)
	m.must(t, &SetSetting{"a", "\xff"})
	(&SetLibraries{Libraries: []Library{{Name: "\xff"}}}).ApplyAlone(m.State, RequestID{9})
	if got, err := Decode(m.Encode()); err != nil || !reflect.DeepEqual(got, m.State) {
		t.Fatalf("Decode(Encode()) = %+v, %v\nwant %+v", got, err, m.State)
	}
}

func TestCodec_EveryOpHasACommand(t *testing.T) {
	for _, kind := range []string{
		"join", "update-member", "mark-down", "mark-up", "drain", "undrain", "remove", "forget", "set-targets", "report",
		"pause", "resume", "set-setting", "set-users", "set-libraries", "set-replicas", "request-rebalance",
	} {
		op := newOps()[kind]
		if op == nil || OpName(op) != kind {
			t.Fatalf("newOps()[%s] = %v, want an op with that name", kind, op)
		}
		id := RequestID{1}
		gotID, got, err := DecodeCommand(mustEncode(id, op))
		if err != nil || gotID != id || !reflect.DeepEqual(got, op) {
			t.Fatalf("%s: DecodeCommand() = %v, %+v, %v, want %v, %+v", kind, gotID, got, err, id, op)
		}
	}
}

// checkAllocLimit fails the test if fn allocates more than limit bytes.
func checkAllocLimit(t *testing.T, limit uint64, fn func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > limit {
		t.Fatalf("allocated %d bytes, want at most %d", got, limit)
	}
}

func FuzzDecodeState(f *testing.F) {
	f.Add(Bootstrap(testCluster, member(0), 1, 3).Encode())
	f.Add(populated(&testing.T{}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		// The allocation limit is generous because three bytes of JSON can decode to a whole
		// Member, and the slice of members grows in steps.
		checkAllocLimit(t, uint64(len(data))*512+(512<<10), func() {
			s, err := Decode(data)
			if err != nil {
				return
			}
			if again, err := Decode(s.Encode()); err != nil || !bytes.Equal(again.Encode(), s.Encode()) {
				t.Fatalf("a decoded state does not survive another Encode/Decode round trip: %v", err)
			}
		})
	})
}

// FuzzApply applies an arbitrary command to two copies of a state. They must remain identical and
// valid, and a command that fails must leave them unchanged.
func FuzzApply(f *testing.F) {
	m := populated(&testing.T{})
	start := m.Encode()
	for _, kind := range []string{"join", "mark-down", "drain", "forget", "set-targets", "report", "set-setting", "request-rebalance"} {
		f.Add(mustEncode(RequestID{1}, newOps()[kind]))
	}
	f.Add(mustEncode(RequestID{1}, &Join{Cluster: testCluster, Node: describe(7)}))
	f.Add(mustEncode(RequestID{1}, m.target(1, Replica{nodeID(1), 2, Voter}, Replica{nodeID(0), 1, Voter})))
	f.Add(mustEncode(RequestID{1}, &Report{[]GroupReport{{2, 70, []Replica{{nodeID(2), 2, Voter}}}}}))
	f.Add(mustEncode(RequestID{1}, &Remove{Node: nodeID(3), Force: true}))
	f.Fuzz(func(t *testing.T, command []byte) {
		a, err := Decode(start)
		if err != nil {
			t.Fatal(err)
		}
		b := a.Clone()
		ra, ea := a.Apply(1000, 1, command)
		rb, eb := b.Apply(1000, 1, command)
		if ra != rb || (ea == nil) != (eb == nil) || !bytes.Equal(a.Encode(), b.Encode()) {
			t.Fatal("two replicas diverged after applying the same command")
		}
		if ea != nil && !bytes.Equal(a.Encode(), start) {
			t.Fatal("Apply() returned an error but changed the state")
		}
		if err := a.check(); err != nil {
			t.Fatal(err)
		}
		if restored, err := Decode(a.Encode()); err != nil || !reflect.DeepEqual(restored.Encode(), a.Encode()) {
			t.Fatalf("the state does not survive an Encode/Decode round trip: %v", err)
		}
	})
}
