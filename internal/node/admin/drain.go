package admin

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// drain starts moving a node's replicas away. Unless force is set, they must all fit on other nodes.
func (a *Executor) drain(ctx context.Context, node ring.NodeID, force bool) ([]byte, error) {
	message := "its replicas and leaderships will move to other nodes"
	if shortage := a.shortageWithout(ctx, node); shortage != "" {
		if !force {
			return nil, wire.Errorf(wire.InvalidArgument, "the drain could not finish, because %s. %s "+
				"To move what fits now and the rest once there is room, use --force", shortage, makeRoomAdvice)
		}
		message = "it will keep some replicas for now, because " + shortage
	}
	return a.commit(ctx, &meta.Drain{Node: node}, message)
}

// remove is like drain, but then removes the node. With force, it removes a lost node immediately.
func (a *Executor) remove(ctx context.Context, node ring.NodeID, force bool) ([]byte, error) {
	message := "it will leave the cluster once its replicas have moved to other nodes"
	switch shortage := a.shortageWithout(ctx, node); {
	case force && shortage != "":
		message = "some of its replicas cannot be rebuilt yet, because " + shortage
	case force:
		message = "its replicas will be rebuilt on other nodes"
	case shortage != "":
		return nil, wire.Errorf(wire.InvalidArgument, "the removal could not finish, because %s. %s "+
			"To start it anyway, first drain the node with --force", shortage, makeRoomAdvice)
	}
	return a.commit(ctx, &meta.Remove{Node: node, Force: force}, message)
}

const makeRoomAdvice = "Add a node, raise memory-limit, free disk space, or delete keys."

// shortageWithout describes the room that the other nodes lack for a node's replicas, or returns "".
func (a *Executor) shortageWithout(ctx context.Context, node ring.NodeID) string {
	shortage := a.DrainShortage(ctx, node)
	if shortage == nil {
		return ""
	}
	return status.DescribeShortage(shortage, a.nameOf)
}

// nameOf returns the name of the member with the given ID.
func (a *Executor) nameOf(id string) string {
	parsed, _ := ring.ParseNodeID(id) // cannot fail for the ID of a member
	return a.Meta.NameOf(parsed)
}
