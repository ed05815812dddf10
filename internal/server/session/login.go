package session

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
)

// Login tracks the user that a connection is authenticated as.
type Login struct {
	session *Session

	User *auth.User // nil if not logged in, or if the user was removed
	// Permissions is the user that requests are checked against (request.Caller.User). It is nil if
	// the user is the default user with full permissions and no password, so that a server without
	// ACLs skips all checks.
	Permissions *auth.User
	// removed is set if the user was deleted. The connection must not fall back to the default user
	// in that case.
	removed bool
	// Early is set if the client connected before the server had loaded its users. Such a client is
	// either provisionally logged in as a guest (see auth.User.Guest) or has no user at all. Most
	// of its requests fail with LOADING.
	Early bool

	changesUsers atomic.Bool // see SetChangingUsers
}

// SetChangingUsers records whether the session is running a command that modifies users. That
// command receives its reply even if the change revokes the connection's own login. See
// Access.CloseRevoked.
func (l *Login) SetChangingUsers(changing bool) { l.changesUsers.Store(changing) }

// CompleteHello records the user as whom a native client has completed its handshake.
func (l *Login) CompleteHello() {
	l.session.Status.HelloUser.Store(l.User)
	l.session.Status.LoggedIn.Store(true)
}

// loginRecord records when a connection logged in, and its user as of that time.
type loginRecord struct {
	user *auth.User
	at   time.Time
}

// nobody is a user with no permissions. It must not be modified.
var nobody = &auth.User{}

// setUser changes the session's user. A nil user logs the connection out.
func (l *Login) setUser(user *auth.User) {
	s := l.session
	l.User = user
	l.Permissions = user
	l.Early = user != nil && user.Guest
	switch {
	case user == nil:
		l.Permissions = nobody
	case user.Unrestricted() && !user.NeedsPassword() && user.Name == auth.DefaultName:
		l.Permissions = nil
	}
	s.requestReusable = false
	s.Status.user.Store(user)
	if user != nil {
		s.Status.LoggedIn.Store(true)
	}
	s.FrontEnd.UserChanged()
}

// begin records a new login and then calls setUser.
func (l *Login) begin(user *auth.User) {
	s := l.session
	var record *loginRecord
	if user != nil {
		record = &loginRecord{user, time.Now()}
	}
	s.Status.login.Store(record)
	l.setUser(user)
}

// revoked reports whether the connection's login has been revoked, so that the connection must be
// closed (see auth.Users.Revoked). It is safe for concurrent use.
func (l *Login) revoked() bool {
	record := l.session.Status.login.Load()
	return record != nil && l.session.Shared.Users.Revoked(record.user, record.at)
}

// Reset returns the session to the login state of a new connection, which is logged in as the
// default user if that user has no password.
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
	// Check this before looking up the user, so that a cluster without passwords never replies
	// NOAUTH.
	known := users.Known()
	l.begin(users.Anonymous(l.session.RemoteAddr.Addr()))
	if l.User == nil && !known {
		l.Early = true
	}
}

// CurrentUser refreshes the session's user with its latest permissions and returns it. It returns
// nil if the client must log in. Session.Refresh calls CurrentUser, so a permission change applies
// to all input that arrives after it.
func (l *Login) CurrentUser() *auth.User {
	user := l.session.Shared.Users.Current(l.User)
	switch {
	case user != l.User:
		// CloseRevoked either has yet to close this connection, or missed it by running just before
		// the login.
		if l.revoked() {
			user = nil
		}
		l.removed = user == nil
		l.setUser(user)
	case user == nil && !l.removed: // the default user may no longer need a password
		l.Reset()
	}
	return l.User
}

// LoadUser returns the session's user with its latest permissions. Unlike CurrentUser, it may be
// called from any goroutine.
func (l *Login) LoadUser() *auth.User {
	return l.session.Shared.Users.Current(l.session.Status.user.Load())
}

// IsolatedGuest reports whether the client was provisionally admitted (see auth.User.Guest) by a
// node that cannot reach a majority. Such a client may view the node's status and read at the local
// consistency level, because all of the node's data was written while no password was required.
func (l *Login) IsolatedGuest() bool {
	return l.Early && l.User != nil && l.session.Shared.Local.State.Isolated()
}

// Authenticate checks a password and returns the user. A failure is recorded in the ACL log under
// the given command name.
//
// Authenticate can block for seconds on a busy server, so it must not be called on the session's
// goroutine. The delay is not caused by the client and does not count toward handshake-timeout.
func (l *Login) Authenticate(command, name, password string) (*auth.User, error) {
	shared := l.session.Shared
	status := &l.session.Status
	began := shared.NowMs()
	status.hashing.Store(true)
	user, err := shared.Users.Login(shared.Access.LoginLimiter, l.session.RemoteAddr.Addr(), name, password)
	status.excusedMs.Add(shared.NowMs() - began)
	status.hashing.Store(false)
	if err != nil && err != auth.ErrLoading {
		shared.Stats.Counters.AuthFailures.Add(1)
		l.addToACLLog(ACLLogEntry{Reason: "auth", Context: AtTopLevel, Object: command, User: name})
	}
	return user, err
}

// LogIn logs the session in as user.
func (l *Login) LogIn(user *auth.User) {
	l.begin(user)
	l.CurrentUser() // the users may have changed during the password check
	l.session.PublishInfo(*l.session.Status.Info.Load())
}
