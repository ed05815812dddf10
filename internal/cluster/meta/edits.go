package meta

import (
	"bytes"
	"slices"
)

// This file defines the compact forms of SetUsers and SetLibraries. A change to one user or library
// logs only what differs, so that its entry does not grow with the others. An edit keeps the start
// (Head) and the end (Tail) of the revision that the proposer has seen, and replaces the rest.

// EditUsers is like SetUsers, but Document replaces only the middle of the current document. Head
// and Tail are in bytes.
type EditUsers struct {
	SetUsers
	Head int `json:"head"`
	Tail int `json:"tail"`
}

func (c *EditUsers) apply(s *State) (bool, Result) {
	whole := c.SetUsers
	if c.Seen == s.UsersRevision { // otherwise SetUsers rejects the command
		old := s.UsersDoc
		if !canKeep(c.Head, c.Tail, len(old)) {
			return reject(Invalid, "the edit keeps more than the users document contains")
		}
		whole.Document = old[:c.Head] + c.Document + old[len(old)-c.Tail:]
	}
	return whole.apply(s)
}

// EditLibraries is like SetLibraries, but Libraries replaces only the middle of the current list.
// Head and Tail are numbers of libraries.
type EditLibraries struct {
	SetLibraries
	Head int `json:"head"`
	Tail int `json:"tail"`
}

// AsEdit returns the equivalent edit of seen, the libraries whose revision is c.Seen.
func (c *SetLibraries) AsEdit(seen *Libraries) *EditLibraries {
	old, all := seen.Clone(), c.Libraries
	e := &EditLibraries{SetLibraries: *c}
	shorter := min(len(old), len(all))
	for e.Head < shorter && old[e.Head].Equal(all[e.Head]) {
		e.Head++
	}
	for e.Head+e.Tail < shorter && old[len(old)-1-e.Tail].Equal(all[len(all)-1-e.Tail]) {
		e.Tail++
	}
	e.Libraries = all[e.Head : len(all)-e.Tail]
	return e
}

// Equal reports whether two libraries have the same name and code.
func (l Library) Equal(other Library) bool {
	return l.Name == other.Name && bytes.Equal(l.Code, other.Code)
}

func (c *EditLibraries) apply(s *State) (bool, Result) {
	whole := c.SetLibraries
	if c.Seen == s.Libraries.revision() { // otherwise SetLibraries rejects the command
		old := s.Libraries.Clone()
		if !canKeep(c.Head, c.Tail, len(old)) {
			return reject(Invalid, "the edit keeps more function libraries than there are")
		}
		whole.Libraries = slices.Concat(old[:c.Head], c.Libraries, old[len(old)-c.Tail:])
	}
	return whole.apply(s)
}

// canKeep reports whether a sequence of the given length has a separate head and tail of those sizes.
func canKeep(head, tail, length int) bool { return head >= 0 && tail >= 0 && head <= length-tail }
