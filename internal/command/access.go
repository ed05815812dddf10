package command

import (
	"cmp"
	"slices"
	"strings"
)

// Access classifies a command by what it can affect. It determines which commands are written to
// the audit log, and which ones a read-only console rejects. It plays no part in user permissions,
// which package auth handles.
//
// If a Spec does not declare its Access, it is derived from the flags. Commands that the flags do
// not classify default to AccessAdmin.
type Access uint8

const (
	// AccessAdmin commands modify the server or affect all of its clients, such as CONFIG SET and
	// FLUSHALL.
	AccessAdmin Access = iota + 1
	// AccessInspect commands change nothing but reveal information meant for administrators, such
	// as CLIENT LIST.
	AccessInspect
	// AccessLibrary commands, such as FUNCTION LOAD, modify function libraries, which are shared by
	// all users regardless of the keys they work with.
	AccessLibrary
	// AccessWrite commands modify the keys, or publish to the channel, named in their arguments,
	// such as SET and PUBLISH.
	AccessWrite
	// AccessRun commands, such as EVAL and VEGA EXEC, run other commands, each of which is checked
	// separately.
	AccessRun
	// AccessRead commands change nothing outside their own connection, such as GET and SELECT.
	AccessRead
)

// defaultAccess derives the Access of a command that does not declare one.
func (s *Spec) defaultAccess() Access {
	switch {
	case s.Flags&FlagAdmin != 0:
		return AccessAdmin
	case s.Flags&FlagWrite != 0 && s.Keyed():
		return AccessWrite
	case s.Flags&FlagReadOnly != 0, len(s.Subs) > 0:
		return AccessRead
	}
	return AccessAdmin
}

// Changes reports whether a command with this access can change anything outside its connection.
func (a Access) Changes() bool { return a != AccessRead && a != AccessInspect }

// CheckedAs returns the command whose ACL rules apply to s. That is s itself unless
// Spec.PermissionsOf is set.
func (s *Spec) CheckedAs() *Spec { return cmp.Or(s.checkedAs, s) }

// redisCategories lists the ACL categories that are built into Redis, in Redis's order.
const redisCategories = `keyspace read write set sortedset list hash string bitmap hyperloglog geo
	stream pubsub admin fast slow blocking dangerous connection transaction scripting`

// categoriesOf derives a command's ACL categories from its flags, its group and Spec.Categories.
func (t *Table) categoriesOf(s *Spec, group Group) []string {
	inCategory := map[string]bool{
		"read":      s.Flags&FlagReadOnly != 0,
		"write":     s.Flags&FlagWrite != 0,
		"fast":      s.Flags&FlagFast != 0,
		"slow":      s.Flags&FlagFast == 0,
		"blocking":  s.Flags&FlagBlocking != 0,
		"admin":     s.Flags&FlagAdmin != 0,
		"dangerous": s.Flags&FlagAdmin != 0,
	}
	// A container, such as CLIENT, does not join its group's category; only its subcommands do.
	inCategory[group.Category] = len(s.Subs) == 0
	for _, name := range strings.Fields(s.Categories) {
		name, removed := strings.CutPrefix(name, "-")
		inCategory[name] = !removed
	}
	return slices.DeleteFunc(slices.Clone(t.categories), func(name string) bool { return !inCategory[name] })
}

// AllCategories returns the command's ACL categories, without the @ prefix. The caller must not
// modify the slice.
func (s *Spec) AllCategories() []string { return s.categories }

// InCategory reports whether the command belongs to the named ACL category. The name must not
// include the @ prefix.
func (s *Spec) InCategory(name string) bool { return slices.Contains(s.categories, name) }

// Categories returns the names of all ACL categories. The caller must not modify the slice.
func (t *Table) Categories() []string { return t.categories }

// NamesInCategory returns the full names of the commands in an ACL category, and reports whether
// the category exists.
func (t *Table) NamesInCategory(category string) (names []string, known bool) {
	for _, s := range t.byID {
		if len(s.Subs) == 0 && s.InCategory(category) {
			names = append(names, s.FullName())
		}
	}
	return names, slices.Contains(t.categories, category)
}
