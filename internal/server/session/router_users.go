package session

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// A node trusts a router to check the rights of its clients, and treats it as it treats a peer (peers.Trust). Each
// connection of the router starts with the users. The router's polls confirm later changes. The node closes the
// connections of a router whose users have expired.

const (
	// confirmTimeout is how long a change of the users waits for the other servers.
	confirmTimeout = 2 * time.Second
	confirmPause   = 2 * time.Millisecond
	// expiredRouterTime is how long changes still report a router that was disconnected and has not returned.
	expiredRouterTime = time.Minute
)

// routerConns has the open connections of routers, and those that have recently expired. It is safe for concurrent use.
type routerConns struct {
	mu    sync.Mutex
	conns map[*Session]*routerConn // guarded by mu, and so are the values
}

type routerConn struct {
	routerID string
	name     string // of the router; its id until it has polled
	revision uint64 // of the router's users
	initial  uint64 // the revision with which the connection has started
	expired  bool   // this node has closed the connection, and the router has not polled since
}

// add registers a connection, and reports whether it is new.
func (r *routerConns) add(ses *Session, routerID string, revision uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.conns == nil {
		r.conns = map[*Session]*routerConn{}
	}
	_, known := r.conns[ses]
	r.conns[ses] = &routerConn{routerID: routerID, name: routerID, revision: revision, initial: revision}
	return !known
}

func (r *routerConns) remove(ses *Session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, ses)
}

// expire marks a connection as expired if its users are, and reports that.
func (r *routerConns) expire(ses *Session, users *auth.Users) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.conns[ses]
	if c == nil { // the server is stopping
		return false
	}
	c.expired = users.Expired(c.revision)
	return c.expired
}

// behind returns the sorted names of the routers that lack a revision.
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

// IntroduceRouter answers the first request of a router's connection. The router applies the result before it sends
// another request.
func (s *Shared) IntroduceRouter(ses *Session, poll *wire.RouterPoll) wire.UsersUpdate {
	users := s.Users.Newest()
	if s.routerConns.add(ses, poll.RouterID, users.Revision) {
		s.Background.Go(func() { s.watchRouter(ses) })
	}
	return users.For(poll.UsersRevision)
}

// watchRouter closes a connection when the users of its router expire.
func (s *Shared) watchRouter(ses *Session) {
	defer s.routerConns.remove(ses)
	trusted, cancel := s.Users.While(s.Ctx, func() bool {
		return !ses.Closed() && !s.routerConns.expire(ses, s.Users)
	})
	defer cancel()
	<-trusted.Done()
	if !ses.Closed() && s.Ctx.Err() == nil {
		s.Disconnect(ses, metrics.ClosedKilled, "the router has not confirmed a change of the users")
		timeutil.Sleep(s.Ctx, expiredRouterTime)
	}
}

// RecordRouterUsers takes the revision in a router's poll for all connections of that router.
func (s *Shared) RecordRouterUsers(poll *wire.RouterPoll) {
	s.routerConns.mu.Lock()
	defer s.routerConns.mu.Unlock()
	for _, c := range s.routerConns.conns {
		if c.routerID == poll.RouterID {
			c.name = poll.Router
			c.revision = max(poll.UsersRevision, c.initial) // the poll may have waited for the connection
			c.expired = false
		}
	}
}

// ConfirmUsers waits until the other nodes, and the routers that are connected to this node, have its users. It
// logs and returns the names of those that do not confirm them in time: see Options.ConfirmNodes.
func (s *Shared) ConfirmUsers() (unconfirmed, stopped []string) {
	ctx, cancel := context.WithTimeout(s.Ctx, confirmTimeout)
	defer cancel()
	_, revision := s.UserManager.Document()
	if s.ConfirmNodes != nil {
		unconfirmed, stopped = s.ConfirmNodes(ctx, revision)
	}
	for len(s.routerConns.behind(revision)) > 0 && timeutil.Sleep(ctx, confirmPause) {
	}
	unconfirmed = append(unconfirmed, s.routerConns.behind(revision)...)
	if len(unconfirmed) > 0 || len(stopped) > 0 {
		s.Logger.Warn("some servers have not confirmed the users", "servers", unconfirmed, "stopped", stopped)
	}
	return unconfirmed, stopped
}
