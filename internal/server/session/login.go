package session

import (
	"cmp"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Login is the user of a connection.
type Login struct {
	session *Session

	User *auth.User // nil: not logged in, or removed
	// Rights is the value of request.Caller.User: nil if the user default has all rights and no password, so
	// that a server without users checks nothing.
	Rights  *auth.User
	removed bool // the user was removed, so the connection must not become one of default
	// Early is set if the client is a guest, or has no user because the server does not know them yet.
	// Most of its requests get LOADING.
	Early bool

	// ChangesUsers is set while a command of this session changes the users. It gets its reply even if
	// the change ends the connection: see Shared.EndRevoked.
	ChangesUsers atomic.Bool
}

// loginRecord has the user of a connection as it was at the login.
type loginRecord struct {
	user *auth.User
	at   time.Time
}

// nobody is a user without rights. Never change it.
var nobody = &auth.User{}

// setUser changes the session's user; nil logs the connection out.
func (l *Login) setUser(user *auth.User) {
	s := l.session
	l.User = user
	l.Rights = user
	l.Early = user != nil && user.Guest
	switch {
	case user == nil:
		l.Rights = nobody
	case user.Unrestricted() && !user.NeedsPassword() && user.Name == auth.DefaultName:
		l.Rights = nil
	}
	s.RequestReusable = false
	s.Status.user.Store(user)
	if user != nil {
		s.Status.LoggedIn.Store(true)
	}
	s.FrontEnd.UserChanged()
}

// begin is setUser for a new login.
func (l *Login) begin(user *auth.User) {
	s := l.session
	var record *loginRecord
	if user != nil {
		record = &loginRecord{user, time.Now()}
	}
	s.Status.login.Store(record)
	l.setUser(user)
}

// revoked reports whether the connection must end: see auth.Users.Revoked. It is safe for concurrent use.
func (l *Login) revoked() bool {
	record := l.session.Status.login.Load()
	return record != nil && l.session.Shared.Users.Revoked(record.user, record.at)
}

// Reset gives the session the user of a new connection: default, if that needs no password.
func (l *Login) Reset() {
	l.removed = false
	if l.session.State.FromNode {
		l.begin(auth.Everybody())
		return
	}
	if l.session.Discovery {
		l.begin(nil)
		return
	}
	users := l.session.Shared.Users
	known := users.Known() // first, so that a cluster without passwords never answers NOAUTH
	l.begin(users.Anonymous(l.session.RemoteAddr.Addr()))
	if l.User == nil && !known {
		l.Early = true
	}
}

// CurrentUser gives the session's user its present rights, and returns it. The result is nil if the
// client has to log in. Session.Refresh calls it, so a change counts for all input that arrives later.
func (l *Login) CurrentUser() *auth.User {
	user := l.session.Shared.Users.Current(l.User)
	switch {
	case user != l.User:
		if l.revoked() { // EndRevoked closes the connection later, or has run just before the login
			user = nil
		}
		l.removed = user == nil
		l.setUser(user)
	case user == nil && !l.removed: // default may have lost its password
		l.Reset()
	}
	return l.User
}

// LoadUser is CurrentUser for other goroutines than the session's.
func (l *Login) LoadUser() *auth.User {
	return l.session.Shared.Users.Current(l.session.Status.user.Load())
}

// IsolatedGuest reports whether the client is a guest of a node that finds no majority. It may then see
// the node's status, and read at the level local: all that data was written when it needed no password.
func (l *Login) IsolatedGuest() bool {
	return l.Early && l.User != nil && l.session.Shared.Local.State.Isolated()
}

// Authenticate checks a password, and records a failure under the name of the command. It can block for
// seconds on a busy server, which is not the client's fault: handshake-timeout stands still meanwhile.
// Call it on another goroutine than the session's.
func (l *Login) Authenticate(command, name, password string) (*auth.User, error) {
	shared := l.session.Shared
	status := &l.session.Status
	began := shared.NowMs()
	status.hashing.Store(true)
	user, err := shared.Users.Login(shared.LoginLimiter, l.session.RemoteAddr.Addr(), name, password)
	status.excusedMs.Add(shared.NowMs() - began)
	status.hashing.Store(false)
	if err != nil && err != auth.ErrLoading {
		shared.Counters.AuthFailures.Add(1)
		l.recordRefusal(Refusal{Reason: "auth", Context: AtTopLevel, Object: command, User: name})
	}
	return user, err
}

// noteLockout is the auth.RefusedFunc of all ports. It logs no user name, which may be a misplaced password.
func (s *Shared) noteLockout(addr netip.Addr, report bool) {
	s.Counters.AuthLockouts.Add(1)
	if report {
		s.Logger.Warn("an address is locked out after too many failed logins (auth-failures-per-minute): "+
			"ACL LOG names the users", "address", addr)
	}
}

// UnlessRemoved returns err, except that a removed node does not answer auth.ErrLoading: it will never get the
// users. Both protocols call it before they send that error.
func (s *Shared) UnlessRemoved(err error) error {
	if removal := s.Removal; err == auth.ErrLoading && removal != nil {
		return cmp.Or(removal(), err)
	}
	return err
}

// LogIn sets the session's user.
func (l *Login) LogIn(user *auth.User) {
	l.begin(user)
	l.CurrentUser() // the users may have changed during the password check
	l.session.PublishInfo(*l.session.Status.Info.Load())
}

// Revoked is why EndRevoked closes connections.
const Revoked = "the user was removed, has lost the right to a subscription, " +
	"or has changed while this server was cut off"

// EndRevoked closes the connections whose login is revoked, or whose user has lost the right to one of their
// subscriptions. It spares those that are changing the users, and reports whether own is one of them.
// own may be nil.
func (s *Shared) EndRevoked(own *Session) (ownRevoked bool) {
	subscribers := s.Hub.Revoked()
	for _, ses := range s.Sessions.Open() {
		switch {
		case !subscribers[ses.ID] && !ses.Login.revoked():
		case ses.Login.ChangesUsers.Load():
			ownRevoked = ownRevoked || ses == own
		default:
			ses.revoke()
			s.Disconnect(ses, metrics.ClosedKilled, Revoked)
		}
	}
	return ownRevoked
}
