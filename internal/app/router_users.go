package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// usersFollower gives a router the users of its cluster. A node answers only after a majority has confirmed
// them, so each answer is at least as new as the one before. One goroutine uses it at a time.
type usersFollower struct {
	*Router

	document string // the users in use; "": none
	failure  string // the last error that was logged; "": the last request has succeeded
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
		f.document = ""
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
	body, err := f.proxy.Admin(ctx, wire.AdminRequest{Op: wire.AdminUsers, Seen: wire.UsersMark(f.document)})
	if err != nil {
		return err
	}
	var reply wire.AdminUsersReply
	if err := json.Unmarshal(body, &reply); err != nil || reply.Document == "" {
		return err
	}
	f.document = reply.Document
	return f.users.Install(reply.Document, reply.Revision)
}
