package command

import (
	"slices"
	"strings"
)

// redisCategories returns the ACL categories that every Redis has, in its order.
func redisCategories() []string {
	return strings.Fields(`keyspace read write set sortedset list hash string bitmap hyperloglog geo
		stream pubsub admin fast slow blocking dangerous connection transaction scripting`)
}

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
