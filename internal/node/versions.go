package node

import (
	"context"
	"encoding/json"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// errVersionOffset is shared, so never change it.
var errVersionOffset = wire.NewError(wire.InvalidArgument, "the versions of keys would be too close to 2^53")

// VersionOffset returns what this node adds to a log index for its clients. It never falls.
func (n *Node) VersionOffset() wire.VersionOffset {
	return wire.VersionOffset(n.versionOffset.Load())
}

// seeVersionOffset takes an offset, unless this node has a higher one.
func (n *Node) seeVersionOffset(offset uint64) {
	for was := n.versionOffset.Load(); was < offset && !n.versionOffset.CompareAndSwap(was, offset); {
		was = n.versionOffset.Load()
	}
}

// raiseVersionOffset makes the offset of the cluster at least this high. It returns when that is durable, and all
// reachable nodes have it.
func (n *Node) raiseVersionOffset(ctx context.Context, offset uint64) error {
	if offset > wire.MaxVersionOffset {
		return errVersionOffset
	}
	if n.cluster != nil {
		ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
		defer cancel()
		if _, err := n.meta.Commit(ctx, &meta.RaiseVersionOffset{Offset: offset}); err != nil {
			return err
		}
		n.cluster.network.AwaitPeers(ctx)
	}
	n.seeVersionOffset(offset)
	return nil
}

// adminRestore executes wire.AdminRestore. The front end has written its line of the audit log.
func (n *Node) adminRestore(ctx context.Context, r *wire.AdminRequest) ([]byte, error) {
	if present := n.versionOffset.Load(); r.VersionOffset > present {
		// After a small step, the place of a running watch would name an earlier entry, and changes would repeat.
		if err := n.raiseVersionOffset(ctx, max(r.VersionOffset, present+wire.VersionMargin)); err != nil {
			return nil, err
		}
	}
	return json.Marshal(wire.AdminRestoreReply{VersionOffset: n.versionOffset.Load()})
}
