package catalog

import (
	"context"
	"errors"
	"io"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Catalog has the shared values of a node. Users is nil if the node has no meta group.
type Catalog struct {
	Libraries *Libraries
	Scripts   *Scripts
	Users     *Users
	Versions  *Versions
}

// Users keeps the users of the cluster in the meta group. It implements auth.Store, which describes the methods.
// For this package, the users are a text with a revision.
type Users struct {
	peers.Local
	Rand io.Reader
	// WriteSnapshot writes a snapshot of the meta group.
	WriteSnapshot func(context.Context) error
	// Changed gets each revision of the users, perhaps more than once. It must not block, and may be nil.
	Changed func(document string, revision uint64)
}

var errUsersUnconfirmed = wire.NewError(wire.Unavailable,
	"no majority of the nodes confirms the current users; nothing was changed")

// SyncUsers is a linearizable read of the meta group.
func (u *Users) SyncUsers(ctx context.Context) error {
	if !u.Meta.Sync(ctx, peers.CallTimeout) {
		return errUsersUnconfirmed
	}
	u.Publish()
	return nil
}

// SwapUsers also waits until the other reachable nodes use the new users.
func (u *Users) SwapUsers(ctx context.Context, seen uint64, document string) (swapped bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
	defer cancel()
	result, err := u.Meta.Propose(ctx, &meta.SetUsers{Document: document, Seen: seen})
	if err != nil {
		return false, wire.NewError(wire.UnknownOutcome, "the users may still change: "+err.Error())
	}
	u.Publish()
	switch result.Code {
	case meta.OK:
		u.Network.AwaitPeers(ctx)
		return true, nil
	case meta.Stale:
		return false, nil
	}
	return false, errors.New(result.Text)
}

// LoadUsersRecord reads the file USERS.
func (u *Users) LoadUsersRecord() (string, error) { return u.Dir.UsersRecord() }

// SaveUsersRecord first writes a snapshot of the meta group, because the record must not be ahead of the
// users on the disk. And so no old password returns if the end of the log is lost: by a power cut under
// fsync never, or by a repair.
func (u *Users) SaveUsersRecord(ctx context.Context, lines string) error {
	if view := u.Meta.View(); view != nil && view.UsersRevision > 1 { // the first snapshot has 1
		if err := u.WriteSnapshot(ctx); err != nil {
			return err
		}
	}
	return u.Dir.SetUsersRecord(lines)
}

// NewOperatorPassword writes the file OPERATOR.
func (u *Users) NewOperatorPassword() (string, error) {
	return u.Dir.NewOperatorPassword(u.Rand)
}

// Publish passes this node's replica of the users to Changed. Call it after each change of the meta state.
func (u *Users) Publish() {
	if view := u.Meta.View(); view != nil && u.Changed != nil {
		u.Changed(view.UsersDoc, view.UsersRevision)
	}
}
