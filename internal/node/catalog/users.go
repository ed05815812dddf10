package catalog

import (
	"context"
	"errors"
	"io"
	"time"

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
	// Copy gets each revision of the users, perhaps more than once. If it is nil, only Publish may be called.
	Copy peers.Users
}

var errUsersUnconfirmed = wire.NewError(wire.Unavailable,
	"no majority of the nodes confirms the current users; nothing was changed")

// SyncUsers is a linearizable read of the meta group.
//
// A cluster can lose committed revisions, for example if most of its disks are set back. A node that still knows
// one would ignore new users with the same number. So SyncUsers stores the log's users again until their revision
// is the highest.
func (u *Users) SyncUsers(ctx context.Context) error {
	known := u.Copy.Newest()
	if !u.Meta.Sync(ctx, peers.CallTimeout) {
		return errUsersUnconfirmed
	}
	for view := u.Meta.View(); lacks(view, known); view = u.Meta.View() {
		again := &meta.SetUsers{Document: view.UsersDoc, Seen: view.UsersRevision}
		if _, err := u.Meta.TryPropose(ctx, again); err != nil {
			return errUsersUnconfirmed
		}
	}
	u.Publish()
	return nil
}

// lacks reports whether a state has neither these users nor later ones.
func lacks(view *meta.State, users wire.UsersUpdate) bool {
	if view.UsersRevision == users.Revision {
		return view.UsersDoc != users.Document
	}
	return view.UsersRevision < users.Revision
}

// Run calls SyncUsers while the node has users that its log lacks. It returns when ctx ends.
func (u *Users) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-u.Clock.Next(time.Second):
		}
		if lacks(u.Meta.View(), u.Copy.Newest()) {
			_ = u.SyncUsers(ctx) // usually the log only lags
		}
	}
}

// SwapUsers also waits until the other reachable nodes have the new users in their logs.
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

// Publish passes this node's replica of the users to Copy. Call it after each change of the meta state.
func (u *Users) Publish() {
	if view := u.Meta.View(); view != nil && u.Copy != nil {
		u.Copy.Changed(view.UsersDoc, view.UsersRevision)
	}
}
