package script

import lua "github.com/yuin/gopher-lua"

// The ways in which functions written in Go make values, so that the meter knows their size.

// pushNumber pushes the only result of a function, and returns 1.
func (L thread) pushNumber(f float64) int {
	L.Push(L.arena.number(f))
	return 1
}

// pushAll pushes values and returns their number, so that a function can return them as its results.
func (L thread) pushAll(values ...lua.LValue) int {
	for _, v := range values {
		L.Push(v)
	}
	return len(values)
}

// substring returns a copy of a part of a longer string. Without the copy, one byte would keep the
// whole string in memory.
func (L thread) substring(part string) lua.LValue {
	L.reserve(slotBytes + len(part))
	return L.arena.text(bytesOf(part))
}

// pushBuffer pushes a string that was built in arena.buffer and with thread.grow, and returns 1.
func (L thread) pushBuffer(b []byte) int {
	L.reserve(min(len(b), len(L.arena.buffer))) // grow has reserved the rest
	L.Push(L.arena.text(b))
	return 1
}

// newTable returns a table with room for some elements of an array.
func (L thread) newTable(elements int) *lua.LTable {
	elements = min(elements, arrayLimit)
	L.reserve(tableBytes + slotBytes*elements)
	return L.arena.table(elements)
}

// addElement sets element i of an array that is being filled from 1 on.
func (L thread) addElement(t *lua.LTable, i int, v lua.LValue) {
	L.reserve(elementBytes(i))
	t.RawSetInt(i, v)
}

// elementBytes returns the memory of element i of an array, with a number as its value.
func elementBytes(i int) int {
	if i < arrayLimit {
		return slotBytes + 8
	}
	return entryBytes + 16
}

// addEntry sets an entry of a table that is being filled.
func (L thread) addEntry(t *lua.LTable, key, v lua.LValue) {
	size := entryBytes + 8 // with a number as its value
	if len(fieldsOf(t).keys) == 0 {
		size += smallMapBytes
	}
	if n, ok := key.(lua.LNumber); ok && n >= 1 && n < arrayLimit {
		size += slotBytes * max(int(n)-t.MaxN(), 0) // the array is filled up to the key
	}
	L.reserve(size)
	if _, ok := key.(lua.LString); ok {
		setField(t, key, v, 4)
	} else {
		L.RawSet(t, key, v)
	}
}

// closure is native for a function that keeps values in memory.
func (vm *machine) closure(f function, keeps ...lua.LValue) *lua.LFunction {
	return vm.state.NewClosure(metered(f), keeps...)
}

// metered returns f for gopher-lua. When f returns, its values are reachable or garbage.
func metered(f function) lua.LGFunction {
	return func(state *lua.LState) int {
		m := state.Context().(*meter)
		building := m.building
		results := f(thread{m.vm, state})
		m.building = building
		return results
	}
}
