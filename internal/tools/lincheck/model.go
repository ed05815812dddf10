package lincheck

import (
	"fmt"
	"strconv"
)

// This file defines the sequential model of one key. The linearizability search tries possible
// orders of a history's operations, and calls step to find out whether each operation could have
// received its recorded reply at that point. A write whose outcome is unknown is open-ended: it may
// take effect at any time after its call, or never.

// State is the model's view of one key after the operations that have been applied so far.
//
// Some replies do not include a version, so Version is in general only a lower bound on the version
// of the last write. If Exact is true, it is the actual version. A key's versions always increase,
// even across a deletion.
type State struct {
	Present bool   `json:"present"`
	Value   string `json:"value,omitempty"`
	Version uint64 `json:"version,omitempty"`
	Exact   bool   `json:"exact,omitempty"`

	// These fields count the interchangeable open-ended writes of each kind that have been applied.
	// See event.rank.
	puts, deletes, increments uint32
}

// String returns a one-line description of the state.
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

// An event is an operation that has been prepared for the search.
type event struct {
	*Op
	// certain is true if the operation is known to have taken effect, either from its own reply or
	// because a client observed its effect.
	certain bool
	// rank imposes an order on open-ended writes that are interchangeable, such as all deletes, or
	// all increments by the same delta. Since it makes no difference which of them takes effect
	// first, the search only tries them in call order. For n such writes, this leaves n+1 cases
	// instead of 2ⁿ. The rank is -1 for all other events.
	rank int
}

// step applies e to s and returns the new state. It returns false if e could not have produced its
// recorded reply in state s.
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
			// The reply was a mismatch. It reports the current version, which must differ from the
			// expected one.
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

// stepUncertain applies a write whose outcome is unknown. There is no reply to check, so it fails
// only if a ranked write is out of order. A write that never took effect needs no special case,
// because it is indistinguishable from one that took effect after all other operations.
func stepUncertain(s State, e event) (State, bool) {
	switch e.Kind {
	case Put:
		if !applyInOrder(&s.puts, e.rank) {
			return s, false
		}
		return s.overwrite(e.Value), true
	case Delete:
		if !applyInOrder(&s.deletes, e.rank) {
			return s, false
		}
		return s.remove(0)
	case CompareAndPut:
		if next, ok := s.hasVersion(e.Expect); ok {
			return next.overwrite(e.Value), true
		}
		return s, true // the version did not match
	case Increment:
		if !applyInOrder(&s.increments, e.rank) {
			return s, false
		}
		if sum, ok := s.plus(e.Delta); ok {
			return s.overwrite(formatInt(sum)), true
		}
		return s, true // the increment was rejected
	}
	return s, false
}

// applyInOrder reports whether a write with the given rank may be applied next and, if so, counts
// it in *applied. An unranked write may always be applied.
func applyInOrder(applied *uint32, rank int) bool {
	if rank < 0 {
		return true
	}
	if int(*applied) != rank {
		return false
	}
	*applied++
	return true
}

// observe applies a read, and reports whether its result is consistent with s.
func (s State) observe(found bool, value string, version uint64) (State, bool) {
	if found != s.Present || s.Value != value {
		return s, false
	}
	if !found || version == 0 {
		return s, true
	}
	return s.hasVersion(version)
}

// hasVersion reports whether the entry could have the given version, where 0 stands for no entry.
// If it could, the returned state is pinned to exactly that version.
func (s State) hasVersion(version uint64) (State, bool) {
	if version == 0 || !s.Present {
		return s, version == 0 && !s.Present
	}
	if s.Exact {
		return s, s.Version == version
	}
	// The last write's version is unknown, but it must be strictly greater than s.Version.
	if version <= s.Version {
		return s, false
	}
	s.Version = version
	s.Exact = true
	return s, true
}

// write applies a write that is known to have taken effect. A nonzero version must be greater than
// all earlier versions.
func (s State) write(value string, version uint64) (State, bool) {
	if version == 0 {
		return s.overwrite(value), true
	}
	return s.overwrite(value).hasVersion(version)
}

// overwrite applies a write whose version is unknown.
func (s State) overwrite(value string) State {
	s.Present = true
	s.Value = value
	s.Exact = false
	return s
}

// remove applies a delete. A nonzero version must be greater than all earlier versions.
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
