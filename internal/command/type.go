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

// Type is a data type. Each folder in package types exports one, and types.Table lists them.
//
// A type is a blob or a collection, by its Kind (see store.IsBlob). A blob is one run of bytes, which
// commands read with Call.Blob and change with Call.PutBlob and Call.EditBlob. The log, snapshots and
// Raft treat it like a string. Through these methods and store.Collection, a command costs only as much as
// the parts that it uses, also in a script. Only Call.Entry and Call.String may copy a whole value.
type Type struct {
	// Kind is the number of the type in logs and snapshots, so it never changes.
	Kind uint8
	// Introduced is the cluster version that added the type; 0: the first. Its commands need it too.
	Introduced clusterversion.Version
	// Name is the reply of TYPE. SCAN, INFO and the console use it too.
	Name string
	// EventClass is the letter of the type's events in notify-keyspace-events.
	EventClass byte
	// StoreEvent is the event for a whole value that arrives from another partition, such as "hset".
	StoreEvent string

	Family

	// Encoding returns the reply of OBJECT ENCODING.
	Encoding func(e *store.Entry) string

	// Format is the type of the values in Redis's snapshots and in the payloads of DUMP. For
	// rdb.Module, Name is the name of the module's type.
	Format rdb.Type
	// Dump converts a value to this format. The result may refer to the entry.
	Dump func(e *store.Entry) rdb.Value
	// DumpParts is Dump for a collection that is not in memory. The result reads the elements again while it
	// is encoded; call release afterwards. It is nil for types whose values cannot exceed max-value-bytes.
	DumpParts func(elements store.Elements) (v rdb.Value, release func())
	// RestoreBlob converts a value of this format to a blob. The value comes from a client, so
	// RestoreBlob must check it. Only blobs have this function.
	RestoreBlob func(v *rdb.Value) ([]byte, error)
	// RestoreCollection fills an empty collection, without the elements that have expired at now
	// (unix ms). scratch is temporary memory. Only collections have this function.
	RestoreCollection func(to *store.Collection, v *rdb.Value, now int64, scratch *store.StreamElements)
	// Equal compares two values of this format, if rdb.Value.Equal is too strict. May be nil.
	Equal func(a, b *rdb.Value) bool
	// Decode is for a collection whose format has no elements. It checks a value, and returns the
	// elements for RestoreCollection. May be nil.
	Decode func(v *rdb.Value) ([]rdb.Element, error)
	// RestoredBytes returns the size of a restored value for Limits.Growth; nil: the size of its
	// text and its elements.
	RestoredBytes func(v *rdb.Value) int
	// ElementBytes estimates the memory of an element for MEMORY USAGE. large means that the
	// collection is a tree. nil: MEMORY USAGE returns the size of the whole value.
	ElementBytes func(e *store.Element, large bool) int

	Preview Preview
}

// Family is a set of commands that are defined together.
type Family struct {
	// Groups declares the values of Spec.Group that are new in this family.
	Groups   []Group
	Commands []*Spec
}

// Group is a group of commands, as in COMMAND DOCS.
type Group struct {
	Name     string
	Title    string // in docs/commands.md
	Category string // the ACL category of all its commands; "": none
}

// InGroup joins lists of commands, and sets the Spec.Group of those that have none.
func InGroup(name string, lists ...[]*Spec) []*Spec {
	specs := slices.Concat(lists...)
	for _, s := range specs {
		s.Group = cmp.Or(s.Group, name)
	}
	return specs
}

// Preview describes how the console shows a value.
type Preview struct {
	// Size is the command, with any subcommand, that returns the size of a value, and Unit what it
	// counts: "element". Units is the plural. They are empty if it counts bytes.
	Size, Unit, Units string
	// Summary is a command that returns facts about a value, as names and values: BF.INFO. The
	// console shows them for a type whose elements it cannot list. It may be empty.
	Summary string
	// Text is a command that returns the whole value as text: JSON.GET. It may be empty.
	Text string
}

// check returns an error if the type is incomplete.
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
			return fmt.Errorf("type %q lacks %s", t.Name, part.name)
		}
	}
	return nil
}

// Types returns all types. The slice must not be changed.
func (t *Table) Types() []*Type { return t.types }

// TypeOf returns the type of a kind, or nil if this version does not know the kind.
func (t *Table) TypeOf(kind uint8) *Type {
	if kind >= store.Kinds {
		return nil
	}
	return t.byKind[kind]
}

// TypeNamed returns the type with a name, in upper or lower case, or nil.
func (t *Table) TypeNamed(name []byte) *Type {
	for _, typ := range t.types {
		if strings.EqualFold(string(name), typ.Name) {
			return typ
		}
	}
	return nil
}

// TypeName returns the name of a kind in the reply of TYPE.
func (t *Table) TypeName(kind uint8) string {
	if typ := t.TypeOf(kind); typ != nil {
		return typ.Name
	}
	return "unknown"
}
