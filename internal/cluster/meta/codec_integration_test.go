//go:build integration || long

package meta

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// Random commands, many of them invalid, must never decrease a group's NextID or bring back a
// removed node. machine.do checks the other invariants after every command.
func TestCodec_RandomCommandsPreserveInvariants(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		m := boot(rapid.IntRange(1, 4).Draw(t, "partitions"), 3)
		removed := map[string]bool{}
		node := rapid.IntRange(0, 5)
		replica := rapid.Custom(func(t *rapid.T) Replica {
			return Replica{nodeID(node.Draw(t, "node")), rapid.Uint64Range(1, 6).Draw(t, "id"), Role(rapid.IntRange(0, 1).Draw(t, "role"))}
		})
		for range rapid.IntRange(0, 60).Draw(t, "commands") {
			n := node.Draw(t, "node")
			group := rapid.Uint64Range(0, 4).Draw(t, "group")
			var op Op
			switch rapid.IntRange(0, 11).Draw(t, "op") {
			case 0, 1, 2:
				op = &Join{Cluster: testCluster, Node: describe(n)}
			case 3:
				op = &MarkDown{nodeID(n), describe(n).Boot}
			case 4:
				op = &MarkUp{nodeID(n), describe(n).Boot}
			case 5:
				op = &Drain{nodeID(n)}
			case 6:
				op = &Undrain{nodeID(n)}
			case 7:
				op = &Remove{nodeID(n), rapid.Bool().Draw(t, "force")}
			case 8:
				op = &Forget{nodeID(n)}
			case 9, 10:
				if pl := m.Group(group); pl != nil {
					op = m.target(group, rapid.SliceOfN(replica, 1, 3).Draw(t, "replicas")...)
				} else {
					op = &Pause{}
				}
			case 11:
				op = &Report{[]GroupReport{{group, rapid.Uint64Range(0, 50).Draw(t, "index"), rapid.SliceOfN(replica, 1, 3).Draw(t, "replicas")}}}
			}
			placement := m.Group(group)
			var nextID uint64
			if placement != nil {
				nextID = placement.NextID
			}
			m.do(t, op)
			if placement != nil && placement.NextID < nextID {
				t.Fatalf("%s: NextID decreased from %d to %d", OpName(op), nextID, placement.NextID)
			}
			for _, id := range m.Tombstones {
				removed[id.String()] = true
			}
			for id := range removed {
				for i := range m.Members {
					if got := &m.Members[i]; got.ID.String() == id && got.State != Removed {
						t.Fatalf("%s: the removed node %s is a member again", OpName(op), id)
					}
				}
			}
		}
		if restored, err := Decode(m.Encode()); err != nil || !bytes.Equal(restored.Encode(), m.Encode()) {
			t.Fatalf("the state does not survive an Encode/Decode round trip: %v", err)
		}
	})
}
