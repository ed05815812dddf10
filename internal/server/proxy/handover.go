package proxy

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// awaitHandover blocks until the clients that were woken by pushes to keys have fetched their
// elements, or until request.MaxHandover has passed. It sends each leader a marked read, which is
// retried for as long as it is rejected. Errors are ignored, and the write proceeds
// regardless.
func (c *ConnBackend) awaitHandover(keys [][]byte) {
	if len(keys) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, request.MaxHandover)
	defer cancel()
	slots := c.Slots()
	byPartition := make([][][]byte, slots.Len())
	for _, key := range keys {
		partition := slots.Of(key)
		byPartition[partition] = append(byPartition[partition], key)
	}
	for partition, keys := range byPartition {
		if len(keys) == 0 {
			continue
		}
		req := newCommandRequest(wire.CommandReads, append(resp.Args("exists"), keys...))
		req.Flags = wire.FlagHandover | wire.FlagConsistency
		req.Consistency = wire.Linearizable // routes the read to the leader
		_ = c.cluster.forward(ctx, partition, &req, new(wire.Response))
	}
}
