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

// This file verifies logins. Hashing a password is deliberately slow, so results are cached,
// identical concurrent attempts share one check, and failures are rate limited for each client
// address.

// ErrWrong is returned for a wrong password, an unknown user or a disabled user. The three cases
// are deliberately indistinguishable.
var ErrWrong = errors.New("wrong user name or password")

// ErrLoading is returned for every login, valid or not, until the server has loaded the users. It
// must not be modified.
var ErrLoading = wire.NewError(wire.Loading,
	"VegaDB is loading the dataset in memory, or is waiting for a majority of the nodes to confirm the users")

// maxCachedLogins is the capacity of each of the two login caches, one for successful and one for
// failed logins. Entries have a fixed size, so each cache stays below 2 MiB. When a cache is full,
// a random entry is evicted, and that client's next login requires a full password check.
const maxCachedLogins = 4096

// attempt represents a login that is in progress, or a cached login that has failed. user and err
// are set before done is closed.
type attempt struct {
	done chan struct{}
	user *User
	err  error
}

// attemptKey identifies identical attempts: those from the same network with the same name and
// password.
type attemptKey struct {
	network netip.Addr
	mac     [sha256.Size]byte
}

// Anonymous returns the user for a client at addr that has not logged in. This is the default user
// if it does not require a password, or a guest during startup (see User.Guest). Otherwise
// Anonymous returns nil.
func (s *Users) Anonymous(addr netip.Addr) *User { return s.withoutPassword(addr, DefaultName) }

// WithoutPassword returns the named user if a client at addr can log in as that user with any
// password, and nil otherwise. It does not block.
func (s *Users) WithoutPassword(addr netip.Addr, name string) *User {
	if !s.Known() {
		return nil
	}
	return s.withoutPassword(addr, name)
}

// withoutPassword is like WithoutPassword but also works before the users are known.
func (s *Users) withoutPassword(addr netip.Addr, name string) *User {
	u := s.Find(name)
	// In protected mode, only local clients may be the default user without a password. See
	// NewUsers.
	protected := name == DefaultName && s.protected && !isLoopback(addr)
	if u == nil || !u.enabled || !u.noPassword || protected {
		return nil
	}
	return u
}

// Open reports whether the default user is the cluster's only user and does not require a password.
func (s *Users) Open() bool {
	t := s.table.Load()
	return t.revision != 0 && len(t.users) == 1 && t.users.open()
}

// Authenticate returns the named user if the password is correct, and ErrWrong otherwise. Unless
// the login is cached, it blocks while the password is checked.
func (s *Users) Authenticate(name, password string) (*User, error) {
	return s.Login(nil, netip.Addr{}, name, password)
}

// Login is like Authenticate but uses l, which may be nil, to limit the failed logins from addr.
// The error is ErrWrong, ErrLoading or a *LimitedError.
//
// Identical attempts (same address, name and password) count as only one failure in two cases:
//
//   - While they run concurrently, because a connection pool opens many connections at the same
//     time.
//   - If they have failed, until the users change. Otherwise an application that keeps retrying an
//     old password would lock out every other client behind the same load balancer.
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
		// A check can take seconds, including time spent waiting behind other checks. If the
		// password was changed during that time, the result is stale, so check again.
		if current := s.Current(u); current != nil && current.sameLogin(u.credentials) {
			return current, nil
		}
	}
}

// attempt checks a password, or reuses the result of an identical attempt that is in progress or
// has already failed.
func (s *Users) attempt(l *Limiter, addr netip.Addr, name, password string) (*User, error) {
	if len(password) > maxPassword || len(name) > maxNameBytes {
		// No user can have a name or password this long, so returning early reveals nothing.
		return nil, ErrWrong
	}
	if name == OperatorName {
		// The operator's password is valid on only one node, but its client tries the others too.
		// Do not count those attempts, or its address would be locked out.
		return nil, ErrWrong
	}
	t := s.table.Load()
	key := attemptKey{limiterKey(addr), s.mac(name, password)}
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
			// A locked-out address must receive the same reply for every password. Otherwise an
			// attacker could make unlimited guesses to discover which wrong passwords other clients
			// have sent from the same address.
			return nil, cmp.Or(l.Try(addr, func() error { return nil }), ErrWrong)
		}
		return a.user, a.err
	}

	a.err = l.Try(addr, func() (err error) {
		a.user, err = s.check(t, key.mac, name, password)
		return err
	})
	// Cache only wrong passwords. An attempt that the limiter rejected may have had the correct
	// password.
	if a.err != ErrWrong {
		t.mu.Lock()
		delete(t.attempts, key)
		t.mu.Unlock()
	}
	close(a.done)
	return a.user, a.err
}

// check verifies the password against the user's hashes. To prevent timing attacks, it pads the
// work so that every check takes equally long, whether or not the user exists. The exceptions are a
// cached login and a correct password that has only a fast hash.
func (s *Users) check(t *table, mac [sha256.Size]byte, name, password string) (*User, error) {
	var hashes passwords
	u := t.find(name)
	if u != nil && u.enabled {
		hashes = u.passwords
	}
	if s.logins.matches(mac, hashes) {
		return u, nil
	}
	// If the same login is already being checked, wait for it, because its result may save us the
	// work.
	finish := s.logins.beginCheck(mac)
	defer finish()
	if s.logins.matches(mac, hashes) {
		return u, nil
	}
	// Limit the number of concurrent checks, so that logins cannot occupy every CPU.
	s.slots <- struct{}{}
	defer func() { <-s.slots }()
	// Check the cache again. The login that we waited for may have used older passwords, and
	// another may have succeeded since.
	if s.logins.matches(mac, hashes) {
		return u, nil
	}
	matching := hashes.matching(password, s.derive)
	correct := len(matching) > 0
	// Pad the check to t.cost iterations, the most that any user requires. A correct password with
	// only a fast hash (spent is 0) needs no padding, because the successful login already reveals
	// that the user exists.
	if spent := hashes.cost(); spent < t.cost && (!correct || spent > 0) {
		if _, err := s.derive(password, make([]byte, saltBytes), t.cost-spent); err != nil {
			return nil, ErrWrong
		}
	}
	if !correct {
		return nil, ErrWrong
	}
	s.logins.add(mac, matching[0])
	return u, nil
}

// mac returns the cache key for a name and password. It is an HMAC, so neither value can be
// recovered from it.
func (s *Users) mac(name, password string) (out [sha256.Size]byte) {
	h := hmac.New(sha256.New, s.macKey[:])
	// The length prefix keeps ("ab", "c") and ("a", "bc") from having the same MAC.
	h.Write(binary.LittleEndian.AppendUint64(nil, uint64(len(name))))
	io.WriteString(h, name)
	io.WriteString(h, password)
	h.Sum(out[:0])
	return out
}

// putBounded adds an entry to a cache, first evicting a random entry if the cache is full.
func putBounded[K comparable, V any](cache map[K]V, key K, value V) {
	if len(cache) >= maxCachedLogins {
		for k := range cache {
			delete(cache, k)
			break
		}
	}
	cache[key] = value
}
