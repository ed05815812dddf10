package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// The ways in which functions written in Go make values, so that the meter knows their size.

// substring returns a copy of a part of a longer string. Without the copy, one byte would keep the
// whole string in memory.
func (vm *machine) substring(L *lua.LState, part string) lua.LString {
	vm.meter.reserve(L, slotBytes+len(part))
	return lua.LString(strings.Clone(part))
}

// newTable returns a table with room for some elements of an array.
func (vm *machine) newTable(L *lua.LState, elements int) *lua.LTable {
	elements = min(elements, arrayLimit)
	vm.meter.reserve(L, tableBytes+slotBytes*elements)
	return L.CreateTable(elements, 1) // with 0, the first field would get a map for 32
}

// addElement sets element i of an array that is being filled from 1 on.
func (vm *machine) addElement(L *lua.LState, t *lua.LTable, i int, v lua.LValue) {
	vm.meter.reserve(L, elementBytes(i))
	tableSet(t, i, v)
}

// elementBytes returns the memory of element i of an array, with a number as its value.
func elementBytes(i int) int {
	if i < arrayLimit {
		return slotBytes + 8
	}
	return entryBytes + 16
}

// addEntry sets an entry of a table that is being filled.
func (vm *machine) addEntry(L *lua.LState, t *lua.LTable, key, v lua.LValue) {
	size := entryBytes + 8 // with a number as its value
	if len(keysOf(t)) == 0 {
		size += smallMapBytes
	}
	if n, ok := key.(lua.LNumber); ok && n >= 1 && n < arrayLimit {
		size += slotBytes * max(int(n)-t.MaxN(), 0) // the array is filled up to the key
	}
	vm.meter.reserve(L, size)
	L.RawSet(t, key, v)
}

// closure is native for a function that keeps values in memory.
func (vm *machine) closure(f function, keeps ...lua.LValue) *lua.LFunction {
	return vm.state.NewClosure(vm.metered(f), keeps...)
}

// metered returns f for gopher-lua. When f returns, its values are reachable or garbage.
func (vm *machine) metered(f function) lua.LGFunction {
	return func(L *lua.LState) int {
		building := vm.meter.building
		results := f(vm, L)
		vm.meter.building = building
		return results
	}
}
