package remote

import (
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// idleLeader leads every partition.
type idleLeader struct {
	dataset.Node
	dataset.Leadership
}

func (idleLeader) Now() int64 { return 0 }

func (idleLeader) BeginRead(*partition.Partition, wire.Consistency, uint64, partition.ReadWaiter) (partition.ReadGrant, error) {
	return partition.ReadGrant{}, nil
}

// The partition was split just before the script reserved it. So its index has not changed since then, but a
// coordinator that still knows one partition has listed only half of the keys.
func TestConfirm_RefusesAListingFromBeforeASplit(t *testing.T) {
	var slots atomic.Pointer[ring.Table]
	slots.Store(ring.Even(2))
	p := new(partition.Partition)
	p.SetGroup(statemachine.NewGroup(nil, 1, statemachine.State{Index: 7}))
	set := &partition.Set{Reader: new(partition.Reader)}
	leader := NewService(&dataset.Dataset{Node: idleLeader{}, Leadership: idleLeader{}, Set: set, Slots: &slots}, nil, nil)
	for partitions, wantRefused := range map[int]bool{1: true, 2: false} {
		_, last := ring.Even(partitions).Range(0)
		request := confirmHead{unchanged: true, index: 7, lastSlot: int(last)}.encode()
		var out exchange.Writer
		if err := leader.confirm(t.Context(), p, exchange.NewReader(request), &out); err != nil {
			t.Fatal(err)
		}
		answer := exchange.NewReader(out)
		answer.Number() // the index
		if refused := answer.Bool(); refused != wantRefused {
			t.Errorf("a coordinator that knows %d partitions: refused is %v", partitions, refused)
		}
	}
}
