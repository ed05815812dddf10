package router

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// splitCluster has split its only partition, and tells it late.
type splitCluster struct {
	*fakeCluster
	told atomic.Pointer[ring.Table]
}

func (c *splitCluster) View(ctx context.Context) (*proxy.View, error) {
	v, err := c.fakeCluster.View(ctx)
	v.Slots = c.told.Load()
	return v, err
}

func TestSplit_CommandsAreDividedAgainAfterASplit(t *testing.T) {
	c := &splitCluster{fakeCluster: newFakeCluster(t)}
	c.slots = ring.Even(2)
	c.told.Store(ring.Even(1))
	refused := atomic.Int64{}
	c.before = func(_ context.Context, _ int, req *wire.Request, reply *wire.Response) (bool, error) {
		if c.told.Load().Len() == 2 {
			return false, nil
		}
		refused.Add(1)
		c.told.Store(c.slots)
		reply.Status = wire.InvalidArgument
		reply.Body = []byte("the keys are in several partitions of the cluster: use a common {tag}, or send a command for each key")
		return true, nil
	}
	client := startRouter(t, c).dial()
	client.ask("MSET a 1 b 2 foo 3", "OK") // a and foo are in the upper half
	client.ask("MGET a b foo", "[1 2 3]")
	if refused.Load() != 1 {
		t.Errorf("%d refusals", refused.Load())
	}
}
