package partition

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Between the grant and the read, a reader may be paused long enough for the other nodes to elect a leader and start
// to replace this replica's data.
func TestLease_IsCheckedAfterTheValueIsRead(t *testing.T) {
	conf := raftgroup.Alone(ring.NodeID{1})
	for _, c := range []struct {
		meanwhile string
		happens   func(p *Partition)
		holds     bool
	}{
		{"nothing happens", func(*Partition) {}, true},
		{"the lease ends", func(p *Partition) { p.raft.SetLease(0) }, false},
		{"leadership is lost and won again", func(p *Partition) { p.raft.SetStatus(&raftgroup.Status{Term: 4, Leads: true, Conf: conf}) }, false},
	} {
		s := newSet(t)
		r := s.Reader
		p := s.all[0]
		p.SetMode(ModeRaft)
		p.raft.SetStatus(&raftgroup.Status{Term: 3, Leads: true, Conf: conf})
		p.raft.SetLease(time.Hour.Milliseconds())
		grant, err := r.BeginRead(p, wire.Lease, 0, nil)
		if err != nil || grant.Wait || grant.Level != wire.Lease {
			t.Fatalf("BeginRead = %+v, %v; want a lease read without a wait", grant, err)
		}
		c.happens(p)
		if err := r.EndRead(p, grant); err == nil != c.holds {
			t.Errorf("%s: EndRead error = %v, want success: %v", c.meanwhile, err, c.holds)
		}
	}
}
