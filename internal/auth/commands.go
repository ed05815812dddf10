package auth

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
)

// This file precomputes, from the command table, the data that permission checks need: the commands
// in each ACL category, and the access that each command requires to its keys. The table has a
// command.Spec for every command and subcommand, with a small numeric ID and Redis-style key
// specifications.
//
// The checks are made against a selector, which is one of a user's sets of allowed commands and key
// patterns.

// KeyUse is a set of key permissions, corresponding to the %R~ and %W~ rules. It describes both
// what a command requires and what a pattern grants. A command that only reveals metadata, such as
// EXISTS, requires the empty set, so either permission is sufficient.
type KeyUse uint8

// The key permissions.
const (
	UseRead KeyUse = 1 << iota
	UseWrite
	readWrite = UseRead | UseWrite
)

// useOf returns the permissions required by a key specification's flags, as listed by Redis's
// COMMAND INFO. For example, "RO access" requires UseRead, and "RW access update" requires both
// permissions.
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

// maxCommands is the maximum total number of commands and subcommands.
const maxCommands = 1024

// commandSet is a bit set of commands and subcommands, indexed by command ID. A variant of a
// command is treated as the command itself.
type commandSet [maxCommands / 64]uint64

func (s *commandSet) has(spec *command.Spec) bool {
	// The modulo never changes a valid index. It lets the compiler omit the bounds check.
	return s[uint(spec.ID)/64%(maxCommands/64)]>>(spec.ID%64)&1 != 0
}

func (s *commandSet) add(spec *command.Spec) { s[spec.ID/64] |= 1 << (spec.ID % 64) }

// put adds all the commands in other to s if present is true, and removes them otherwise.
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

// commandTable extends the command table with precomputed data for applying rules and checking
// permissions. It is immutable.
type commandTable struct {
	*command.Table
	categories map[string]*commandSet // by category name, including "all"
	// uses is indexed by command ID. It holds the permissions required for the command's first key
	// and for its remaining keys. If the requirement depends on the arguments, the entry is
	// readWrite.
	uses [][2]KeyUse
	// oneKey is indexed by KeyUse. It holds the commands whose only key is their first argument and
	// for which those permissions are sufficient.
	oneKey [readWrite + 1]commandSet
}

// newCommandTable builds a commandTable. It panics if table has more than maxCommands commands.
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
		// The flags can be precomputed only if they do not depend on the arguments, as they do for
		// SET with its GET option.
		if len(spec.KeySpecs) > 0 && spec.KeyFlagsOf == nil && spec.Variant == nil {
			uses = [2]KeyUse{useOf(spec.FlagsOfKey(nil, 0)), useOf(spec.FlagsOfKey(nil, 1))}
		}
		t.uses = append(t.uses, uses)
		oneKey := spec.OneKey() && (spec.Variant == nil || spec.Variant.OneKey()) && spec.FindDatabases == nil
		for use := range readWrite + 1 {
			// The command qualifies if it needs no permission beyond those in use.
			if oneKey && uses[0]&^use == 0 {
				t.oneKey[use].add(spec)
			}
		}
	}
	return t
}

// allowsKeyOf reports whether the selector grants the permissions that a request needs on its i-th
// key. It tries the precomputed worst case first, and examines the arguments only if that check
// fails. For example, the worst case for SET is readWrite, because its GET option returns the old
// value. A write-only pattern fails that check, but then passes the second one if the request has
// no GET option.
func (s *selector) allowsKeyOf(spec *command.Spec, args [][]byte, i int, key []byte) bool {
	worstCase := s.table.uses[spec.ID][min(i, 1)]
	if s.allowsKey(key, worstCase) {
		return true
	}
	return worstCase == readWrite && len(spec.KeySpecs) > 0 && s.allowsKey(key, useOf(spec.FlagsOfKey(args, i)))
}
