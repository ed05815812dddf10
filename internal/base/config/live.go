package config

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// Errors of Live.Set for a name that does not exist or cannot be changed.
var (
	ErrUnknown = errors.New("unknown setting")
	ErrFixed   = errors.New("cannot be changed while the server runs")
)

// Pair is the name and the value of a setting, as in CONFIG GET and CONFIG SET.
type Pair struct{ Name, Value string }

// Live holds the settings of a running server. Readers get a consistent copy without a lock; CONFIG SET
// replaces the whole copy.
type Live struct {
	current atomic.Pointer[Server]
	mu      sync.Mutex // one Set at a time, so that no change is lost
}

// NewLive returns a Live with the settings c, which the caller has validated.
func NewLive(c Server) *Live {
	l := &Live{}
	l.current.Store(&c)
	return l
}

// Current returns the current settings. The caller must not change the result.
func (l *Live) Current() *Server { return l.current.Load() }

// WhileUnchanged calls f with the current settings, which do not change until f returns. It returns f's error.
func (l *Live) WhileUnchanged(f func(now *Server) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return f(l.current.Load())
}

// Set changes all of pairs or none. It accepts Redis names too. An error wraps ErrUnknown, ErrFixed or a
// *ValueError, and name is the name of the pair that caused it, as in pairs.
//
// If apply is not nil, Set calls it with the old and the new settings. No other Set runs at the same time.
// If apply returns an error, nothing changes.
func (l *Live) Set(pairs []Pair, apply func(old, now *Server) error) (name string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.current.Load()
	now := *old
	for _, p := range pairs {
		if s := Lookup(p.Name); s != nil && !s.Runtime {
			return p.Name, fmt.Errorf("%s: %w", p.Name, ErrFixed)
		}
		if err := SetParameter(&now, p.Name, p.Value); err != nil {
			return p.Name, err
		}
		name = p.Name
	}
	if err := now.Validate(); err != nil {
		return name, err
	}
	if apply != nil {
		if err := apply(old, &now); err != nil {
			return name, err
		}
	}
	l.current.Store(&now)
	return "", nil
}
