package script

import (
	"sync"

	lua "github.com/yuin/gopher-lua"
)

// This file contains the helpers that native functions (Lua functions implemented in Go) use to
// create Lua values. Their receiver L is the running Lua state. A native function pushes its
// results onto L's stack and returns their count.
//
// Before it allocates, a helper calls L.reserve with the estimated size. This informs the meter,
// which enforces the script's memory limit and raises a Lua error if it is exceeded. The estimates
// use the sizes of the interpreter's (gopher-lua's) structures: slotBytes for an array element or
// string header, tableBytes for an empty table, and entryBytes for a hash entry. A table keeps
// integer keys below arrayLimit in its array part, and all other keys in its hash part.
//
// Where possible, values come from L.arena, a block of memory that is reused from one script to the
// next.

// pushNumber pushes f as the only result of a native function, and returns 1.
func (L thread) pushNumber(f float64) int {
	L.Push(L.arena.number(f))
	return 1
}

// pushAll pushes values as the results of a native function, and returns their count.
func (L thread) pushAll(values ...lua.LValue) int {
	for _, v := range values {
		L.Push(v)
	}
	return len(values)
}

// substring returns a Lua string with a copy of part, which is a slice of a longer string. Without
// the copy, even a one-byte substring would keep the entire original in memory.
func (L thread) substring(part string) lua.LValue {
	L.reserve(slotBytes + len(part))
	return L.arena.text(bytesOf(part))
}

// pushBuffer pushes b as a string and returns 1. The caller must have built b by starting with the
// scratch space arena.buffer and extending it with thread.grow, which reserves memory whenever it
// reallocates.
func (L thread) pushBuffer(b []byte) int {
	L.reserve(min(len(b), len(L.arena.buffer))) // grow already reserved the rest
	L.Push(L.arena.text(b))
	return 1
}

// newTable returns an empty table whose array part has capacity for the given number of elements.
func (L thread) newTable(elements int) *lua.LTable {
	elements = min(elements, arrayLimit)
	L.reserve(tableBytes + slotBytes*elements)
	return L.arena.table(elements)
}

// addElement sets element i of an array that is being filled in order, starting at index 1.
func (L thread) addElement(t *lua.LTable, i int, v lua.LValue) {
	L.reserve(elementBytes(i))
	t.RawSetInt(i, v)
}

// elementBytes returns the memory needed for element i of an array, assuming that its value is a
// number.
func elementBytes(i int) int {
	if i < arrayLimit {
		// The element needs an array slot and an 8-byte number. From arrayLimit on, it is stored in
		// the table's hash part instead, where its key is a number too.
		return slotBytes + 8
	}
	return entryBytes + 16
}

// addEntry adds a key and value to a table that is being built.
func (L thread) addEntry(t *lua.LTable, key, v lua.LValue) {
	size := entryBytes + 8 // assumes that the value is a number
	if len(fieldsOf(t).keys) == 0 {
		size += smallMapBytes
	}
	if n, ok := key.(lua.LNumber); ok && n >= 1 && n < arrayLimit {
		size += slotBytes * max(int(n)-t.MaxN(), 0) // gopher-lua extends the array up to the key
	}
	L.reserve(size)
	if _, ok := key.(lua.LString); ok {
		// The last argument is a capacity hint for the table's maps.
		setField(t, key, v, 4)
	} else {
		L.RawSet(t, key, v)
	}
}

// closure wraps f in a Lua function value, for a function that captures Lua values. The meter
// measures a script by walking its Lua values and cannot see inside a Go closure, so the captured
// values must also be passed as upvalues.
func (vm *machine) closure(f function, upvalues ...lua.LValue) *lua.LFunction {
	return vm.state.NewClosure(metered(f), upvalues...)
}

// metered adapts f to gopher-lua's calling convention. It also releases f's temporary reservations,
// which accumulate in meter.building, when f returns. By then, every value that f created is either
// reachable from the script or garbage.
func metered(f function) lua.LGFunction {
	return func(state *lua.LState) int {
		m := state.Context().(*meter)
		building := m.building
		results := f(thread{m.vm, state})
		m.building = building
		return results
	}
}

// arrayLimit bounds the array part of a table. gopher-lua extends the array part up to the largest
// index, so with its default limit, t[60000000] = 1 would allocate a gigabyte. Indexes beyond the
// limit are stored in the hash part, which tableLength and the table library take into account.
const arrayLimit = 1 << 16

// limitArrays installs arrayLimit in gopher-lua, where it is a process-wide setting.
var limitArrays = sync.OnceFunc(func() { lua.MaxArrayIndex = arrayLimit })
