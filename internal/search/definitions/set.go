package definitions

import (
	"bytes"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// A Set holds the search index definitions of one database, in creation order. It is stored as the
// value of a single reserved key; see the package documentation for the format.
type Set []Index

// Index is the definition of one index. Create it with NewIndex.
type Index struct {
	Name    string
	Aliases []string
	// args stays encoded, because a command reads all definitions but needs only one of them.
	args []byte
	// parsed is the schema as of the last FT.ALTER in this Set, or nil.
	parsed *schema.Schema
}

// NewIndex returns a definition without aliases. args are the FT.CREATE arguments, as schema.Parse
// accepts them.
func NewIndex(name string, args []string) *Index {
	return &Index{Name: name, args: varint.AppendStrings(nil, args)}
}

// Args returns a copy of the index's FT.CREATE arguments.
func (x *Index) Args() []string { return (&varint.Reader{Unread: x.args}).Strings() }

// appendArgs appends arguments without decoding the existing ones.
func (x *Index) appendArgs(added []string) {
	old := varint.Reader{Unread: x.args}
	count := old.Number() + uint64(len(added))
	x.args = append(varint.Append(nil, count), old.Unread...)
	for _, arg := range added {
		x.args = varint.AppendBytes(x.args, arg)
	}
}

var errCorrupt = resp.Errf("the search index definitions are corrupt: an administrator must delete the key %s",
	database.IndexKeyName)

// Decode parses a value that starts with database.DefinitionsMark. A nil value decodes to an empty
// Set. The result does not share memory with value.
func Decode(value []byte) (Set, error) {
	r := varint.Reader{Unread: bytes.Clone(bytes.TrimPrefix(value, []byte(database.DefinitionsMark)))}
	var set Set
	for len(r.Unread) > 0 {
		name := string(r.Bytes())
		start := r.Unread
		for range r.Count(1) {
			r.Bytes()
		}
		args := start[:len(start)-len(r.Unread)]
		set = append(set, Index{Name: name, args: args, Aliases: r.Strings()})
	}
	if r.Failed {
		return nil, errCorrupt
	}
	return set, nil
}

// Encode serializes s in the format that Decode parses.
func (s Set) Encode() []byte {
	size := len(database.DefinitionsMark)
	for _, x := range s {
		size += len(x.Name) + len(x.args) + 2 // exact if the name is short and has no aliases
	}
	value := append(make([]byte, 0, size), database.DefinitionsMark...)
	for _, x := range s {
		value = varint.AppendStrings(x.Append(value), x.Aliases)
	}
	return value
}

// Append appends the encoded name and arguments to dst. Together they identify the index.
func (x *Index) Append(dst []byte) []byte {
	return append(varint.AppendBytes(dst, x.Name), x.args...)
}

// Find returns the index with the given name or, failing that, the index with that alias. It
// returns nil if neither exists.
func (s Set) Find(name string) *Index {
	if x := s.byName(name); x != nil {
		return x
	}
	return s.byAlias(name)
}

func (s Set) byName(name string) *Index {
	return s.first(func(x *Index) bool { return x.Name == name })
}

func (s Set) byAlias(alias string) *Index {
	return s.first(func(x *Index) bool { return slices.Contains(x.Aliases, alias) })
}

func (s Set) first(matches func(*Index) bool) *Index {
	for i := range s {
		if matches(&s[i]) {
			return &s[i]
		}
	}
	return nil
}

// Equal reports whether two indexes have the same name and arguments. It ignores aliases.
func (x *Index) Equal(other *Index) bool {
	return x.Name == other.Name && bytes.Equal(x.args, other.args)
}

// IsUnknown reports whether err was created by Unknown.
func IsUnknown(err error) bool {
	reply, ok := errors.AsType[*resp.Error](err)
	return ok && reply.Code == "Unknown"
}

// Unknown returns the error for a nonexistent index. The message combines several phrases because
// different client libraries look for different ones.
func Unknown(name string) error {
	const maxNameBytes = 128
	return resp.Errorf("Unknown", "index name: no such index (Index not found: %s)",
		name[:min(len(name), maxNameBytes)])
}
