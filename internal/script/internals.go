package script

import (
	"reflect"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// All that this package knows of gopher-lua's unexported fields is in this file.
// TestInternals_MatchTheLibrary fails if a new version has changed them.

// tableFields has the layout of lua.LTable.
type tableFields struct {
	Metatable lua.LValue
	array     []lua.LValue              // the values of the keys 1, 2, …; lua.LNil for a hole
	dict      map[lua.LValue]lua.LValue // the other entries whose keys are not strings
	strdict   map[string]lua.LValue
	keys      []lua.LValue       // of both maps in the order of insertion, also of removed entries
	k2i       map[lua.LValue]int // the place of each in keys
}

func fieldsOf(t *lua.LTable) *tableFields { return (*tableFields)(unsafe.Pointer(t)) }

// setField is t.RawSet for a key that is a string. It does not allocate the key again. capacity is the number
// of fields that the table will probably get.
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
	complete := len(f.strdict) == len(f.keys) // no entry was removed
	f.strdict[name] = value
	known := len(f.strdict) == len(f.keys)
	if !complete {
		_, known = f.k2i[key]
	}
	if !known {
		f.k2i[key] = len(f.keys)
		f.keys = append(f.keys, key)
	}
}

// The offsets of fields of lua.LState and of its call frames.
var (
	upvaluesOffset = fieldOf(reflect.TypeFor[lua.LState](), "uvcache").Offset
	frameField     = fieldOf(reflect.TypeFor[lua.LState](), "currentFrame")
	resultsOffset  = fieldOf(frameField.Type.Elem(), "NRet").Offset
)

func fieldOf(t reflect.Type, name string) reflect.StructField {
	f, ok := t.FieldByName(name)
	if !ok {
		panic("gopher-lua's " + t.Name() + " has no field " + name)
	}
	return f
}

// openUpvalues returns the head of the list of variables that closures share with running functions.
func openUpvalues(L *lua.LState) **lua.Upvalue {
	return (**lua.Upvalue)(unsafe.Add(unsafe.Pointer(L), upvaluesOffset))
}

// expectedResults returns how many results the caller of the running function uses, or lua.MultRet for all.
func expectedResults(L *lua.LState) int {
	frame := *(*unsafe.Pointer)(unsafe.Add(unsafe.Pointer(L), frameField.Offset))
	return *(*int)(unsafe.Add(frame, resultsOffset))
}

// resultsIgnored reports whether the running function was called as a statement.
func resultsIgnored(L *lua.LState) bool { return expectedResults(L) == 0 }

// registers returns all registers of a coroutine or of the main thread, and how many are in use.
func registers(L *lua.LState) (values []lua.LValue, top int) {
	registry := reflect.ValueOf(L).Elem().FieldByName("reg").Elem()
	array := registry.FieldByName("array")
	values = unsafe.Slice((*lua.LValue)(array.UnsafePointer()), array.Len())
	return values, int(registry.FieldByName("top").Int())
}

// An interface value is a type and the address of the data. Go allocates the data for each conversion
// of a number or a string. gopher-lua avoids that for its own numbers in the same way as boxAt.
type interfaceWords struct{ kind, data unsafe.Pointer }

// addressOf returns the place of the data that an interface value refers to.
func addressOf(v lua.LValue) uintptr { return uintptr((*interfaceWords)(unsafe.Pointer(&v)).data) }

// boxAt returns a value with the type of like whose data is at an address. The data must not change
// while the value is in use.
func boxAt(like lua.LValue, data unsafe.Pointer) lua.LValue {
	(*interfaceWords)(unsafe.Pointer(&like)).data = data
	return like
}
