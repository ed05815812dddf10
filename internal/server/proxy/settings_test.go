package proxy

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// onePaused is a cluster of three nodes. The one that is asked for the View does not answer.
type onePaused struct{ Client }

func (onePaused) View(ctx context.Context) (*View, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (onePaused) ForwardToAll(context.Context, *wire.Request) ([][]byte, error) {
	return make([][]byte, 2), nil
}

func TestForwardToEach_ReachesTheOthersWhileANodeIsPaused(t *testing.T) {
	c := New(Options{
		Open: func(ctx context.Context) (Client, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
		RequestTimeout: 5 * time.Millisecond,
	})
	c.client.Store(new(Client(onePaused{})))
	c.view.Store(&View{Nodes: 3})
	defer func() {
		c.client.Store(nil)
		c.Close()
	}()
	replies, nodes, err := c.ForwardToEach(t.Context(), new(wire.Request))
	if len(replies) != 2 || nodes != 3 || err != nil {
		t.Errorf("%d replies of %d nodes, error %v", len(replies), nodes, err)
	}
}
