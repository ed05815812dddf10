package meta

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A run is one lifetime of a node's process, and is identified by NodeInfo.Boot. A restarted node
// announces its new run with UpdateMember, but may not change its address while its previous run is
// still marked as up. Only the leader of the meta group marks nodes as down.
//
// In this test that leader itself restarts at a new address, before anyone notices that it was
// gone. It must mark its own previous run as down, or its update would be rejected forever.
func TestAddress_MetaLeaderCanRestartAtANewAddress(t *testing.T) {
	oldRun := NodeInfo{ID: ring.NodeID{1}, Addr: "10.0.0.1:1", PeerAddr: "10.0.0.1:2", Boot: 1}
	m := Member{NodeInfo: oldRun}
	// Create a single-node cluster with ID 9, 2 partitions and a replica count of 3.
	s := Bootstrap(ring.NodeID{9}, m, 2, 3)
	newRun := oldRun
	newRun.Addr = "10.0.0.7:1"
	newRun.PeerAddr = "10.0.0.7:2"
	newRun.Boot = 2
	index := uint64(0)
	timestamp := int64(1000)
	do := func(op Op) Result {
		t.Helper()
		index++
		command, err := EncodeCommand(RequestID{byte(index)}, op)
		if err != nil {
			t.Fatal(err)
		}
		r, err := s.Apply(index, timestamp, command)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	if r := do(&UpdateMember{Node: newRun}); r.Code != Conflict {
		t.Fatalf("UpdateMember while the previous run is up = %v, want a conflict", r)
	}
	v := View{NowMs: timestamp, Alive: map[ring.NodeID]bool{}, MetaCaughtUp: map[uint64]bool{1: true}}
	// The View is what the leader has observed, and Plan turns it into commands. The leader counts
	// its own member entry as alive only if NodeInfo.Is matches, which requires the same ID and
	// either the same Boot or the same peer address. Both have changed here, so Plan proposes
	// MarkDown.
	if member := s.Member(oldRun.ID); newRun.Is(member) {
		v.Alive[member.ID] = true
	}
	for _, op := range Plan(s, &v).Commands {
		do(op)
	}
	if r := do(&UpdateMember{Node: newRun}); r.Code != OK {
		t.Errorf("UpdateMember with the new address = %v (%q), want ok", r.Code, r.Text)
	}
	if m := s.Member(oldRun.ID); m.PeerAddr != newRun.PeerAddr || !m.Up() || !newRun.Is(m) {
		t.Errorf("the member is %+v, want it up at %s", m, newRun.PeerAddr)
	}
	// Boot numbers the runs of a node. Is must still match if only Boot has changed.
	thirdRun := newRun
	thirdRun.Boot++
	if !thirdRun.Is(s.Member(oldRun.ID)) {
		t.Error("Is() = false for a node that restarted at the same address, want true")
	}
}
