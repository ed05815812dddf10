package config

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// Errors returned by Live.Set for a setting that does not exist or cannot be changed at run time.
var (
	ErrUnknown = errors.New("unknown setting")
	ErrFixed   = errors.New("cannot be changed while the server is running")
)

// Pair is a setting's name and value, as used by CONFIG GET and CONFIG SET.
type Pair struct{ Name, Value string }

// Live holds the settings of a running server. CONFIG SET replaces the settings as a whole instead
// of modifying them in place, so readers see a consistent snapshot without locking.
type Live struct {
	current atomic.Pointer[Server]
	mu      sync.Mutex // serializes calls to Set, so that no update is lost
}

// NewLive returns a Live that holds c. The caller must already have validated c.
func NewLive(c Server) *Live {
	l := &Live{}
	l.current.Store(&c)
	return l
}

// Current returns the current settings. The caller must not modify them.
func (l *Live) Current() *Server { return l.current.Load() }

// WhileUnchanged calls f with the current settings and blocks any changes until f returns. It
// returns the error from f.
func (l *Live) WhileUnchanged(f func(current *Server) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return f(l.current.Load())
}

// Set atomically applies pairs, so that either all of the settings change or none do. It accepts
// both VegaDB and Redis names. If a pair is rejected, Set returns its name as the caller spelled
// it, and an error that wraps ErrUnknown, ErrFixed or a *ValueError.
//
// If apply is not nil, Set calls it with the old and new settings before publishing them, while
// other calls to Set are blocked. If apply returns an error, the settings are left unchanged.
func (l *Live) Set(pairs []Pair, apply func(old, updated *Server) error) (name string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.current.Load()
	updated := *old
	for _, p := range pairs {
		if s := Lookup(p.Name); s != nil && !s.Runtime {
			return p.Name, fmt.Errorf("%s: %w", p.Name, ErrFixed)
		}
		if err := SetParameter(&updated, p.Name, p.Value); err != nil {
			return p.Name, err
		}
		name = p.Name
	}
	updated.refitOutputLimit()
	if err := updated.Validate(); err != nil {
		return name, err
	}
	if apply != nil {
		if err := apply(old, &updated); err != nil {
			return name, err
		}
	}
	l.current.Store(&updated)
	return "", nil
}
