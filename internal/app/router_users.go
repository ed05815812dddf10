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

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// introduce is the rawclient.Handshake of a router. It gets the newest users of a node before the connection carries
// a client's request: see session.Shared.IntroduceRouter.
func (r *Router) introduce(ask func(*wire.Request) ([]byte, error)) error {
	poll := wire.RouterPoll{RouterID: r.id, UsersRevision: r.users.Newest().Revision}
	body, _ := json.Marshal(poll) // no field can fail
	reply, err := ask(&wire.Request{Op: wire.OpRouter, ID: 1, Body: body})
	switch status := wire.StatusOf(err); {
	case status == wire.PermissionDenied:
		return fmt.Errorf("cluster-user must be an administrator: %w", err)
	case status == wire.Unsupported, err == nil && !bytes.HasPrefix(reply, []byte("{")):
		return errors.New("the server is not a node of release 0.3.0 or later: upgrade the nodes first")
	case err != nil:
		return err
	}
	var call wire.RouterCall
	if err := json.Unmarshal(reply, &call); err != nil {
		return err
	}
	r.nodesVersion.Raise(call.Version)
	return r.users.Learn(call.Users)
}

// usersFollower asks for the users that a majority has confirmed. The router needs them to start,
// and if the revisions start again, as after the restart of a node in memory. Other changes come sooner,
// with the router's polls. One goroutine uses it at a time.
type usersFollower struct {
	*Router

	failure string // the last error that was logged; "": the last request has succeeded
}

const (
	// usersInterval is the pause between two requests for the users.
	usersInterval = 500 * time.Millisecond
	// usersTimeout limits one request. The next one probably goes to another node.
	usersTimeout = 2 * time.Second
)

// fetchFirst tries once to get the users, so that the first clients of a healthy cluster get no error.
func (f *usersFollower) fetchFirst() {
	for began := time.Now(); f.proxy.Connecting() && time.Since(began) < usersTimeout; {
		time.Sleep(time.Millisecond)
	}
	f.update(context.Background())
}

// follow asks for changes until ctx ends. interval replaces usersInterval unless it is 0.
func (f *usersFollower) follow(ctx context.Context, interval time.Duration) {
	for timeutil.Sleep(ctx, cmp.Or(interval, usersInterval)) {
		f.update(ctx)
	}
}

// update gets the users. A router that is cut off keeps those that it last knew, as a node does. But if the cluster
// refuses to show them, the router could keep forwarding requests and would miss all changes.
func (f *usersFollower) update(ctx context.Context) {
	if f.proxy.View() == nil {
		return // package proxy logs why
	}
	err := f.fetch(ctx)
	if err == nil || ctx.Err() != nil {
		f.failure = ""
		return
	}
	level := slog.LevelWarn
	failure := "the cluster does not confirm its users"
	if errors.Is(err, client.ErrUnauthenticated) || wire.StatusOf(err) == wire.PermissionDenied {
		f.users.Forget()
		level = slog.LevelError
		failure = "this router serves no client: cluster-user must be an administrator"
	}
	if failure != f.failure {
		f.logger.Log(ctx, level, failure, "err", err)
	}
	f.failure = failure
}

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
	document := cmp.Or(reply.Document, known.Document)
	numberReused := reply.Revision == known.Revision && document != known.Document
	if reply.Revision < known.Revision || numberReused {
		return f.users.Install(document, reply.Revision)
	}
	if err := f.users.Learn(wire.UsersUpdate{Revision: reply.Revision, Document: document}); err != nil {
		return err
	}
	return f.users.Follow()
}
