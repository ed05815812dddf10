package command

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Access is what a command can do. It decides which commands the audit log has, and which ones a console
// that only reads refuses. The rights of users do not depend on it: see package auth.
// By default it follows from the flags. A command that they do not describe gets AccessAdmin.
type Access uint8

const (
	// AccessAdmin commands change the server, or concern all of its clients: CONFIG SET, FLUSHALL.
	AccessAdmin Access = iota + 1
	// AccessInspect commands change nothing, but show what is for administrators only: CLIENT LIST.
	AccessInspect
	// AccessLibrary commands change functions, which users of any keys may call: FUNCTION LOAD.
	AccessLibrary
	// AccessWrite commands change the keys, or send to the channel, that they name: SET, PUBLISH.
	AccessWrite
	// AccessRun commands run other commands, each of which is checked separately: EVAL, VEGA EXEC.
	AccessRun
	// AccessRead commands change nothing outside their own connection: GET, SELECT.
	AccessRead
)

// defaultAccess returns the access of a command that declares none.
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

// CheckedAs returns the command whose ACL rules count for this one: mostly itself. See Spec.RightsOf.
func (s *Spec) CheckedAs() *Spec { return cmp.Or(s.checkedAs, s) }

// Restricted returns the place of the command within the arguments of VEGA AS, or 0 if they are not valid.
func Restricted(args [][]byte) int {
	const before, least = 4, 3 // arguments before the counted ones, and of a command
	n, ok := resp.ParseInt(args[before-1])
	if !ok || n < 0 || n > int64(len(args)-before-least) {
		return 0
	}
	return before + int(n)
}

// redisCategories are the ACL categories that every Redis has, in its order.
const redisCategories = `keyspace read write set sortedset list hash string bitmap hyperloglog geo
	stream pubsub admin fast slow blocking dangerous connection transaction scripting`

// categoriesOf returns the ACL categories that follow from a command's flags, its group and
// Spec.Categories.
func (t *Table) categoriesOf(s *Spec, group Group) []string {
	has := map[string]bool{
		"read":      s.Flags&FlagReadOnly != 0,
		"write":     s.Flags&FlagWrite != 0,
		"fast":      s.Flags&FlagFast != 0,
		"slow":      s.Flags&FlagFast == 0,
		"blocking":  s.Flags&FlagBlocking != 0,
		"admin":     s.Flags&FlagAdmin != 0,
		"dangerous": s.Flags&FlagAdmin != 0,
	}
	has[group.Category] = len(s.Subs) == 0
	for _, name := range strings.Fields(s.Categories) {
		name, removed := strings.CutPrefix(name, "-")
		has[name] = !removed
	}
	return slices.DeleteFunc(slices.Clone(t.categories), func(name string) bool { return !has[name] })
}

// AllCategories returns the ACL categories of the command, without @. The slice must not be changed.
func (s *Spec) AllCategories() []string { return s.categories }

// InCategory reports whether the command belongs to an ACL category. The name has no @.
func (s *Spec) InCategory(name string) bool { return slices.Contains(s.categories, name) }

// Categories returns the names of all ACL categories. The slice must not be changed.
func (t *Table) Categories() []string { return t.categories }

// NamesInCategory returns the commands of a category; known is false if there is no such category.
func (t *Table) NamesInCategory(category string) (names []string, known bool) {
	for _, s := range t.byID {
		if len(s.Subs) == 0 && s.InCategory(category) {
			names = append(names, s.FullName())
		}
	}
	return names, slices.Contains(t.categories, category)
}
