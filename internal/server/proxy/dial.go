package proxy

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/rawclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// goClient implements Client on top of the Go client.
type goClient struct {
	*client.Client
	rawclient.API
}

// Dial connects to the cluster through the first address that responds.
func Dial(ctx context.Context, o client.Options) (Client, error) {
	c, err := client.Open(ctx, o)
	if err != nil {
		return nil, err // avoid wrapping a nil *client.Client in the interface
	}
	return goClient{c, rawclient.Of(c)}, nil
}

// Send implements Client. It ignores the context, so an attempt is limited only by the Go client's
// timeout.
func (d goClient) Send(
	_ context.Context, partition int, lane uint32, req *wire.Request, reply *wire.Response, to Receiver,
) {
	d.API.Send(partition, lane, req, reply, to)
}

// Count implements Client.
func (d goClient) Count(ctx context.Context, db int, level wire.Consistency) (int64, error) {
	return d.Client.Count(ctx, append(databaseOptions(db), client.WithConsistency(client.Consistency(level)))...)
}

// CountByDatabase implements Client.
func (d goClient) CountByDatabase(ctx context.Context, level wire.Consistency) ([]wire.DatabaseCount, error) {
	return d.Client.CountByDatabase(ctx, client.WithConsistency(client.Consistency(level)))
}

// Flush implements Client.
func (d goClient) Flush(ctx context.Context, db int) error {
	return d.Client.Flush(ctx, databaseOptions(db)...)
}

// databaseOptions returns the options that restrict a call to database db, or no options for
// database.All.
func databaseOptions(db int) []client.Option {
	if db == database.All {
		return nil
	}
	return []client.Option{client.WithDatabase(db)}
}

// View implements Client. It combines the Go client's current topology with the limits reported by
// a connected node.
func (d goClient) View(ctx context.Context) (*View, error) {
	if err := d.Ping(ctx); err != nil {
		return nil, err
	}
	t, err := d.Topology(ctx)
	if err != nil {
		return nil, err
	}
	if len(t.Partitions) == 0 {
		return nil, errors.New("the cluster has no partitions yet")
	}
	offer, ok := d.Offer()
	if !ok {
		return nil, errors.New("no connection to any node")
	}
	// Rebuild the slot table from each partition's first slot. An inverted range means that the
	// partition has no slots.
	firstSlots := make([]uint16, len(t.Partitions))
	for p, part := range t.Partitions {
		firstSlots[p] = uint16(part.FirstSlot)
		if part.FirstSlot > part.LastSlot {
			firstSlots[p] = ring.NoSlots
		}
	}
	slots, err := ring.FromFirsts(len(firstSlots), firstSlots)
	if err != nil {
		return nil, err
	}
	v := &View{ClusterID: t.ClusterID, Slots: slots, Epoch: t.Epoch, Nodes: len(t.Nodes),
		Limits: wire.Limits(offer.Limits)}
	v.Standby = t.Standby
	// The offer lists what the node announced in its handshake. Sessions means that it deduplicates
	// retried writes.
	if offer.Sessions {
		v.Features = wire.FeatureSessions
	}
	if offer.ClockMs != 0 {
		v.ClockAheadMs = int64(offer.ClockMs) - time.Now().UnixMilli()
	}
	for _, n := range t.Nodes {
		if n.State == wire.NodeDown {
			v.NodesDown++
		}
	}
	for _, p := range t.Partitions {
		if p.Leader < 0 {
			v.Leaderless++
		}
	}
	return v, nil
}
