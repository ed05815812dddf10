package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file tests the command table, which NewTable builds from a list of data types and their
// command definitions (Specs). It also holds the fixtures that the package's other tests share.

// theTable is the full command table, which TestMain provides through SetTestTable.
var theTable *Table

// Fingerprint returns a checksum of the keys in t that have not expired at time now. TestMain sets
// it to commandtest.Fingerprint.
var Fingerprint func(t *store.Table, now int64) uint64

// SetTestTable sets the command table that the tests in this package use. It is called by TestMain.
func SetTestTable(t *Table) { theTable = t }

// machine is a minimal state machine: a table of keys, and the Applier that applies log entries to
// it.
type machine struct {
	table   *store.Table
	applier *Applier
}

func newMachine(t testing.TB) *machine {
	m := &machine{table: store.New(store.Options{}), applier: NewApplier(theTable)}
	t.Cleanup(m.table.Close)
	return m
}

// completeType returns the definition of a made-up data type that NewTable accepts. It has all
// required fields and a single read command with the given name. It borrows the Bloom filter's
// Kind, which makes it a blob type: its value is one byte string rather than a collection of
// elements.
func completeType(commandName string) *Type {
	read := &Spec{Name: commandName, Arity: 2, Flags: FlagReadOnly, KeyFlags: "RO", Do: func(*Call) {}}
	return &Type{
		Kind: store.KindBloom, Name: "something", EventClass: 'd', StoreEvent: "restore",
		Family: Family{
			Groups:   []Group{{Name: "things", Category: "thing"}},
			Commands: InGroup("things", []*Spec{read}),
		},
		Encoding:    func(*store.Entry) string { return "raw" },
		Format:      rdb.Module,
		Dump:        func(*store.Entry) rdb.Value { return rdb.Value{} },
		RestoreBlob: func(*rdb.Value) ([]byte, error) { return nil, nil },
		Preview:     Preview{Size: "T.SIZE"},
	}
}

func TestNewTable_RegistersATypesCommandsAndCategories(t *testing.T) {
	table, err := NewTable([]*Type{completeType("t.size")})
	if err != nil {
		t.Fatal(err)
	}
	names, known := table.NamesInCategory("thing")
	if table.Lookup([]byte("T.Size")) == nil || !known || !slices.Equal(names, []string{"t.size"}) {
		t.Errorf("NamesInCategory(thing) = %q, %v, want [t.size], true, and Lookup to find T.Size", names, known)
	}
}

// A Spec whose Like field names an earlier command inherits the fields that it leaves unset.
func TestNewTable_LikeInheritsUnsetFields(t *testing.T) {
	typ := completeType("t.size")
	typ.Commands = append(typ.Commands, &Spec{Name: "t.sizes", Like: "t.size", Arity: -2})
	if _, err := NewTable([]*Type{typ}); err != nil {
		t.Fatal(err)
	}
	base := typ.Commands[0]
	s := typ.Commands[1]
	if s.Name != "t.sizes" || s.Arity != -2 || s.ID == base.ID || s.Flags != FlagReadOnly || s.Do == nil {
		t.Errorf("t.sizes = %+v, want its own name, arity and ID, with Flags and Do inherited from t.size", s)
	}
}

// Each case makes one change that invalidates a complete type. The map key is text that the
// resulting error must contain.
func TestNewTable_RejectsAnInvalidType(t *testing.T) {
	for want, invalidate := range map[string]func(*Type){
		"is missing Dump":              func(typ *Type) { typ.Dump = nil },
		"is missing Encoding":          func(typ *Type) { typ.Encoding = nil },
		"is missing EventClass":        func(typ *Type) { typ.EventClass = 0 },
		"is missing RestoreBlob":       func(typ *Type) { typ.RestoreBlob = nil },
		"is missing RestoreCollection": func(typ *Type) { typ.Kind = store.KindStream },
		"is missing a Kind":            func(typ *Type) { typ.Kind = store.Kinds },
		"is missing a Format":          func(typ *Type) { typ.Format = rdb.String },
		"is missing Preview.Size":      func(typ *Type) { typ.Preview = Preview{} },
		"the same Kind":                func(typ *Type) { typ.Kind = store.KindString },
		"this name twice":              func(typ *Type) { typ.Commands[0].Name = "other" },
		"lowercase letters":            func(typ *Type) { typ.Commands[0].Name = "t size" },
		"must be declared before it":   func(typ *Type) { typ.Commands[0].Like = "other" },
		"needs a Role": func(typ *Type) {
			typ.Commands[0] = &Spec{
				Name:     "x",
				Handling: Handling{Scope: ScopeNode},
			}
		},
		"needs a Scope": func(typ *Type) {
			typ.Commands[0] = &Spec{
				Name:     "x",
				Handling: Handling{Role: RoleFrontEnd},
			}
		},
		"instead of FlagNoMulti": func(typ *Type) { typ.Commands[0].Flags |= FlagNoMulti },
		"declares the group":     func(typ *Type) { typ.Commands[0].Group = "nothing" },
	} {
		typ := completeType("t.size")
		other := completeType("other")
		// The second, valid type provides the Kind and the command name with which some cases
		// collide.
		other.Kind = store.KindString
		invalidate(typ)
		if _, err := NewTable([]*Type{other, typ}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("NewTable returned %v, want an error containing %q", err, want)
		}
	}
}
