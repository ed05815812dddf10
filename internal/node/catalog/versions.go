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

// errVersionOffset rejects an offset above wire.MaxVersionOffset. Versions must stay below 2^53 so
// that a float64 can represent them exactly. The error is shared between callers and must not be
// modified.
var errVersionOffset = wire.NewError(wire.InvalidArgument, "the version offset would bring key versions "+
	"too close to 2^53")

// Versions tracks the version offset. Every key has a version, which clients use for conditional
// writes. It is the index of the log entry that wrote the key plus this cluster-wide offset.
//
// A restore raises the offset, so that no key is given a version that it had before. For example, a
// client may hold version 500 of a key when the data is restored into a new cluster, whose log
// indexes start over. Without an offset, entry 500 could give that version to a different value,
// and the client's stale conditional write would succeed.
//
// The offset is stored in the meta group. Versions is safe for concurrent use.
type Versions struct {
	Meta *metagroup.Replica
	// Network is nil if the node has no meta group. The offset is then stored only in memory.
	Network *peers.Network

	offset atomic.Uint64
}

// VersionOffset returns the current offset, which never decreases.
func (v *Versions) VersionOffset() wire.VersionOffset { return wire.VersionOffset(v.offset.Load()) }

// Observe adopts an offset from the meta state, unless this node's offset is already higher.
func (v *Versions) Observe(offset uint64) {
	for current := v.offset.Load(); current < offset && !v.offset.CompareAndSwap(current, offset); {
		current = v.offset.Load()
	}
}

// Raise raises the cluster's offset to at least the given value. It returns once the change is
// durable and all reachable nodes have applied it.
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

// entriesDuringRaise allows for the entries that a partition appends while the offset is being
// raised. It is small, because it can put the versions ahead of the clock (see wire.VersionMark).
const entriesDuringRaise = 100_000

// Restore executes a wire.AdminRestore request, which raises the offset for a restore. The caller
// has already written the audit log entry. highestIndex returns the highest log index of any
// partition, or an estimate that is not lower.
func (v *Versions) Restore(
	ctx context.Context, r *wire.AdminRequest, highestIndex func(context.Context) uint64,
) ([]byte, error) {
	if current := v.offset.Load(); r.VersionOffset > current {
		// The new offset must also exceed the versions that this cluster has issued. A watch (a
		// client's subscription to key changes) resumes from a version, which is converted to a log
		// index by subtracting the offset. After a smaller step, that version would refer to an
		// earlier entry, and the watch would deliver changes twice.
		issued := current + highestIndex(ctx) + entriesDuringRaise
		if err := v.Raise(ctx, max(r.VersionOffset, issued)); err != nil {
			return nil, err
		}
	}
	return json.Marshal(wire.AdminRestoreReply{VersionOffset: v.offset.Load()})
}
