package session

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file tracks which revision of the user list (the accounts and their ACL rules) each
// connected router has. A router is a process that stores no data and forwards its clients'
// requests to nodes.
//
// A node trusts a router to check its clients' permissions, just as it trusts a peer (see
// peers.Trust). The router receives the current users at the start of each connection, and confirms
// later changes in its periodic polls. If a router fails to confirm a change in time, its copy of
// the users expires and the node closes its connections.

const (
	// confirmTimeout is how long a change to the users waits for the other servers to confirm it.
	confirmTimeout      = 2 * time.Second
	confirmPollInterval = 2 * time.Millisecond
	// expiredRouterTime is how long a router that was disconnected, and has not reconnected, is
	// still reported as not having confirmed a change.
	expiredRouterTime = time.Minute
	// maxOutdatedRouters bounds routerConns.outdated. A router that is forgotten is rejected again at
	// its next poll.
	maxOutdatedRouters = 1024
)

// ErrOutdatedRouter rejects a router that does not support clusterversion.Oldest.
var ErrOutdatedRouter = wire.NewError(wire.UnsupportedVersion, "the nodes require routers of release "+
	clusterversion.OldestRelease+" or later; "+clusterversion.SkipAdvice)

// routerConns tracks the open connections from routers, as well as those that recently expired. It
// is safe for concurrent use.
type routerConns struct {
	mu    sync.Mutex
	conns map[*Session]*routerConn // guarded by mu, including the values
	// outdated holds the IDs of the routers whose release is too old. It is guarded by mu.
	outdated map[string]bool
}

type routerConn struct {
	routerID string
	name     string // the router's name, or its ID until its first poll
	revision uint64 // the revision of the users that the router has
	initial  uint64 // the revision sent when the connection was opened
	expired  bool   // closed by this node, with no poll from the router since
}

// add registers a connection and reports whether it is new. It fails if the router is outdated.
func (r *routerConns) add(ses *Session, routerID string, revision uint64) (isNew bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.outdated[routerID] {
		return false, ErrOutdatedRouter
	}
	if r.conns == nil {
		r.conns = map[*Session]*routerConn{}
	}
	_, known := r.conns[ses]
	r.conns[ses] = &routerConn{routerID: routerID, name: routerID, revision: revision, initial: revision}
	return !known, nil
}

// markOutdated records that a router is outdated, and returns its connections.
func (r *routerConns) markOutdated(routerID string) (conns []*Session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.outdated == nil || len(r.outdated) >= maxOutdatedRouters {
		r.outdated = map[string]bool{}
	}
	r.outdated[routerID] = true
	for ses, c := range r.conns {
		if c.routerID == routerID {
			conns = append(conns, ses)
		}
	}
	return conns
}

func (r *routerConns) remove(ses *Session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, ses)
}

// expire reports whether the router on the given connection has an expired copy of the users, and
// records the result.
func (r *routerConns) expire(ses *Session, users *auth.Users) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.conns[ses]
	if c == nil { // the server is shutting down
		return false
	}
	c.expired = users.Expired(c.revision)
	return c.expired
}

// behind returns the sorted names of the routers that have not confirmed the given revision.
func (r *routerConns) behind(revision uint64) (names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for ses, c := range r.conns {
		if c.revision < revision && (c.expired || !ses.Closed()) {
			names = append(names, fmt.Sprint("router ", c.name, " on ", ses.RemoteAddr.Addr()))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IntroduceRouter handles the first request on a connection from a router, and returns the update
// that brings the router's users up to date. The router applies the update before it sends another
// request.
func (a *Access) IntroduceRouter(ses *Session, poll *wire.RouterPoll) (wire.UsersUpdate, error) {
	users := a.process.Users.Newest()
	isNew, err := a.routerConns.add(ses, poll.RouterID, users.Revision)
	if err != nil {
		return wire.UsersUpdate{}, err
	}
	if isNew {
		a.process.Background.Go(func() { a.watchRouter(ses) })
	}
	return users.For(poll.UsersRevision), nil
}

// RejectRouter closes the connections of an outdated router, and returns the error with which
// IntroduceRouter rejects its new ones. An introduction alone does not reveal a router's release; see
// wire.RouterPoll.Version.
func (a *Access) RejectRouter(routerID string) error {
	for _, ses := range a.routerConns.markOutdated(routerID) {
		a.connections.Disconnect(ses, metrics.ClosedKilled, ErrOutdatedRouter.Error())
	}
	return ErrOutdatedRouter
}

// watchRouter closes a router's connection when the router's copy of the users expires. It then
// keeps the connection registered for expiredRouterTime, so that ConfirmUsers still reports the
// router.
func (a *Access) watchRouter(ses *Session) {
	defer a.routerConns.remove(ses)
	trusted, cancel := a.process.Users.While(a.process.Ctx, func() bool {
		return !ses.Closed() && !a.routerConns.expire(ses, a.process.Users)
	})
	defer cancel()
	<-trusted.Done()
	if !ses.Closed() && a.process.Ctx.Err() == nil {
		a.connections.Disconnect(ses, metrics.ClosedKilled, "the router did not confirm a change to the users")
		timeutil.Sleep(a.process.Ctx, expiredRouterTime)
	}
}

// RecordRouterUsers records the revision reported in a router's poll for all of that router's
// connections.
func (a *Access) RecordRouterUsers(poll *wire.RouterPoll) {
	a.routerConns.mu.Lock()
	defer a.routerConns.mu.Unlock()
	for _, c := range a.routerConns.conns {
		if c.routerID == poll.RouterID {
			c.name = poll.Router
			c.revision = max(poll.UsersRevision, c.initial) // the poll may predate the connection
			c.expired = false
		}
	}
}

// ConfirmUsers waits until the other nodes, and the routers connected to this node, have received
// this node's current users. It logs and returns the names of the servers that did not confirm in
// time. See Options.ConfirmNodes.
func (a *Access) ConfirmUsers() (unconfirmed, stopped []string) {
	ctx, cancel := context.WithTimeout(a.process.Ctx, confirmTimeout)
	defer cancel()
	_, revision := a.process.UserManager.Document()
	if a.process.ConfirmNodes != nil {
		unconfirmed, stopped = a.process.ConfirmNodes(ctx, revision)
	}
	for len(a.routerConns.behind(revision)) > 0 && timeutil.Sleep(ctx, confirmPollInterval) {
	}
	unconfirmed = append(unconfirmed, a.routerConns.behind(revision)...)
	if len(unconfirmed) > 0 || len(stopped) > 0 {
		a.process.Logger.Warn("some servers have not confirmed the change to the users",
			"servers", unconfirmed, "stopped", stopped)
	}
	return unconfirmed, stopped
}
