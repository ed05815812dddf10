package script

import (
	"reflect"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

func TestInternals_MatchTheLibrary(t *testing.T) {
	theirs := reflect.TypeFor[lua.LTable]()
	ours := reflect.TypeFor[tableFields]()
	if theirs.NumField() != ours.NumField() {
		t.Fatalf("a table has %d fields", theirs.NumField())
	}
	for i := range ours.NumField() {
		if a, b := theirs.Field(i), ours.Field(i); a.Name != b.Name || a.Type != b.Type || a.Offset != b.Offset {
			t.Errorf("field %d of a table is %s %v", i, a.Name, a.Type)
		}
	}
	if got := fieldOf(reflect.TypeFor[lua.LState](), "uvcache").Type; got != reflect.TypeFor[*lua.Upvalue]() {
		t.Errorf("the open upvalues are a %v", got)
	}
	if got := fieldOf(frameField.Type.Elem(), "NRet").Type; got != reflect.TypeFor[int]() {
		t.Errorf("the number of results is a %v", got)
	}
}

// tableLength must trim removed elements from the array. Otherwise every use of # would scan past
// all of them, and emptying a stack would take quadratic time.
func TestTableLength_ForgetsRemovedElements(t *testing.T) {
	table := new(lua.LTable)
	for i := 1; i <= 100; i++ {
		table.RawSetInt(i, lua.LTrue)
	}
	for want := 99; want >= 0; want-- {
		table.RawSetInt(want+1, lua.LNil)
		if got := tableLength(table); got != want || len(fieldsOf(table).array) != want {
			t.Fatalf("the length is %d with %d slots, want %d of both", got, len(fieldsOf(table).array), want)
		}
	}
}
