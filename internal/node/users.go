package node

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// UserStore keeps the users of the cluster in the meta group. It implements auth.Store, which describes
// the methods. For this package, the users are a text with a revision.
type UserStore struct {
	cluster *cluster
	files   *snapshots.Store
}

// UserStore returns the store of a node with Options.Cluster.
func (n *Node) UserStore() UserStore { return UserStore{n.cluster, n.files} }

var errUsersUnconfirmed = wire.NewError(wire.Unavailable,
	"no majority of the nodes confirms the present users; nothing was changed")

// SyncUsers is a linearizable read of the meta group.
func (s UserStore) SyncUsers(ctx context.Context) error {
	if !s.cluster.meta.Sync(ctx, peers.CallTimeout) {
		return errUsersUnconfirmed
	}
	s.cluster.publishUsers()
	return nil
}

// SwapUsers also waits until the other reachable nodes use the new users.
func (s UserStore) SwapUsers(ctx context.Context, seen uint64, document string) (swapped bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
	defer cancel()
	result, err := s.cluster.meta.Propose(ctx, &meta.SetUsers{Document: document, Seen: seen})
	if err != nil {
		return false, wire.NewError(wire.UnknownOutcome, "the users may still change: "+err.Error())
	}
	s.cluster.publishUsers()
	switch result.Code {
	case meta.OK:
		s.cluster.network.AwaitPeers(ctx)
		return true, nil
	case meta.Stale:
		return false, nil
	}
	return false, errors.New(result.Text)
}

// LoadUsersRecord reads the file USERS.
func (s UserStore) LoadUsersRecord() (string, error) { return s.cluster.dir.UsersRecord() }

// SaveUsersRecord first writes a snapshot of the meta group, because the record must not be ahead of the
// users on the disk. And so no old password returns if the end of the log is lost: by a power cut under
// fsync never, or by a repair.
func (s UserStore) SaveUsersRecord(ctx context.Context, lines string) error {
	if view := s.cluster.meta.View(); view != nil && view.UsersRevision > 1 { // the first snapshot has 1
		if err := s.files.WriteMeta(ctx); err != nil {
			return err
		}
	}
	return s.cluster.dir.SetUsersRecord(lines)
}

// NewOperatorPassword writes the file OPERATOR.
func (s UserStore) NewOperatorPassword() (string, error) {
	return s.cluster.dir.NewOperatorPassword(s.cluster.rand)
}

// publishUsers passes this node's replica of the users to the server.
func (c *cluster) publishUsers() {
	if view := c.meta.View(); view != nil && c.o.UsersChanged != nil {
		c.o.UsersChanged(view.UsersDoc, view.UsersRevision)
	}
}

// isolatedAfterMs is the time in which a node that has loaded its data would hear from a leader.
const isolatedAfterMs = 1000

// Isolated reports whether the node has loaded its data, and has not found a leader of any partition since.
// Its replicas then have only writes from before its start.
func (n *Node) Isolated() bool {
	c := n.cluster
	return c != nil && n.Ready() && !c.gossip.KnewLeader() && c.peers.NowMs()-c.loadedMs > isolatedAfterMs
}
