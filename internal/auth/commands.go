package auth

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
)

// KeyUse is a set of the rights that a command needs for a key, as in the rules %R~ and %W~. It is empty
// for a command that shows only metadata, such as EXISTS: either right is then enough.
type KeyUse uint8

// The rights.
const (
	UseRead KeyUse = 1 << iota
	UseWrite
	readWrite = UseRead | UseWrite
)

// useOf returns the rights that the flags of a key ask for.
func useOf(flags string) (use KeyUse) {
	for flag := range strings.FieldsSeq(flags) {
		switch flag {
		case "access":
			use |= UseRead
		case "insert", "update", "delete":
			use |= UseWrite
		}
	}
	return use
}

// maxCommands limits the number of commands and subcommands.
const maxCommands = 1024

// commandSet is a set of commands and subcommands. A variant counts as its command.
type commandSet [maxCommands / 64]uint64

func (s *commandSet) has(spec *command.Spec) bool {
	return s[uint(spec.ID)/64%(maxCommands/64)]>>(spec.ID%64)&1 != 0
}

func (s *commandSet) add(spec *command.Spec) { s[spec.ID/64] |= 1 << (spec.ID % 64) }

// put adds the commands of another set, or removes them.
func (s *commandSet) put(other *commandSet, present bool) {
	for i := range s {
		s[i] &^= other[i]
		if present {
			s[i] |= other[i]
		}
	}
}

func (s *commandSet) intersect(other *commandSet) {
	for i := range s {
		s[i] &= other[i]
	}
}

// commandTable is the table of commands, with what rules need to know about them. It never changes.
type commandTable struct {
	*command.Table
	categories map[string]*commandSet // with "all"
	// uses has the rights for the first key and for the others, by ID. If they depend on the arguments,
	// it has both rights.
	uses [][2]KeyUse
	// oneKey has, for some rights, the commands whose only key is their first argument and needs no more.
	oneKey [readWrite + 1]commandSet
}

// newCommandTable panics if the table has more than maxCommands commands.
func newCommandTable(table *command.Table) *commandTable {
	t := &commandTable{Table: table, categories: map[string]*commandSet{"all": {}}}
	for _, name := range table.Categories() {
		t.categories[name] = &commandSet{}
	}
	for id := range table.MaxID() + 1 {
		spec := table.ByID(uint16(id))
		t.categories["all"].add(spec)
		for _, name := range spec.AllCategories() {
			t.categories[name].add(spec)
		}
		uses := [2]KeyUse{readWrite, readWrite}
		if len(spec.KeySpecs) > 0 && spec.KeyFlagsOf == nil && spec.Variant == nil {
			uses = [2]KeyUse{useOf(spec.FlagsOfKey(nil, 0)), useOf(spec.FlagsOfKey(nil, 1))}
		}
		t.uses = append(t.uses, uses)
		oneKey := spec.OneKey() && (spec.Variant == nil || spec.Variant.OneKey()) && spec.FindDatabases == nil
		for rights := range readWrite + 1 {
			if oneKey && uses[0]&^rights == 0 {
				t.oneKey[rights].add(spec)
			}
		}
	}
	return t
}

// allowsKeyOf reports whether the selector has the rights that a request needs for its i-th key.
func (s *selector) allowsKeyOf(spec *command.Spec, args [][]byte, i int, key []byte) bool {
	enough := s.table.uses[spec.ID][min(i, 1)]
	if s.allowsKey(key, enough) {
		return true
	}
	return enough == readWrite && len(spec.KeySpecs) > 0 && s.allowsKey(key, useOf(spec.FlagsOfKey(args, i)))
}
