package transport

import (
	"maps"
	"sync"
	"time"
)

const (
	failureDelay    = 10 * time.Millisecond  // for each failure from the same address
	maxFailureDelay = 500 * time.Millisecond // a node behind the same address must still be able to connect
	failuresExpire  = 10 * time.Second       // after the last failure, an address is forgotten
	maxFailures     = 256                    // maximum number of remembered addresses
)

// failures slows down addresses that fail to prove that they are nodes. Each attempt costs this node CPU
// time for a TLS handshake. The connection is delayed and not refused, because a real node may share its
// address with an attacker.
type failures struct {
	now func() time.Time

	mu     sync.Mutex
	byHost map[string]failureCount // guarded by mu
}

type failureCount struct {
	number int
	last   time.Time
}

// add counts a failed handshake.
func (f *failures) add(host string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	count := f.byHost[host]
	if now.Sub(count.last) >= failuresExpire {
		count.number = 0
	}
	if f.byHost == nil {
		f.byHost = map[string]failureCount{}
	}
	if len(f.byHost) >= maxFailures {
		maps.DeleteFunc(f.byHost, func(_ string, c failureCount) bool { return now.Sub(c.last) >= failuresExpire })
	}
	if _, known := f.byHost[host]; known || len(f.byHost) < maxFailures {
		f.byHost[host] = failureCount{count.number + 1, now}
	}
}

// delay returns how long the next handshake with an address must wait.
func (f *failures) delay(host string) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	count := f.byHost[host]
	if f.now().Sub(count.last) >= failuresExpire {
		return 0
	}
	return min(time.Duration(count.number)*failureDelay, maxFailureDelay)
}
