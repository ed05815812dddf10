package auth

import (
	"errors"
	"net/netip"
)

// ErrRevoked is returned by Redeem for a grant that is no longer valid.
var ErrRevoked = errors.New("the login has been revoked")

// A Grant is the record of a login that spans many requests, such as a session in the web console.
// Unlike a connection, it ends when its user is disabled or its password is removed.
type Grant struct {
	user *User
	used credentials // the user's credentials, reduced to the password that was used
}

// Name returns the name of the user who logged in.
func (g *Grant) Name() string { return g.user.Name }

// Grant is like Login, but returns a Grant for later calls to Redeem.
func (s *Users) Grant(l *Limiter, addr netip.Addr, name, password string) (*Grant, error) {
	u, err := s.Login(l, addr, name, password)
	if err != nil {
		return nil, err
	}
	g := &Grant{user: u, used: u.credentials}
	// If the cache has already evicted the login, the grant depends on all of the user's passwords.
	if hash, ok := s.logins.find(s.mac(name, password), u.passwords); ok {
		g.used.passwords = passwords{hash}
	}
	return g, nil
}

// Redeem returns the current version of a grant's user. It returns ErrRevoked if, since the login,
// the user has been deleted or disabled, has lost access to keys (see User.AccessSince), or no
// longer has the password that was used.
func (s *Users) Redeem(g *Grant) (*User, error) {
	u := s.Current(g.user)
	if u == nil || !u.acceptsAll(g.used) || u.accessSince != g.user.accessSince {
		return nil, ErrRevoked
	}
	return u, nil
}
