package meta

import "slices"

// This file stores Redis function libraries in the State that the meta group, a Raft group that
// includes every node, replicates across the cluster. To change them, a node reads the current
// list, edits a copy, and proposes the whole list in a SetLibraries command. Every node then calls
// the command's apply method, which reports whether the state changed.

// Libraries holds the function libraries loaded with FUNCTION LOAD. It is immutable: SetLibraries
// replaces the whole value.
type Libraries struct {
	Revision uint64 // log index of the command that set the libraries
	All      []Library
}

// Library holds the name and source code of a function library. This package does not interpret the
// code.
type Library struct {
	Name string `json:"name"`
	Code []byte `json:"code"`
}

// SetLibraries replaces all function libraries, provided that they have not changed since the
// proposer read them (compare-and-swap). The proposer is responsible for validating the code.
type SetLibraries struct {
	Seen      uint64    `json:"seen"`      // expected revision; 0 if libraries have never been set
	Libraries []Library `json:"libraries"` // sorted by name
	// Replayed is true if this cluster is a standby, a read-only copy that follows another cluster,
	// and the libraries were copied from that cluster. A standby accepts only replayed libraries,
	// and other clusters never accept them.
	Replayed bool `json:"replayed,omitempty"`
}

func (c *SetLibraries) apply(s *State) (bool, Result) {
	if c.Replayed != s.Standby() {
		return reject(Invalid, "a standby accepts function libraries only from its source, and other "+
			"clusters never do")
	}
	if c.Seen != s.Libraries.revision() {
		return reject(Stale, "another client has changed the function libraries; try again")
	}
	l := &Libraries{s.Index, c.Libraries}
	if r := l.check(); r.Code != OK {
		return false, r
	}
	s.Libraries = l
	return true, Result{}
}

// ApplyAlone executes the command on a state that is not replicated by a meta group. The caller
// must advance s.Index first. Afterward, Lookup finds the result under id.
func (c *SetLibraries) ApplyAlone(s *State, id RequestID) Result {
	_, r := c.apply(s)
	s.recordRequest(id, r)
	return r
}

// Check returns the result with which the meta group would reject the libraries themselves, whatever
// its state. The result's Code is OK if they are valid.
func (c *SetLibraries) Check() Result { return (&Libraries{All: c.Libraries}).check() }

// revision returns 0 if l is nil.
func (l *Libraries) revision() uint64 {
	if l == nil {
		return 0
	}
	return l.Revision
}

// check verifies that the libraries have valid names, are sorted, and fit within the size limits.
func (l *Libraries) check() Result {
	size := 0
	for i, lib := range l.All {
		validName := lib.Name != "" && validText(lib.Name, maxLibraryName)
		inOrder := i == 0 || l.All[i-1].Name < lib.Name
		if !validName || !inOrder {
			return newResult(Invalid,
				"the function libraries are not sorted by name, or a name is not 1 to %d bytes of text; "+
					"nothing was changed", maxLibraryName)
		}
		size += len(lib.Name) + len(lib.Code)
	}
	if len(l.All) > maxLibraries || size > maxLibrariesBytes {
		return newResult(LimitReached,
			"function libraries are limited to %d KiB in total and to %d libraries; nothing was changed",
			maxLibrariesBytes>>10, maxLibraries)
	}
	return Result{}
}

// Clone returns a copy of the list of libraries, sorted by name, that the caller may modify. l may
// be nil.
func (l *Libraries) Clone() []Library {
	if l == nil {
		return nil
	}
	return slices.Clone(l.All)
}
