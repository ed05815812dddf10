package node

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Between the grant and the look a reader may stand still for as long as it takes others to elect a leader, and to
// begin to replace what is here.
func TestLease_IsCheckedAfterTheValueIsRead(t *testing.T) {
	conf := raftgroup.Alone(ring.NodeID{1})
	for _, c := range []struct {
		meanwhile string
		happens   func(p *Partition)
		holds     bool
	}{
		{"nothing happens", func(*Partition) {}, true},
		{"the lease ends", func(p *Partition) { p.reading.SetLease(0) }, false},
		{"leadership is lost and won again", func(p *Partition) { p.reading.SetStatus(&raftgroup.Status{Term: 4, Leads: true, Conf: conf}) }, false},
	} {
		n, p := &Node{clusterParts: clusterParts{loop: raftgroup.NewLoop(raftgroup.Options{Clock: func() time.Duration { return 0 }}), requests: &raftRequests{cluster: new(cluster)}}}, new(Partition)
		p.mode.Store(modeRaft)
		p.reading.Init(n.loop.NowMs, func() bool { return true })
		p.reading.SetStatus(&raftgroup.Status{Term: 3, Leads: true, Conf: conf})
		p.reading.SetLease(time.Hour.Milliseconds())
		grant, err := n.BeginRead(p, wire.Lease, 0, nil)
		if err != nil || grant.Wait || grant.Level != wire.Lease {
			t.Fatalf("%+v, %v", grant, err)
		}
		c.happens(p)
		if err := n.EndRead(p, grant); err == nil != c.holds {
			t.Errorf("%s: %v", c.meanwhile, err)
		}
	}
}
