package session

import (
	"github.com/prakashpandey/vegadb/internal/auth"
)

// Login is the user of a connection.
type Login struct {
	session *Session

	User     *auth.User // nil: not logged in, or removed
	Required bool
}

// SetUser changes the session's user; nil logs the connection out.
func (l *Login) SetUser(user *auth.User) {
	s := l.session
	l.User = user
	s.RequestReusable = false
	s.Status.user.Store(user)
	if user != nil {
		s.Status.LoggedIn.Store(true)
	}
	s.FrontEnd.UserChanged()
}

// CurrentUser returns the session's user with its present rights. It returns nil for a user who was
// removed, and must log in again.
func (l *Login) CurrentUser() *auth.User {
	if user := l.session.Shared.Users.Current(l.User); user != l.User {
		l.SetUser(user)
	}
	return l.User
}

// LoadUser is CurrentUser for other goroutines than the session's.
func (l *Login) LoadUser() *auth.User {
	return l.session.Shared.Users.Current(l.session.Status.user.Load())
}

// LogIn sets the session's user.
func (l *Login) LogIn(user *auth.User) {
	l.SetUser(user)
	l.session.PublishInfo(*l.session.Status.Info.Load())
}
