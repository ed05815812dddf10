package transport

import (
	"maps"
	"sync"
	"time"
)

const (
	failureDelay    = 10 * time.Millisecond  // delay added per failure from the same address
	maxFailureDelay = 500 * time.Millisecond // low enough for a legitimate node to still connect
	failureTTL      = 10 * time.Second       // how long after its last failure an address is tracked
	maxFailures     = 256                    // maximum number of addresses tracked
)

// failures throttles addresses whose handshakes keep failing, because every attempt can cost this
// node the CPU time of a TLS handshake. Their connections are delayed rather than rejected, because
// a legitimate node may share an address with an attacker.
type failures struct {
	now func() time.Time

	mu     sync.Mutex
	byHost map[string]failureCount // guarded by mu
}

// failureCount is the number of recent failed handshakes from one host, and the time of the latest.
type failureCount struct {
	number int
	last   time.Time
}

// add records a failed handshake from host.
func (f *failures) add(host string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	count := f.byHost[host]
	if now.Sub(count.last) >= failureTTL {
		count.number = 0
	}
	if f.byHost == nil {
		f.byHost = map[string]failureCount{}
	}
	if len(f.byHost) >= maxFailures {
		maps.DeleteFunc(f.byHost, func(_ string, c failureCount) bool { return now.Sub(c.last) >= failureTTL })
	}
	// If the map is still full, a new host is not tracked, which keeps memory bounded.
	if _, known := f.byHost[host]; known || len(f.byHost) < maxFailures {
		f.byHost[host] = failureCount{count.number + 1, now}
	}
}

// delay returns how long to wait before starting the next handshake with host.
func (f *failures) delay(host string) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	count := f.byHost[host]
	if f.now().Sub(count.last) >= failureTTL {
		return 0
	}
	return min(time.Duration(count.number)*failureDelay, maxFailureDelay)
}
