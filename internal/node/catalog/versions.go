package catalog

import (
	"context"
	"encoding/json"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// errVersionOffset is shared, so never change it.
var errVersionOffset = wire.NewError(wire.InvalidArgument, "the versions of keys would be too close to 2^53")

// Versions has the offset that this node adds to a log index to make the version that clients see. A restore
// raises it, so that no key gets a version that it had before. It is safe for concurrent use.
type Versions struct {
	Meta    *metagroup.Replica
	Network *peers.Network // nil: the node has no meta group, and the offset is only in its memory

	offset atomic.Uint64
}

// VersionOffset returns the offset. It never falls.
func (v *Versions) VersionOffset() wire.VersionOffset { return wire.VersionOffset(v.offset.Load()) }

// Observe takes an offset of the meta state, unless this node has a higher one.
func (v *Versions) Observe(offset uint64) {
	for was := v.offset.Load(); was < offset && !v.offset.CompareAndSwap(was, offset); {
		was = v.offset.Load()
	}
}

// Raise makes the offset of the cluster at least this high. It returns when that is durable, and all
// reachable nodes have it.
func (v *Versions) Raise(ctx context.Context, offset uint64) error {
	if offset > wire.MaxVersionOffset {
		return errVersionOffset
	}
	if v.Network != nil {
		ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
		defer cancel()
		if _, err := v.Meta.Commit(ctx, &meta.RaiseVersionOffset{Offset: offset}); err != nil {
			return err
		}
		v.Network.AwaitPeers(ctx)
	}
	v.Observe(offset)
	return nil
}

// Restore executes wire.AdminRestore. The front end has written its line of the audit log.
func (v *Versions) Restore(ctx context.Context, r *wire.AdminRequest) ([]byte, error) {
	if present := v.offset.Load(); r.VersionOffset > present {
		// After a small step, the position of a running watch would name an earlier entry, and changes would repeat.
		if err := v.Raise(ctx, max(r.VersionOffset, present+wire.VersionMargin)); err != nil {
			return nil, err
		}
	}
	return json.Marshal(wire.AdminRestoreReply{VersionOffset: v.offset.Load()})
}
