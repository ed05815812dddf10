package auth

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ErrWrong is the error for a wrong password and also for a user who is unknown or off.
var ErrWrong = errors.New("wrong user name or password")

// ErrLoading refuses a login, right or wrong, while the server does not know the users. Never change it.
var ErrLoading = wire.NewError(wire.Loading,
	"VegaDB is loading the dataset in memory, or waits for the users from a majority of the nodes")

// maxRemembered is the maximum number of cached right logins, and that of wrong ones. Their size is fixed, so
// each cache stays below 2 MiB. Above it, a random one is removed; then that client's next login needs a full
// password check.
const maxRemembered = 4096

// attempt is a login that is in progress, or that was checked and found wrong. user and err are set before done
// is closed.
type attempt struct {
	done chan struct{}
	user *User
	err  error
}

type attemptKey struct {
	network netip.Addr
	mac     [sha256.Size]byte
}

// Anonymous returns the user of a client that has not logged in: default if that needs no password, a
// guest, or nil. addr is that of the client.
func (s *Users) Anonymous(addr netip.Addr) *User { return s.withoutPassword(addr, DefaultName) }

// WithoutPassword returns the user if any password logs it in; otherwise nil. It does not block.
func (s *Users) WithoutPassword(addr netip.Addr, name string) *User {
	if !s.Known() {
		return nil
	}
	return s.withoutPassword(addr, name)
}

func (s *Users) withoutPassword(addr netip.Addr, name string) *User {
	u := s.Find(name)
	protected := name == DefaultName && s.protected && !isLoopback(addr)
	if u == nil || !u.enabled || !u.noPassword || protected {
		return nil
	}
	return u
}

// Open reports whether the only user of the cluster is default, without a password.
func (s *Users) Open() bool {
	t := s.table.Load()
	return t.revision != 0 && len(t.users) == 1 && t.users.open()
}

// Authenticate returns the user if the password is correct; otherwise ErrWrong. It blocks during the
// password check, unless the login is cached.
func (s *Users) Authenticate(name, password string) (*User, error) {
	return s.Login(nil, netip.Addr{}, name, password)
}

// Login is like Authenticate, but limits failures from addr. Every attempt counts as a failure until it
// succeeds, so simultaneous attempts cannot exceed the limit. Attempts with the same address, name and
// password count as one while they are simultaneous, because a connection pool opens many connections
// together. If they are wrong, they count as one until the users change: a program with an old password must
// not lock out the other clients of its load balancer. The error is ErrWrong, ErrLoading or a *LimitedError.
// l may be nil.
func (s *Users) Login(l *Limiter, addr netip.Addr, name, password string) (*User, error) {
	for {
		if s.isOperator(addr, name, password) {
			return operator, nil
		}
		if !s.Known() {
			return nil, ErrLoading
		}
		if u := s.WithoutPassword(addr, name); u != nil {
			return u, nil
		}
		u, err := s.attempt(l, addr, name, password)
		if err != nil {
			return nil, err
		}
		// A check can wait and run for seconds. A password that was replaced meanwhile must not get in.
		if now := s.Current(u); now != nil && now.sameLogin(u.credentials) {
			return now, nil
		}
	}
}

// attempt checks a password, or takes the result of an equal check.
func (s *Users) attempt(l *Limiter, addr netip.Addr, name, password string) (*User, error) {
	if len(password) > maxPassword || len(name) > maxNameBytes {
		return nil, ErrWrong // no user has such a long name or password, so this reveals nothing
	}
	if name == OperatorName {
		return nil, ErrWrong // its client also tries the other nodes, which must not lock its address out
	}
	t := s.table.Load()
	key := attemptKey{network(addr), s.mac(name, password)}
	t.mu.Lock()
	a, repeated := t.attempts[key]
	if !repeated {
		a = &attempt{done: make(chan struct{})}
		putBounded(t.attempts, key, a)
	}
	t.mu.Unlock()
	if repeated {
		<-a.done
		if a.err == ErrWrong {
			// An address that is locked out gets one reply for all passwords. Otherwise it could try any
			// number of them, to find the wrong ones that others have sent from the same address.
			return nil, cmp.Or(l.spend(addr, 0), ErrWrong)
		}
		return a.user, a.err
	}

	a.err = l.Take(addr)
	if a.err == nil {
		a.user, a.err = s.check(t, key.mac, name, password)
	}
	if a.err == nil {
		l.Refund(addr)
	}
	if a.err != ErrWrong { // an attempt that the limiter has refused may have the right password
		t.mu.Lock()
		delete(t.attempts, key)
		t.mu.Unlock()
	}
	close(a.done)
	return a.user, a.err
}

// check compares the password with those of the user. It costs the same for all users, known or not,
// unless a password with a fast hash is right.
func (s *Users) check(t *table, mac [sha256.Size]byte, name, password string) (*User, error) {
	var hashes passwords
	u := t.users[name]
	if u != nil && u.enabled {
		hashes = u.passwords
	}
	if s.logins.matches(mac, hashes) {
		return u, nil
	}
	finish := s.logins.awaitEqual(mac)
	defer finish()
	if s.logins.matches(mac, hashes) {
		return u, nil
	}
	s.slots <- struct{}{}
	defer func() { <-s.slots }()
	if s.logins.matches(mac, hashes) { // the first check may have used older passwords
		return u, nil
	}
	matching := hashes.matching(password, s.derive)
	right := len(matching) > 0
	if spent := hashes.cost(); spent < t.cost && (!right || spent > 0) {
		if _, err := s.derive(password, make([]byte, saltBytes), t.cost-spent); err != nil {
			return nil, ErrWrong
		}
	}
	if !right {
		return nil, ErrWrong
	}
	s.logins.remember(mac, matching[0])
	return u, nil
}

// mac returns the cache key for a name and password. It contains neither of them.
func (s *Users) mac(name, password string) (out [sha256.Size]byte) {
	h := hmac.New(sha256.New, s.macKey[:])
	h.Write(binary.LittleEndian.AppendUint64(nil, uint64(len(name))))
	io.WriteString(h, name)
	io.WriteString(h, password)
	h.Sum(out[:0])
	return out
}

// putBounded adds an entry to a cache. If the cache is full, a random entry is removed first.
func putBounded[K comparable, V any](cache map[K]V, key K, value V) {
	if len(cache) >= maxRemembered {
		for k := range cache {
			delete(cache, k)
			break
		}
	}
	cache[key] = value
}
