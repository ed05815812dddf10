package auth

import (
	"crypto/sha256"
	"slices"
	"sync"
)

// loginCache lets all clients with the same name and right password share one slow hash. Its keys are results
// of Users.mac. An entry only says which stored hash a password has, so no change of the users can make it wrong.
type loginCache struct {
	mu       sync.Mutex
	right    map[[sha256.Size]byte]stored        // guarded by mu
	checking map[[sha256.Size]byte]chan struct{} // guarded by mu; at most one for each login in progress
}

func newLoginCache() *loginCache {
	return &loginCache{
		right:    map[[sha256.Size]byte]stored{},
		checking: map[[sha256.Size]byte]chan struct{}{},
	}
}

// matches reports whether a login is known to have one of the hashes.
func (c *loginCache) matches(mac [sha256.Size]byte, hashes passwords) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	hash, known := c.right[mac]
	return known && slices.ContainsFunc(hashes, hash.equal)
}

func (c *loginCache) remember(mac [sha256.Size]byte, hash stored) {
	c.mu.Lock()
	defer c.mu.Unlock()
	putBounded(c.right, mac, hash)
}

// awaitEqual waits for the check of an equal login. If there is none, later equal logins wait until the caller
// calls finish.
func (c *loginCache) awaitEqual(mac [sha256.Size]byte) (finish func()) {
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
