package auth

import (
	"crypto/sha256"
	"slices"
	"sync"
)

// loginCache caches successful logins. Password hashing is deliberately slow, so all clients that
// use the same name and password should share one computation.
//
// A login is identified by its "mac", an HMAC of the name and password (see Users.mac), so the
// cache holds no passwords. An entry records only which stored hash (pwHash) the password matched,
// not that the login is allowed. Entries therefore never need to be invalidated: once a password
// has been changed, its hash is no longer among those passed to matches, and the entry has no
// effect.
type loginCache struct {
	mu       sync.Mutex
	verified map[[sha256.Size]byte]pwHash        // guarded by mu
	checking map[[sha256.Size]byte]chan struct{} // guarded by mu; checks in progress
}

func newLoginCache() *loginCache {
	return &loginCache{
		verified: map[[sha256.Size]byte]pwHash{},
		checking: map[[sha256.Size]byte]chan struct{}{},
	}
}

// matches reports whether the login identified by mac is known to match one of the hashes.
func (c *loginCache) matches(mac [sha256.Size]byte, hashes passwords) bool {
	_, ok := c.find(mac, hashes)
	return ok
}

// find is like matches, but also returns the matching hash.
func (c *loginCache) find(mac [sha256.Size]byte, hashes passwords) (pwHash, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hash, known := c.verified[mac]
	return hash, known && slices.ContainsFunc(hashes, hash.equal)
}

// add records that the login identified by mac matched hash. If the cache is full, it evicts a
// random entry.
func (c *loginCache) add(mac [sha256.Size]byte, hash pwHash) {
	c.mu.Lock()
	defer c.mu.Unlock()
	putBounded(c.verified, mac, hash)
}

// beginCheck deduplicates concurrent checks of the same login. If a check is already running,
// beginCheck waits for it to finish, after which the caller should consult the cache again.
// Otherwise it registers the caller's check, and identical logins wait until the caller calls
// finish.
func (c *loginCache) beginCheck(mac [sha256.Size]byte) (finish func()) {
	c.mu.Lock()
	if done, running := c.checking[mac]; running {
		c.mu.Unlock()
		<-done
		return func() {}
	}
	done := make(chan struct{})
	c.checking[mac] = done
	c.mu.Unlock()
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.checking, mac)
		close(done)
	}
}
