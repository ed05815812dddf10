package session

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// pausePollInterval is the interval at which a paused client checks whether it may continue.
const pausePollInterval = 10 * time.Millisecond

// ClientPause holds the state of CLIENT PAUSE, which applies to clients of both protocols. It is
// safe for concurrent use.
type ClientPause struct {
	mu      sync.Mutex // serializes calls to Start
	current atomic.Pointer[pausePeriod]
	held    atomic.Bool
	waiting atomic.Int64
}

type pausePeriod struct {
	until time.Time
	all   bool // reads are paused too
}

// Start implements CLIENT PAUSE. If a pause is already in effect, Start can extend it or widen it
// to all commands, but never shortens it or narrows it to writes.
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

// Hold pauses or resumes writes on the server's own behalf. It is independent of Start and End.
func (p *ClientPause) Hold(on bool) { p.held.Store(on) }

// Waiting returns the number of clients that wait for a pause to end.
func (p *ClientPause) Waiting() int64 { return p.waiting.Load() }

// End implements CLIENT UNPAUSE.
func (p *ClientPause) End() { p.current.Store(nil) }

// Possible is a cheap check for the hot path that reports whether a pause may be in effect. It
// keeps returning true after a pause has expired, until State notices the expiration.
func (p *ClientPause) Possible() bool { return p.current.Load() != nil || p.held.Load() }

// State reports whether a pause is in effect, and whether it applies to reads as well as writes.
func (p *ClientPause) State() (active, all bool) {
	period := p.current.Load()
	if period == nil {
		return p.held.Load(), false
	}
	if !time.Now().Before(period.until) {
		p.current.CompareAndSwap(period, nil)
		return p.held.Load(), false
	}
	return true, period.all
}

// WaitForUnpause suspends the session briefly, after which the front end must check the request
// again. If the server is shutting down, it returns an error instead, because the pause could
// outlast shutdown-timeout.
func (s *Session) WaitForUnpause() error {
	if s.Shared.Connections.Draining() {
		return request.ErrShutdown
	}
	if !s.waitsForUnpause {
		s.waitsForUnpause = true
		s.Shared.Stats.BlockedClients.Add(1) // as in Redis
		s.Shared.Connections.Pause.waiting.Add(1)
	}
	s.ResumeAfter(pausePollInterval)
	return nil
}

// EndWaitForUnpause records that the request that called WaitForUnpause is no longer waiting.
func (s *Session) EndWaitForUnpause() {
	if s.waitsForUnpause {
		s.waitsForUnpause = false
		s.Shared.Stats.BlockedClients.Add(-1)
		s.Shared.Connections.Pause.waiting.Add(-1)
	}
}

// IsForwarder reports whether the peer is a node or a router. Such a peer has already applied
// CLIENT PAUSE to its own clients.
func (s *Session) IsForwarder() bool { return s.State.FromNode || s.fromRouter() }

// SetHelloName records the name from a native client's handshake, by which routers identify
// themselves.
func (s *Session) SetHelloName(name string) { s.State.NamedRouter = name == wire.RouterName }
