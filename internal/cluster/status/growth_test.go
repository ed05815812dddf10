package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestJudge_WarnsWhenLosingAZoneWouldLoseAMajority(t *testing.T) {
	for _, tc := range []struct {
		// zones holds the zone of each node. The first three nodes hold the partition's replicas,
		// and the last three vote in the meta group.
		zones []string
		want  []string
	}{
		// A cluster with a single zone is never warned about losing it.
		{[]string{"", "", ""}, nil},
		{[]string{"a", "b", "c"}, nil},
		// Zone a holds two of the partition's voters (a, a, b), but only one of the meta group's
		// (a, b, c). The final 0 in the warning is the partition's number.
		{[]string{"a", "a", "b", "c"}, []string{"the loss of zone a would leave 1 partition without a majority: 0"}},
		{[]string{"a", "b", "c", "c"}, []string{"the loss of zone c would leave the meta group without a majority"}},
		// Nodes without a zone are treated as one zone.
		{[]string{"", "", "b", "c"},
			[]string{"the loss of the nodes without a zone would leave 1 partition without a majority: 0"}},
	} {
		st := &wire.ClusterStatus{Replicas: 3, Partitions: make([]wire.PartitionStatus, 1)}
		for i, zone := range tc.zones {
			id := fmt.Sprint(i)
			st.Nodes = append(st.Nodes, wire.NodeStatus{ID: id, Zone: zone, State: wire.NodeActive})
			if p := &st.Partitions[0]; i < 3 {
				p.Replicas = append(p.Replicas, wire.ReplicaStatus{Node: id, Role: wire.ReplicaVoter})
			}
			if i >= len(tc.zones)-3 {
				st.Meta.Voters = append(st.Meta.Voters, id)
			}
		}
		got := slices.DeleteFunc(Evaluate(st).Notes, func(note string) bool {
			return !strings.HasPrefix(note, "the loss")
		})
		if !slices.Equal(got, tc.want) {
			t.Errorf("zones %q: warnings = %q, want %q", tc.zones, got, tc.want)
		}
	}
}
