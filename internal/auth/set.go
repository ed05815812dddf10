package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// userSet is a set of users, keyed by name.
type userSet map[string]*User

func (s userSet) sorted() []*User {
	return slices.SortedFunc(maps.Values(s), func(a, b *User) int { return strings.Compare(a.Name, b.Name) })
}

// set stores u under name, or removes the name if u is nil.
func (s userSet) set(name string, u *User) {
	if u == nil {
		delete(s, name)
	} else {
		s[name] = u
	}
}

// String returns the users in ACL file format, with all passwords hashed.
func (s userSet) String() string {
	var text strings.Builder
	for _, u := range s.sorted() {
		text.WriteString(joinWords(u.words()) + "\n")
	}
	return text.String()
}

// open reports whether clients can connect without logging in, that is, whether the default user is
// enabled and does not require a password.
func (s userSet) open() bool {
	u := s[DefaultName]
	return u != nil && u.enabled && u.noPassword
}

// unprotected reports whether s matches an unconfigured server, whose only user is the default
// user, with full permissions and no password.
func (s userSet) unprotected() bool { return len(s) == 1 && s.open() && s[DefaultName].Unrestricted() }

// hasAdministrator reports whether at least one user can log in and change the users.
func (s userSet) hasAdministrator() bool {
	for _, u := range s {
		if u.CanLogIn() && u.MayAdmin() {
			return true
		}
	}
	return false
}

// replacedBy compares s with next, which shares its unchanged users with s. It returns the users
// that only s holds and those that only next holds. A user who has been modified is in both.
func (s userSet) replacedBy(next userSet) (removed, added userSet) {
	removed = userSet{}
	added = userSet{}
	for name, u := range next {
		if before := s[name]; u != before {
			removed.set(name, before)
			added[name] = u
		}
	}
	// The counts show whether any user has been deleted, which usually saves a second pass.
	if len(s)-len(removed) > len(next)-len(added) {
		for name, u := range s {
			if next[name] == nil {
				removed[name] = u
			}
		}
	}
	return removed, added
}

// differing returns the sorted names of the users that differ between the two sets or appear in
// only one of them.
func (s userSet) differing(other userSet) (names []string) {
	for name, u := range s {
		if !u.equal(other[name]) {
			names = append(names, name)
		}
	}
	for name := range other {
		if s[name] == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// linesNotIn returns the lines of document that other does not contain. Both are stored documents.
func linesNotIn(document, other string) string {
	inOther := map[string]bool{}
	for line := range strings.Lines(other) {
		inOther[line] = true
	}
	var text strings.Builder
	for line := range strings.Lines(document) {
		if !inOther[line] {
			text.WriteString(line)
		}
	}
	return text.String()
}

// DifferingUsers compares two documents returned by Manager.Document. It returns a human-readable
// list of the users whose permissions or password hashes differ, or who appear in only one
// document. If there are no such users, it returns "none".
func DifferingUsers(document, other string) string {
	var names []string
	for line := range strings.Lines(linesNotIn(document, other) + linesNotIn(other, document)) {
		// Each line begins with "user NAME", unless it is a note.
		if words, _ := splitWords(line); len(words) > 1 {
			names = append(names, words[1])
		}
	}
	slices.Sort(names)
	return shortList(slices.Compact(names))
}

// changesTo describes the changes that turn s into next, for example "add ann, remove bob". The
// description contains no secrets.
func (s userSet) changesTo(next userSet) string {
	var changes []string
	for _, name := range s.differing(next) {
		verb := "change the credentials and permissions of "
		switch before, after := s[name], next[name]; {
		case before == nil:
			verb = "add "
		case after == nil:
			verb = "remove "
		case before.enabled && !after.enabled:
			verb = "disable "
		case before.perms == after.perms:
			verb = "change the credentials of "
		case before.sameLogin(after.credentials):
			verb = "change the permissions of "
		}
		changes = append(changes, verb+name)
	}
	return shortList(changes)
}

// summary lists the users who can log in.
func (s userSet) summary() string {
	var names []string
	for _, u := range s.sorted() {
		if u.CanLogIn() && u.noPassword {
			names = append(names, u.Name+" (no password)")
		} else if u.CanLogIn() {
			names = append(names, u.Name)
		}
	}
	return shortList(names)
}

// shortList joins items with commas, truncating the list so that it fits on one log line. It
// returns "none" for an empty list.
func shortList(items []string) string {
	const limit = 30
	switch {
	case len(items) == 0:
		return "none"
	case len(items) > limit:
		return fmt.Sprintf("%s, and %d more", strings.Join(items[:limit], ", "), len(items)-limit)
	}
	return strings.Join(items, ", ")
}
