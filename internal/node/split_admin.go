package node

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// errOnlyPartition protects applications that were given one partition for their speed.
var errOnlyPartition = wire.NewError(wire.InvalidArgument,
	"the cluster has one partition. After a split, transactions and scripts on keys without a common "+
		"{tag} are slower, for ever. To split it all the same, use --force")

// split proposes to split a partition in the middle of its slots.
func (a *admin) split(ctx context.Context, partition int, force bool) ([]byte, error) {
	view := a.meta.View()
	slots := view.Slots()
	if partition >= slots.Len() {
		return nil, wire.Errorf(wire.InvalidArgument, "there are partitions 0 to %d", slots.Len()-1)
	}
	if slots.Len() == 1 && !force {
		return nil, errOnlyPartition
	}
	return a.change(ctx, &meta.Split{Partition: partition, At: slots.Middle(partition)}, "")
}
