package history

import (
	"fmt"
	"strconv"
)

// State is the content of one key, as far as it follows from the operations applied so far.
//
// Invariant: Version is at most the version of the last write, and equal to it if Exact is true. The
// versions of a key only increase, also after a deletion.
type State struct {
	Present bool   `json:"present"`
	Value   string `json:"value,omitempty"`
	Version uint64 `json:"version,omitempty"`
	Exact   bool   `json:"exact,omitempty"`

	// Number of applied writes with an open end that are interchangeable; see event.rank.
	puts, deletes, increments uint32
}

// String returns the state on one line.
func (s State) String() string {
	switch {
	case !s.Present && s.Version == 0:
		return "no entry"
	case !s.Present:
		return fmt.Sprintf("no entry, last version %d", s.Version)
	case s.Exact:
		return fmt.Sprintf("%s, version %d", short(s.Value), s.Version)
	}
	return fmt.Sprintf("%s, version above %d", short(s.Value), s.Version)
}

// event is an operation in the form that the model uses.
type event struct {
	*Op
	// certain is true if the operation has taken effect: its reply says so, or another client has seen its
	// effect.
	certain bool
	// rank orders interchangeable writes with open ends: all deletions, and all increments by the same
	// delta. Whichever takes effect first might as well have been called first, so the search needs to try
	// only one order. This leaves n+1 cases instead of 2ⁿ. -1: not ranked.
	rank int
}

// step applies e to s. It returns false if e cannot happen in s with the reply that it got; otherwise it
// returns the new state.
func step(s State, e event) (State, bool) {
	if !e.certain {
		return stepUncertain(s, e)
	}
	switch e.Kind {
	case Get:
		return s.observe(e.Found, e.Got, e.Version)
	case Put:
		return s.write(e.Value, e.Version)
	case Delete:
		if e.Found != s.Present {
			return s, false
		}
		if !e.Found {
			return s, true
		}
		return s.remove(e.Version)
	case CompareAndPut:
		if !e.Found {
			next, ok := s.hasVersion(e.Version)
			return next, ok && e.Version != e.Expect
		}
		next, ok := s.hasVersion(e.Expect)
		if !ok {
			return s, false
		}
		return next.write(e.Value, e.Version)
	case Increment:
		sum, ok := s.plus(e.Delta)
		if !ok || sum != e.Sum {
			return s, false
		}
		return s.write(formatInt(sum), e.Version)
	}
	return s, false
}

// stepUncertain applies a write that may have taken effect at any time, or never. This is always possible:
// a write that never happens is the same as one that happens after everything else.
func stepUncertain(s State, e event) (State, bool) {
	switch e.Kind {
	case Put:
		if !takeTurn(&s.puts, e.rank) {
			return s, false
		}
		return s.overwrite(e.Value), true
	case Delete:
		if !takeTurn(&s.deletes, e.rank) {
			return s, false
		}
		return s.remove(0)
	case CompareAndPut:
		if next, ok := s.hasVersion(e.Expect); ok {
			return next.overwrite(e.Value), true
		}
		return s, true // the version did not match
	case Increment:
		if !takeTurn(&s.increments, e.rank) {
			return s, false
		}
		if sum, ok := s.plus(e.Delta); ok {
			return s.overwrite(formatInt(sum)), true
		}
		return s, true // the increment was refused
	}
	return s, false
}

// takeTurn accepts ranked writes only in the order of their ranks.
func takeTurn(applied *uint32, rank int) bool {
	if rank < 0 {
		return true
	}
	if int(*applied) != rank {
		return false
	}
	*applied++
	return true
}

// observe applies a read.
func (s State) observe(found bool, value string, version uint64) (State, bool) {
	if found != s.Present || s.Value != value {
		return s, false
	}
	if !found || version == 0 {
		return s, true
	}
	return s.hasVersion(version)
}

// hasVersion reports whether the entry can have this version; 0 means no entry. If so, the new state has
// this version.
func (s State) hasVersion(version uint64) (State, bool) {
	if version == 0 || !s.Present {
		return s, version == 0 && !s.Present
	}
	if s.Exact {
		return s, s.Version == version
	}
	if version <= s.Version {
		return s, false
	}
	s.Version = version
	s.Exact = true
	return s, true
}

// write applies a write with a known effect. If its version is known, it must be above all earlier
// versions.
func (s State) write(value string, version uint64) (State, bool) {
	if version == 0 {
		return s.overwrite(value), true
	}
	return s.overwrite(value).hasVersion(version)
}

// overwrite applies a write with an unknown version.
func (s State) overwrite(value string) State {
	s.Present = true
	s.Value = value
	s.Exact = false
	return s
}

func (s State) remove(version uint64) (State, bool) {
	if version != 0 && version <= s.Version {
		return s, false
	}
	s.Present = false
	s.Value = ""
	s.Exact = false
	s.Version = max(s.Version, version)
	return s, true
}

// plus returns the value after an increment. It returns false if the current value is not an integer.
func (s State) plus(delta int64) (int64, bool) {
	if !s.Present {
		return delta, true
	}
	n, err := strconv.ParseInt(s.Value, 10, 64)
	return n + delta, err == nil
}
