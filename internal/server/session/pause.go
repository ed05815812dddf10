package session

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/request"
)

// pauseStep is how often a paused client checks whether it may continue.
const pauseStep = 10 * time.Millisecond

// ClientPause is the state of CLIENT PAUSE, which applies to the clients of both protocols. It is safe for
// concurrent use.
type ClientPause struct {
	mu      sync.Mutex // serializes Start
	current atomic.Pointer[pausePeriod]
}

type pausePeriod struct {
	until time.Time
	all   bool // reads are paused too
}

// Start executes CLIENT PAUSE. It never shortens a pause in progress, and never limits one to writes.
func (p *ClientPause) Start(d time.Duration, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := pausePeriod{time.Now().Add(d), all}
	if old := p.current.Load(); old != nil && time.Now().Before(old.until) {
		next.all = all || old.all
		if old.until.After(next.until) {
			next.until = old.until
		}
	}
	p.current.Store(&next)
}

// End executes CLIENT UNPAUSE.
func (p *ClientPause) End() { p.current.Store(nil) }

// Possible is a test for the hot path. It is true during a pause, and until State has noticed its end.
func (p *ClientPause) Possible() bool { return p.current.Load() != nil }

// State reports whether a pause is in effect, and whether it stops reads too.
func (p *ClientPause) State() (active, all bool) {
	period := p.current.Load()
	if period == nil {
		return false, false
	}
	if !time.Now().Before(period.until) {
		p.current.CompareAndSwap(period, nil)
		return false, false
	}
	return true, period.all
}

// WaitForUnpause suspends the session for a moment, after which the front end must check its request again.
// It returns an error instead if the server is stopping, because the pause may outlast shutdown-timeout.
func (s *Session) WaitForUnpause() error {
	if s.Shared.Draining() {
		return request.ErrShutdown
	}
	if !s.waitsForUnpause {
		s.waitsForUnpause = true
		s.Shared.BlockedClients.Add(1) // as in Redis
	}
	s.ResumeAfter(pauseStep)
	return nil
}

// EndWaitForUnpause records that the request which has called WaitForUnpause no longer waits.
func (s *Session) EndWaitForUnpause() {
	if s.waitsForUnpause {
		s.waitsForUnpause = false
		s.Shared.BlockedClients.Add(-1)
	}
}

// IsForwarder reports whether the peer is a node or a router, which has already applied CLIENT PAUSE to its clients.
func (s *Session) IsForwarder() bool { return s.State.FromNode || s.fromRouter() }
