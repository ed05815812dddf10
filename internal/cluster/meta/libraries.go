package meta

import "slices"

// Libraries are the libraries of functions (FUNCTION LOAD). Its content never changes: a command
// replaces all of it.
type Libraries struct {
	Revision uint64 // index of the command that has set them
	All      []Library
}

// Library is the source code of a library. This package does not interpret it.
type Library struct {
	Name string `json:"name"`
	Code []byte `json:"code"`
}

// SetLibraries replaces all libraries, if they are still those that the proposer has seen. The
// proposer must check the code.
type SetLibraries struct {
	Seen      uint64    `json:"seen"`      // revision of the current libraries; 0: there were never any
	Libraries []Library `json:"libraries"` // ascending by name
	// Replayed is set if they are those of a standby's source. A standby takes no others.
	Replayed bool `json:"replayed,omitempty"`
}

func (c *SetLibraries) apply(s *State) (bool, Result) {
	if c.Replayed != s.Standby() {
		return refuse(Invalid, "a standby takes the function libraries of its source, and no other cluster does")
	}
	var revision uint64
	if s.Libraries != nil {
		revision = s.Libraries.Revision
	}
	if c.Seen != revision {
		return refuse(Stale, "another client has changed the function libraries; try again")
	}
	l := &Libraries{s.Index, c.Libraries}
	if r := l.check(); r.Code != OK {
		return false, r
	}
	s.Libraries = l
	return true, Result{}
}

// ApplyAlone executes the command on a state that no group replicates, whose Index the caller has
// raised. Lookup finds its id afterwards.
func (c *SetLibraries) ApplyAlone(s *State, id RequestID) Result {
	_, r := c.apply(s)
	s.recordRequest(id, r)
	return r
}

func (l *Libraries) check() Result {
	size := 0
	for i, lib := range l.All {
		validName := lib.Name != "" && validText(lib.Name, maxLibraryName)
		inOrder := i == 0 || l.All[i-1].Name < lib.Name
		if !validName || !inOrder {
			return newResult(Invalid,
				"the function libraries are not in the order of their names, or a name is not text of 1 to %d bytes",
				maxLibraryName)
		}
		size += len(lib.Name) + len(lib.Code)
	}
	if len(l.All) > maxLibraries || size > maxLibrariesBytes {
		return newResult(LimitReached, "all function libraries together may have %d KiB, and there may be %d",
			maxLibrariesBytes>>10, maxLibraries)
	}
	return Result{}
}

// Clone returns the libraries as a list that the caller may change, ascending by name. l may be nil.
func (l *Libraries) Clone() []Library {
	if l == nil {
		return nil
	}
	return slices.Clone(l.All)
}
