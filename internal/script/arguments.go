package script

import lua "github.com/yuin/gopher-lua"

// This file contains the helpers that native functions use to read their arguments. They check and
// convert values in the same way as the luaL_check and luaL_opt functions of Lua's auxiliary
// library, and raise the same errors. Arguments are numbered from 1.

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

// integer returns argument n as a 64-bit integer, like luaL_checkinteger.
func (L thread) integer(n int) int { return int(toInt64(L.number(n))) }

// int32 returns the low 32 bits of integer argument n, like luaL_checkint.
func (L thread) int32(n int) int { return int(int32(L.integer(n))) }

func (L thread) optInteger(n, def int) int {
	if L.Get(n) == lua.LNil {
		return def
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

// content is like table, but for callers that only read. If the argument is a read-only proxy,
// content returns the underlying table.
func (L thread) content(n int) *lua.LTable { return L.open(L.table(n)) }

func (L thread) function(n int) *lua.LFunction {
	f, ok := L.Get(n).(*lua.LFunction)
	if !ok {
		L.badType(n, "function")
	}
	return f
}

func (L thread) optInt32(n, def int) int { return int(int32(L.optInteger(n, def))) }

func (L thread) optText(n int, def string) string {
	if L.Get(n) == lua.LNil {
		return def
	}
	return L.text(n)
}

// lastIndex returns argument n as the last index of a range in t. It defaults to the length of t.
func (L thread) lastIndex(n int, t *lua.LTable) int {
	if L.Get(n) == lua.LNil {
		return tableLength(t)
	}
	return L.int32(n)
}
