package script

import lua "github.com/yuin/gopher-lua"

// The arguments of functions written in Go, checked and converted as by Lua's auxiliary library.

func typeName(L thread, n int) string {
	if n > L.GetTop() {
		return "no value"
	}
	return L.Get(n).Type().String()
}

func (L thread) badType(n int, want string) {
	L.badArgument(n, "%s expected, got %s", want, typeName(L, n))
}

func (L thread) any(n int) lua.LValue {
	if n > L.GetTop() {
		L.badArgument(n, "value expected")
	}
	return L.Get(n)
}

func (L thread) text(n int) string {
	s, ok := toText(L.Get(n))
	if !ok {
		L.badType(n, "string")
	}
	return s
}

func (L thread) number(n int) float64 {
	f, ok := toNumber(L.Get(n))
	if !ok {
		L.badType(n, "number")
	}
	return float64(f)
}

// integer is luaL_checkinteger, a 64-bit number.
func (L thread) integer(n int) int { return int(toInt64(L.number(n))) }

// int32 is luaL_checkint: the lower 32 bits.
func (L thread) int32(n int) int { return int(int32(L.integer(n))) }

func (L thread) optInteger(n, otherwise int) int {
	if L.Get(n) == lua.LNil {
		return otherwise
	}
	return L.integer(n)
}

func (L thread) table(n int) *lua.LTable {
	t, ok := L.Get(n).(*lua.LTable)
	if !ok {
		L.badType(n, "table")
	}
	return t
}

// content is table for a function that only reads. For a read-only table, it returns the content.
func (L thread) content(n int) *lua.LTable { return L.open(L.table(n)) }

func (L thread) function(n int) *lua.LFunction {
	f, ok := L.Get(n).(*lua.LFunction)
	if !ok {
		L.badType(n, "function")
	}
	return f
}

func (L thread) optInt32(n, otherwise int) int { return int(int32(L.optInteger(n, otherwise))) }

func (L thread) optText(n int, otherwise string) string {
	if L.Get(n) == lua.LNil {
		return otherwise
	}
	return L.text(n)
}

// lastIndex returns an argument that ends a range of a table, or by default the table's length.
func (L thread) lastIndex(n int, t *lua.LTable) int {
	if L.Get(n) == lua.LNil {
		return tableLength(t)
	}
	return L.int32(n)
}
