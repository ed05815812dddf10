package catalog

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Catalog bundles a node's access to the cluster-wide state. Users is nil if the node has no meta
// group.
type Catalog struct {
	Databases *Databases
	Libraries *Libraries
	Scripts   *Scripts
	Users     *Users
	Versions  *Versions
}

// Users stores the cluster's users in the meta group. It implements auth.Store; see that interface
// for the contract of each method. This package treats the users as an opaque text document with a
// revision number.
type Users struct {
	peers.Local
	Rand io.Reader
	// WriteSnapshot writes a snapshot of the meta group.
	WriteSnapshot func(context.Context) error
	// Copy is the node's working copy of the users. It is notified of each revision, possibly more
	// than once. If Copy is nil, only Publish may be called.
	Copy peers.Users
}

var errUsersUnconfirmed = wire.NewError(wire.Unavailable,
	"cannot confirm the current users with a majority of the nodes; nothing was changed")

// SyncUsers brings this node's users up to date with a linearizable read of the meta group.
//
// A cluster can lose committed revisions, for example if most of its disks are rolled back to older
// copies. A node that still holds a lost revision would ignore new users that are given the same
// revision number. To prevent that, SyncUsers commits the meta group's current users repeatedly,
// until their revision is higher than the one that this node holds.
func (u *Users) SyncUsers(ctx context.Context) error {
	// Read the node's revision before syncing. If the replica is still behind it after the sync,
	// the revision was lost rather than merely not applied yet.
	known := u.Copy.Newest()
	if !u.Meta.Sync(ctx, peers.CallTimeout) {
		return errUsersUnconfirmed
	}
	for view := u.Meta.View(); isBehind(view, known); view = u.Meta.View() {
		recommit := &meta.SetUsers{Document: view.UsersDoc, Seen: view.UsersRevision}
		if _, err := u.Meta.TryPropose(ctx, recommit); err != nil {
			return errUsersUnconfirmed
		}
	}
	u.Publish()
	return nil
}

// isBehind reports whether view contains neither the given users nor a later revision.
func isBehind(view *meta.State, users wire.UsersUpdate) bool {
	if view.UsersRevision == users.Revision {
		return view.UsersDoc != users.Document
	}
	return view.UsersRevision < users.Revision
}

// Run checks every second whether this node's copy of the users is ahead of its meta group replica,
// and calls SyncUsers if so. It returns when ctx is canceled.
func (u *Users) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-u.Schedule.Next(time.Second):
		}
		if isBehind(u.Meta.View(), u.Copy.Newest()) {
			// Usually the replica is merely lagging. After an error, the next iteration tries
			// again.
			_ = u.SyncUsers(ctx)
		}
	}
}

// SwapUsers replaces the users with document, provided that their current revision equals seen.
// Otherwise it returns false and no error. On success, it waits until the other reachable nodes
// have the new users in their logs.
func (u *Users) SwapUsers(ctx context.Context, seen uint64, document string) (swapped bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*peers.CallTimeout)
	defer cancel()
	result, err := u.Meta.Propose(ctx, u.swapOp(seen, document))
	if err != nil {
		return false, wire.NewError(wire.UnknownOutcome, "the change to the users may "+
			"still take effect: "+err.Error())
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

// swapOp returns the op that replaces revision seen with document. If possible, the op contains only
// the lines that differ.
func (u *Users) swapOp(seen uint64, document string) meta.Op {
	view := u.Meta.View()
	if view.UsersRevision != seen {
		return &meta.SetUsers{Document: document, Seen: seen}
	}
	head, tail := textfile.CommonLines(view.UsersDoc, document)
	middle := meta.SetUsers{Document: document[head : len(document)-tail], Seen: seen}
	return &meta.EditUsers{SetUsers: middle, Head: head, Tail: tail}
}

// LoadUsersRecord reads the USERS file in the data directory.
func (u *Users) LoadUsersRecord() (string, error) { return u.Dir.UsersRecord() }

// SaveUsersRecord writes the USERS file. It first writes a snapshot of the meta group, because the
// file must not be ahead of the users that are durable on disk. The snapshot also keeps an old
// password from becoming valid again if the tail of the log is lost, either in a power failure with
// the fsync policy "never" or in a repair.
func (u *Users) SaveUsersRecord(ctx context.Context, lines string) error {
	// Revision 1 is already in the first snapshot.
	if view := u.Meta.View(); view != nil && view.UsersRevision > 1 {
		if err := u.WriteSnapshot(ctx); err != nil {
			return err
		}
	}
	return u.Dir.SetUsersRecord(lines)
}

// NewOperatorPassword generates an operator password and writes it to the OPERATOR file.
func (u *Users) NewOperatorPassword() (string, error) {
	return u.Dir.NewOperatorPassword(u.Rand)
}

// Publish passes the users in this node's replica to Copy. Call it after every change of the meta
// state.
func (u *Users) Publish() {
	if view := u.Meta.View(); view != nil && u.Copy != nil {
		u.Copy.Changed(view.UsersDoc, view.UsersRevision)
	}
}
