package reporting

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// describeMember must derive a node's displayed state, and the time at which that state began, from
// the node's membership record and from whether it responded to the status request. A leaving node
// is displayed as draining. A node that was marked as down has been down since it fell silent,
// peers.SilentMs earlier. All times are in Unix milliseconds.
func TestMemberState_IsReportedWithItsStartTime(t *testing.T) {
	o := observer{leaders: peers.NewLeaders(ring.NodeID{9}, 1), peers: peers.NewStates()}
	const joined, since, down = 1_000, 50_000, 90_000
	for _, c := range []struct {
		name      string
		member    meta.Member
		responded bool
		want      wire.NodeStatus
	}{
		// The columns are the name, the membership record, whether the node responded, and the
		// expected status.
		{"active", meta.Member{}, true, wire.NodeStatus{State: wire.NodeActive, Since: joined}},
		{"draining", meta.Member{State: meta.Draining, StateMs: since}, true, wire.NodeStatus{State: wire.NodeDraining, Since: since, Draining: true}},
		{"leaving", meta.Member{State: meta.Leaving, StateMs: since}, true, wire.NodeStatus{State: wire.NodeDraining, Since: since, Draining: true, Leaving: true}},
		{"marked as down after a silence",
			meta.Member{State: meta.Draining, StateMs: since, DownSinceMs: down}, false,
			wire.NodeStatus{State: wire.NodeDown, Since: down - peers.SilentMs, Draining: true}},
		// Since is the time of the last contact, which is 0 because there has been none.
		{"not yet marked as down", meta.Member{}, false, wire.NodeStatus{State: wire.NodeDown}},
		{"marked as down in the future", meta.Member{DownSinceMs: 1 << 60}, false, wire.NodeStatus{State: wire.NodeDown}},
	} {
		c.member.ID = ring.NodeID{1}
		c.member.JoinedMs = joined
		// Without a replica, an active node would be displayed as joining.
		got := wire.NodeStatus{Replicas: 1}
		o.describeMember(&got, &c.member, c.responded)
		if got.State != c.want.State || got.Since != c.want.Since || got.Draining != c.want.Draining || got.Leaving != c.want.Leaving {
			t.Errorf("%s: describeMember = %+v, want %+v", c.name, got, c.want)
		}
	}
}
