package session

import (
	"net/netip"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// Access holds what a server knows about its clients' logins beyond the users themselves: the
// failed attempts, the audit log, and the revision of the users that each router has
// (router_users.go). It closes the connections whose login is revoked. It is safe for concurrent
// use.
type Access struct {
	process     *Process
	connections *Connections
	hub         *pubsub.Hub
	counters    *metrics.Counters

	LoginLimiter *auth.Limiter
	ACLLog       ACLLog
	Audited      metrics.Events // the most recent audit log lines
	routerConns  routerConns
}

func (a *Access) init(p *Process, connections *Connections, hub *pubsub.Hub, counters *metrics.Counters) {
	a.process = p
	a.connections = connections
	a.hub = hub
	a.counters = counters
	a.LoginLimiter = auth.NewLimiter(p.Live.Current().AuthFailuresPerMinute, p.Clock, a.noteLockout)
	p.Users.OnChange(func() { a.CloseRevoked(nil) })
}

// noteLockout counts and logs a login that was rejected by the rate limiter, on any port. It does
// not log the user name, which may be a password typed in the wrong place.
func (a *Access) noteLockout(addr netip.Addr, report bool) {
	a.counters.AuthLockouts.Add(1)
	if report {
		a.process.Logger.Warn("an address is locked out after too many failed logins (auth-failures-per-minute): "+
			"see ACL LOG for the user names", "address", addr)
	}
}

// Revoked is the reason that is logged when CloseRevoked closes a connection.
const Revoked = "the user was removed, lost permission for a subscription, or was changed while this " +
	"server was isolated"

// CloseRevoked closes every connection whose login has been revoked, or whose user is no longer
// permitted one of its subscriptions. It skips connections that are in the middle of changing
// users, and reports whether self, the caller's session, was skipped for that reason. self may be
// nil.
func (a *Access) CloseRevoked(self *Session) (selfRevoked bool) {
	subscribers := a.hub.Revoked()
	for _, ses := range a.connections.Open() {
		switch {
		// subscribers holds the clients that have lost permission for a subscription. A connection
		// with neither problem stays open.
		case !subscribers[ses.ID] && !ses.Login.revoked():
		case ses.Login.changesUsers.Load():
			selfRevoked = selfRevoked || ses == self
		default:
			ses.revoke()
			a.connections.Disconnect(ses, metrics.ClosedKilled, Revoked)
		}
	}
	return selfRevoked
}
