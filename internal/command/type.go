package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Type describes a data type, such as hashes or JSON documents, together with its commands. Each
// data type's package under types exports one Type, and types.Table lists them all.
//
// Depending on its Kind, a type is either a blob or a collection (see store.IsBlob). A blob is a
// single sequence of bytes, which the log, snapshots and Raft treat like a string. Commands read it
// with Call.Blob and modify it with Call.PutBlob and Call.EditBlob. A collection is accessed
// through store.Collection. With these APIs, the cost of a command depends only on the parts of the
// value that it uses, even inside a script. Only Call.Entry and Call.String may copy an entire
// value.
type Type struct {
	// Kind identifies the type in logs and snapshots, so it must never change.
	Kind uint8
	// Introduced is the cluster version that added the type, or 0 if it has always existed. The
	// type's commands must declare the same version.
	Introduced clusterversion.Version
	// Name is the type's name as returned by TYPE. It is also used by SCAN, INFO and the console.
	Name string
	// EventClass is the letter that selects the type's events in notify-keyspace-events.
	EventClass byte
	// StoreEvent is the keyspace event, such as "hset", that is emitted when an entire value
	// arrives from another partition.
	StoreEvent string

	Family

	// Encoding returns the reply to OBJECT ENCODING.
	Encoding func(e *store.Entry) string

	// Format is the type that represents these values in Redis RDB files and DUMP payloads. If it
	// is rdb.Module, Name must be the name of the module type.
	Format rdb.Type
	// Dump converts a value to Format. The result may alias the entry.
	Dump func(e *store.Entry) rdb.Value
	// DumpParts is like Dump, for a collection that is not held in memory. The result reads the
	// elements again while it is being encoded, and the caller must call release afterward.
	// DumpParts is nil for types whose values cannot exceed max-value-bytes.
	DumpParts func(elements store.Elements) (v rdb.Value, release func())
	// RestoreBlob converts a value in Format to a blob. The value comes from a client, so
	// RestoreBlob must validate it. It is set only for blob types.
	RestoreBlob func(v *rdb.Value) ([]byte, error)
	// RestoreCollection fills an empty collection from v, skipping elements that have expired as of
	// now, in Unix milliseconds. It may use scratch as temporary memory. It is set only for
	// collection types.
	RestoreCollection func(to *store.Collection, v *rdb.Value, now int64, scratch *store.StreamElements)
	// Equal, if not nil, compares two values in Format. It is for types for which rdb.Value.Equal
	// is too strict.
	Equal func(a, b *rdb.Value) bool
	// Decode, if not nil, validates a value and returns the elements to pass to RestoreCollection.
	// It is for collection types whose Format is not a list of elements.
	Decode func(v *rdb.Value) ([]rdb.Element, error)
	// RestoredBytes returns the number of bytes that a restored value counts against Limits.Growth.
	// If it is nil, the total size of the value's text and elements is used.
	RestoredBytes func(v *rdb.Value) int

	Preview Preview
}

// Family is a set of commands that are defined together, such as all commands of one data type.
type Family struct {
	// Groups declares the values of Spec.Group that this family introduces.
	Groups   []Group
	Commands []*Spec
}

// Group is a group of commands, as in COMMAND DOCS.
type Group struct {
	Name     string
	Title    string // the heading in docs/commands.md
	Category string // ACL category shared by all of its commands, or empty
}

// InGroup concatenates lists of commands, and sets Spec.Group to name for each command that has no
// group yet.
func InGroup(name string, lists ...[]*Spec) []*Spec {
	specs := slices.Concat(lists...)
	for _, s := range specs {
		s.Group = cmp.Or(s.Group, name)
	}
	return specs
}

// Preview describes how the console displays values of a type.
type Preview struct {
	// Label is the name that the console shows for the type, if its Name would be hard to read.
	Label string
	// Size is the command, including any subcommand, that returns the size of a value. Unit is the
	// name of what it counts, such as "element", and Units is the plural. Both are empty if it
	// counts bytes.
	Size, Unit, Units string
	// Summary is an optional command, such as BF.INFO, that returns a value's properties as
	// name-value pairs. The console displays them for types whose elements it cannot list.
	Summary string
	// Text is an optional command, such as JSON.GET, that returns the entire value as text.
	Text string
}

// check returns an error if a required field is missing.
func (t *Type) check() error {
	blob := store.IsBlob(t.Kind)
	for _, part := range []struct {
		name    string
		present bool
	}{
		{"a Kind below store.Kinds", t.Kind < store.Kinds},
		{"Name", t.Name != ""},
		{"EventClass", t.EventClass != 0},
		{"StoreEvent", t.StoreEvent != ""},
		{"Groups", len(t.Groups) > 0},
		{"Commands", len(t.Commands) > 0},
		{"Encoding", t.Encoding != nil},
		{"a Format", t.Format != rdb.String || t.Kind == store.KindString},
		{"Dump", t.Dump != nil},
		{"RestoreBlob", !blob || t.RestoreBlob != nil},
		{"RestoreCollection", blob || t.RestoreCollection != nil},
		{"Preview.Size", t.Preview.Size != ""},
	} {
		if !part.present {
			return fmt.Errorf("type %q is missing %s", t.Name, part.name)
		}
	}
	return nil
}

// Types returns all data types. The caller must not modify the slice.
func (t *Table) Types() []*Type { return t.types }

// TypeOf returns the type with the given kind, or nil if this release does not know the kind.
func (t *Table) TypeOf(kind uint8) *Type {
	if kind >= store.Kinds {
		return nil
	}
	return t.byKind[kind]
}

// TypeNamed returns the type with the given name, ignoring case, or nil if there is none.
func (t *Table) TypeNamed(name []byte) *Type {
	for _, typ := range t.types {
		if strings.EqualFold(string(name), typ.Name) {
			return typ
		}
	}
	return nil
}

// TypeName returns the name that the TYPE command reports for a kind.
func (t *Table) TypeName(kind uint8) string {
	if typ := t.TypeOf(kind); typ != nil {
		return typ.Name
	}
	return "unknown"
}
