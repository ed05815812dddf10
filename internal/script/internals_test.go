package script

import (
	"reflect"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// The engine accesses unexported fields of gopher-lua through unsafe pointers, using tableFields as
// a mirror of lua.LTable. This test fails if an upgrade of the library changes the layout or the
// types of those fields.
func TestInternals_MatchTheLibrary(t *testing.T) {
	library := reflect.TypeFor[lua.LTable]()
	mirror := reflect.TypeFor[tableFields]()
	if library.NumField() != mirror.NumField() {
		t.Fatalf("lua.LTable has %d fields, want %d", library.NumField(), mirror.NumField())
	}
	for i := range mirror.NumField() {
		if a, b := library.Field(i), mirror.Field(i); a.Name != b.Name || a.Type != b.Type || a.Offset != b.Offset {
			t.Errorf("field %d of lua.LTable is %s %v at offset %d, want %s %v at offset %d",
				i, a.Name, a.Type, a.Offset, b.Name, b.Type, b.Offset)
		}
	}
	if got := fieldOf(reflect.TypeFor[lua.LState](), "uvcache").Type; got != reflect.TypeFor[*lua.Upvalue]() {
		t.Errorf("LState.uvcache has type %v, want *lua.Upvalue", got)
	}
	texts := fieldOf(reflect.TypeFor[lua.FunctionProto](), "stringConstants")
	if texts.Type != reflect.TypeFor[[]string]() {
		t.Errorf("FunctionProto.stringConstants has type %v, want []string", texts.Type)
	}
	if got := fieldOf(frameField.Type.Elem(), "NRet").Type; got != reflect.TypeFor[int]() {
		t.Errorf("the call frame's NRet has type %v, want int", got)
	}
}

// When the last element of a table is set to nil, gopher-lua leaves a nil slot in the array.
// tableLength must trim those slots. Otherwise, every use of Lua's length operator (#) would scan
// past all of them, and emptying a stack would take quadratic time.
func TestTableLength_TrimsRemovedElements(t *testing.T) {
	table := new(lua.LTable)
	for i := 1; i <= 100; i++ {
		table.RawSetInt(i, lua.LTrue)
	}
	for want := 99; want >= 0; want-- {
		table.RawSetInt(want+1, lua.LNil)
		if got := tableLength(table); got != want || len(fieldsOf(table).array) != want {
			t.Fatalf("tableLength() = %d with %d array slots, want %d for both",
				got, len(fieldsOf(table).array), want)
		}
	}
}
