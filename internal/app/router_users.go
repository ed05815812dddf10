package app

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file keeps a router's copy of the cluster's users (its ACL) up to date. A router is a proxy
// in front of the cluster. It authenticates clients and checks their permissions itself, so it
// needs the same users as the nodes.
//
// The users are distributed as a text document with a revision number, which the router passes to
// its auth.Users. Learn records a document only if its revision is newer. Follow puts the newest
// recorded document, and every later one, into effect. Install puts a document into effect whatever
// its revision, and Clear removes all users until the next Follow or Install.

// errOldCluster rejects a server whose cluster has not reached clusterversion.Oldest.
var errOldCluster = errors.New("this router requires that all VegaDB nodes run release " +
	clusterversion.OldestRelease + " or later; " + clusterversion.SkipAdvice)

// introduce runs on every new connection to a node, before any client request is sent on it. It
// sends the router's ID and its current revision of the users, and records the node's latest users
// and disabled commands from the reply. It is the Handshake of nodeclient.Options; see
// session.Access.IntroduceRouter for the node's side.
func (r *Router) introduce(send func(*wire.Request) ([]byte, error)) error {
	poll := wire.RouterPoll{RouterID: r.id, UsersRevision: r.users.Newest().Revision, Version: clusterversion.Newest}
	body, _ := json.Marshal(poll) // cannot fail for this type
	reply, err := send(&wire.Request{Op: wire.OpRouter, ID: 1, Body: body})
	switch status := wire.StatusOf(err); {
	case status == wire.PermissionDenied:
		return fmt.Errorf("cluster-user must be an administrator: %w", err)
	// A current node replies with a JSON object. An older server rejects the operation or replies
	// with something else.
	case status == wire.Unsupported, err == nil && !bytes.HasPrefix(reply, []byte("{")):
		return errOldCluster
	case err != nil:
		return err
	}
	var call wire.RouterCall
	if err := json.Unmarshal(reply, &call); err != nil {
		return err
	}
	if call.Version < clusterversion.Oldest {
		return errOldCluster
	}
	r.users.Disable(call.Disabled)
	return r.users.Learn(call.Users)
}

// usersFollower periodically fetches the users that a majority of the cluster has confirmed. The
// router depends on it at startup and whenever revision numbers start over, for example after an
// in-memory node restarts. Ordinary changes arrive sooner, in the replies to the router's polls.
//
// A usersFollower is not safe for concurrent use.
type usersFollower struct {
	*Router

	// lastFailure is the last failure message that was logged, which is used to suppress
	// duplicates. It is empty if the last request succeeded.
	lastFailure string
}

const (
	// usersInterval is the default delay between requests for the users.
	usersInterval = 500 * time.Millisecond
	// usersTimeout is the timeout for one request. The next request is likely to go to a different
	// node.
	usersTimeout = 2 * time.Second
)

// fetchFirst makes one attempt to fetch the users before the router starts serving, so that early
// clients do not see an error when the cluster is healthy.
func (f *usersFollower) fetchFirst() {
	for began := time.Now(); f.proxy.Connecting() && time.Since(began) < usersTimeout; {
		time.Sleep(time.Millisecond)
	}
	f.update(context.Background())
}

// follow polls for changes to the users until ctx is done. A nonzero interval overrides
// usersInterval.
func (f *usersFollower) follow(ctx context.Context, interval time.Duration) {
	for timeutil.Sleep(ctx, cmp.Or(interval, usersInterval)) {
		f.update(ctx)
	}
}

// update fetches the users and logs any new failure.
//
// If the router cannot reach the cluster, it keeps the last known users, just as an isolated node
// does. If the cluster denies the request, however, the router discards its users and stops serving
// clients. Otherwise it could continue to forward requests while missing every change to the users.
func (f *usersFollower) update(ctx context.Context) {
	if f.proxy.View() == nil {
		return // package proxy logs the reason
	}
	err := f.fetch(ctx)
	if err == nil || ctx.Err() != nil {
		f.lastFailure = ""
		return
	}
	level := slog.LevelWarn
	failure := "cannot confirm the users with the cluster"
	if errors.Is(err, nodeclient.ErrUnauthenticated) || wire.StatusOf(err) == wire.PermissionDenied {
		f.users.Clear()
		level = slog.LevelError
		failure = "this router is rejecting all clients: cluster-user must be an administrator"
	}
	if failure != f.lastFailure {
		f.logger.Log(ctx, level, failure, "err", err)
	}
	f.lastFailure = failure
}

// fetch requests the confirmed users from the cluster and applies them. If the cluster's revision
// numbers have started over, its users replace the router's unconditionally.
func (f *usersFollower) fetch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, usersTimeout)
	defer cancel()
	known := f.users.Newest()
	body, err := f.proxy.Admin(ctx, wire.AdminRequest{Op: wire.AdminUsers, Seen: wire.UsersMark(known.Document)})
	if err != nil {
		return err
	}
	var reply wire.AdminUsersReply
	if err := json.Unmarshal(body, &reply); err != nil {
		return err
	}
	// The request carried a fingerprint of our document, so an empty document in the reply means
	// that it is unchanged.
	document := cmp.Or(reply.Document, known.Document)
	// A lower revision, or the same revision with different users, shows that the numbering has
	// started over. Learn would ignore such an update.
	revisionReused := reply.Revision == known.Revision && document != known.Document
	if reply.Revision < known.Revision || revisionReused {
		return f.users.Install(document, reply.Revision)
	}
	if err := f.users.Learn(wire.UsersUpdate{Revision: reply.Revision, Document: document}); err != nil {
		return err
	}
	return f.users.Follow()
}
