package script

import (
	"reflect"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// This file contains all of the package's dependencies on gopher-lua's unexported fields.
// TestInternals_MatchTheLibrary fails if a new version of gopher-lua changes them.

// tableFields mirrors the memory layout of lua.LTable.
type tableFields struct {
	Metatable lua.LValue
	array     []lua.LValue              // values for keys 1, 2, …, with lua.LNil for holes
	dict      map[lua.LValue]lua.LValue // remaining entries with non-string keys
	strdict   map[string]lua.LValue
	keys      []lua.LValue       // keys of both maps in insertion order, including removed ones
	k2i       map[lua.LValue]int // index of each key in keys
}

// fieldsOf exposes the unexported fields of t.
func fieldsOf(t *lua.LTable) *tableFields { return (*tableFields)(unsafe.Pointer(t)) }

// setField is like t.RawSet for a string key, but avoids allocating the key again. The capacity is
// a hint for the number of fields that the table will have.
func setField(t *lua.LTable, key, value lua.LValue, capacity int) {
	f := fieldsOf(t)
	name := string(key.(lua.LString))
	if value == lua.LNil {
		delete(f.strdict, name)
		return
	}
	if f.strdict == nil {
		f.strdict = make(map[string]lua.LValue, capacity)
	}
	if f.keys == nil {
		f.keys = make([]lua.LValue, 0, capacity)
		f.k2i = make(map[lua.LValue]int, capacity)
	}
	// A new key must also be added to keys and k2i. If the map and keys had the same length before
	// the assignment, the key is new exactly if the map grew, which saves a lookup in k2i.
	noRemovals := len(f.strdict) == len(f.keys) // no entry has been removed
	f.strdict[name] = value
	inKeys := len(f.strdict) == len(f.keys)
	if !noRemovals {
		_, inKeys = f.k2i[key]
	}
	if !inKeys {
		f.k2i[key] = len(f.keys)
		f.keys = append(f.keys, key)
	}
}

// These variables locate unexported fields of lua.LState and its call frames.
var (
	upvaluesOffset = fieldOf(reflect.TypeFor[lua.LState](), "uvcache").Offset
	frameField     = fieldOf(reflect.TypeFor[lua.LState](), "currentFrame")
	resultsOffset  = fieldOf(frameField.Type.Elem(), "NRet").Offset
)

var constantTextsOffset = fieldOf(reflect.TypeFor[lua.FunctionProto](), "stringConstants").Offset

// constantTexts returns a pointer to the list from which the VM reads the names of globals and
// fields. It has one element for each of the function's constants.
func constantTexts(p *lua.FunctionProto) *[]string {
	return (*[]string)(unsafe.Add(unsafe.Pointer(p), constantTextsOffset))
}

func fieldOf(t reflect.Type, name string) reflect.StructField {
	f, ok := t.FieldByName(name)
	if !ok {
		panic("gopher-lua's " + t.Name() + " has no field " + name)
	}
	return f
}

// openUpvalues returns a pointer to the head of the list of open upvalues, which are the variables
// that closures share with functions that are still running.
func openUpvalues(L *lua.LState) **lua.Upvalue {
	return (**lua.Upvalue)(unsafe.Add(unsafe.Pointer(L), upvaluesOffset))
}

// expectedResults returns the number of results that the caller of the running function expects, or
// lua.MultRet if it accepts any number.
func expectedResults(L *lua.LState) int {
	frame := *(*unsafe.Pointer)(unsafe.Add(unsafe.Pointer(L), frameField.Offset))
	return *(*int)(unsafe.Add(frame, resultsOffset))
}

// resultsIgnored reports whether the running function was called as a statement, so that its
// results are discarded.
func resultsIgnored(L *lua.LState) bool { return expectedResults(L) == 0 }

// registers returns the register array of a coroutine or the main thread, and the number of
// registers in use.
func registers(L *lua.LState) (values []lua.LValue, top int) {
	registry := reflect.ValueOf(L).Elem().FieldByName("reg").Elem()
	array := registry.FieldByName("array")
	values = unsafe.Slice((*lua.LValue)(array.UnsafePointer()), array.Len())
	return values, int(registry.FieldByName("top").Int())
}

// interfaceWords mirrors the layout of an interface value: a type word and a pointer to the data.
// Go normally allocates that data whenever a number or string is converted to an interface. boxAt
// avoids the allocation with the same technique that gopher-lua uses for its own numbers.
type interfaceWords struct{ kind, data unsafe.Pointer }

// addressOf returns the address of the data that v points to.
func addressOf(v lua.LValue) uintptr { return uintptr((*interfaceWords)(unsafe.Pointer(&v)).data) }

// boxAt returns a Lua value that has the same type as like and points to data. The data must not
// change while the value is in use.
func boxAt(like lua.LValue, data unsafe.Pointer) lua.LValue {
	(*interfaceWords)(unsafe.Pointer(&like)).data = data
	return like
}
