package meta

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// These tests cover the Lua scripts that SCRIPT LOAD stores in State, the metadata that is
// replicated to every node in the cluster.

// The stored scripts may total 4 MiB, and adding more evicts the oldest. Only three scripts of the
// maximum size, 1 MiB, fit, because their names count toward the limit too. Tiny scripts count as
// minScriptBytes (1 KiB) each, so 4096 of them fit. Every script is added twice, to check that
// duplicates are ignored.
func TestAddLateScript_IsDiscardedAfterAFlush(t *testing.T) {
	s := &State{Scripts: Scripts{Flushes: 1}}
	for flushes := range uint64(2) {
		op := AddLateScript{Script: Library{Name: "a"}, Flushes: flushes}
		op.apply(s)
		if stored := s.Scripts.Find("a") != nil; stored != (flushes == 1) {
			t.Errorf("a script that was loaded after %d of 1 flushes: stored = %v", flushes, stored)
		}
	}
}

// Scripts must survive Encode and Decode, which write and read snapshots of the state. Adding or
// flushing them must not advance Epoch, the version number that tracks changes such as those to
// membership and placement.
func TestScripts_SurviveASnapshotAndLeaveTheEpochAlone(t *testing.T) {
	// Create a cluster with one node, one partition and one replica.
	s := Bootstrap(ring.NodeID{1}, Member{NodeInfo: NodeInfo{ID: ring.NodeID{2}}}, 1, 1)
	// The script is not valid UTF-8, and must survive the JSON encoding unchanged.
	binary := "return '\xff'"
	for i, op := range []Op{&AddScript{Name: "a"}, &FlushScripts{}, &AddScript{Name: "b", Code: []byte(binary)}} {
		command, err := EncodeCommand(RequestID{byte(i + 1)}, op)
		if err == nil {
			_, err = s.Apply(uint64(i+1), 0, command)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	restored, err := Decode(s.Encode())
	if err != nil {
		t.Fatal(err)
	}
	// The flush removed script "a". The epoch must still have its initial value of 1.
	got := restored.Scripts
	if len(got.All) != 1 || string(got.All[0].Code) != binary || got.Flushes != 1 || restored.Epoch != 1 {
		t.Errorf(`got %+v at epoch %d, want only the script "b", one flush and epoch 1`, got, restored.Epoch)
	}
}
