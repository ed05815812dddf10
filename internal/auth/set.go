package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// userSet has users by their names.
type userSet map[string]*User

func (s userSet) sorted() []*User {
	return slices.SortedFunc(maps.Values(s), func(a, b *User) int { return strings.Compare(a.Name, b.Name) })
}

// String returns the users as an ACL file without passwords in clear text. A cluster stores this text.
func (s userSet) String() string {
	var text strings.Builder
	for _, u := range s.sorted() {
		text.WriteString(joinWords(u.words()) + "\n")
	}
	return text.String()
}

// open reports whether a client can work without a login.
func (s userSet) open() bool {
	u := s[DefaultName]
	return u != nil && u.enabled && u.noPassword
}

// unprotected reports whether these are the users of a server without any setting: only default, with
// all rights and no password.
func (s userSet) unprotected() bool { return len(s) == 1 && s.open() && s[DefaultName].Unrestricted() }

// hasAdministrator reports whether some user can log in and change the users.
func (s userSet) hasAdministrator() bool {
	return slices.ContainsFunc(s.sorted(), func(u *User) bool { return u.CanLogIn() && u.MayAdmin() })
}

// differing returns the sorted names of the users that are not equal in both sets.
func (s userSet) differing(other userSet) (names []string) {
	for name, u := range s {
		if other[name] == nil || other[name].Line() != u.Line() {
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

// differingLines is differing for two results of String, which it need not parse.
func differingLines(document, other string) (names []string) {
	count := map[string]int{}
	for line := range strings.Lines(document + other) {
		count[line]++
	}
	for line, n := range count {
		if words, _ := splitWords(line); n == 1 && len(words) > 1 {
			names = append(names, words[1])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// DifferingUsers names the users whose rights or password hashes differ between two results of
// Manager.Document, or who are in only one. It returns "none" if there are no such users.
func DifferingUsers(document, other string) string { return shortList(differingLines(document, other)) }

// changesTo describes the step to other users, without a secret. Example: "add ann, remove bob".
func (s userSet) changesTo(next userSet) string {
	var changes []string
	for _, name := range s.differing(next) {
		verb := "change the login and the rights of "
		switch was, now := s[name], next[name]; {
		case was == nil:
			verb = "add "
		case now == nil:
			verb = "remove "
		case was.enabled && !now.enabled:
			verb = "turn off "
		case was.rights == now.rights:
			verb = "change the login of "
		case was.sameLogin(now.credentials):
			verb = "change the rights of "
		}
		changes = append(changes, verb+name)
	}
	return shortList(changes)
}

// summary names the users who can log in.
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

// shortList joins as many items as fit into a line of the log.
func shortList(items []string) string {
	const most = 30
	switch {
	case len(items) == 0:
		return "none"
	case len(items) > most:
		return fmt.Sprintf("%s, and %d more", strings.Join(items[:most], ", "), len(items)-most)
	}
	return strings.Join(items, ", ")
}
