package script

import lua "github.com/yuin/gopher-lua"

// This file contains the helpers that native functions (Lua functions implemented in Go) use to
// read their arguments. They check and convert values in the same way as the luaL_check and
// luaL_opt functions of Lua's auxiliary library. A check helper raises a Lua error if the argument
// is missing or has the wrong type. An opt helper returns the default def if the argument is
// missing or nil. Arguments are numbered from 1.

// typeName returns the type of argument n for use in an error message.
func typeName(L thread, n int) string {
	if n > L.GetTop() {
		return "no value"
	}
	return L.Get(n).Type().String()
}

// badType raises the error for an argument of the wrong type. It does not return.
func (L thread) badType(n int, want string) {
	L.badArgument(n, "%s expected, got %s", want, typeName(L, n))
}

// checkAny returns argument n, which may be nil but must be present.
func (L thread) checkAny(n int) lua.LValue {
	if n > L.GetTop() {
		L.badArgument(n, "value expected")
	}
	return L.Get(n)
}

// checkString returns argument n as a string, converting it if it is a number.
func (L thread) checkString(n int) string {
	s, ok := toText(L.Get(n))
	if !ok {
		L.badType(n, "string")
	}
	return s
}

// checkNumber returns argument n as a number, converting it if it is a numeric string.
func (L thread) checkNumber(n int) float64 {
	f, ok := toNumber(L.Get(n))
	if !ok {
		L.badType(n, "number")
	}
	return float64(f)
}

// checkInteger returns argument n as a 64-bit integer, like luaL_checkinteger.
func (L thread) checkInteger(n int) int { return int(toInt64(L.checkNumber(n))) }

// checkInt32 returns the low 32 bits of integer argument n, like luaL_checkint.
func (L thread) checkInt32(n int) int { return int(int32(L.checkInteger(n))) }

func (L thread) optInteger(n, def int) int {
	if L.Get(n) == lua.LNil {
		return def
	}
	return L.checkInteger(n)
}

func (L thread) checkTable(n int) *lua.LTable {
	t, ok := L.Get(n).(*lua.LTable)
	if !ok {
		L.badType(n, "table")
	}
	return t
}

// readTable is like checkTable, but for callers that only read. If the argument is a read-only
// proxy, readTable returns the underlying table.
func (L thread) readTable(n int) *lua.LTable { return L.unwrap(L.checkTable(n)) }

func (L thread) checkFunction(n int) *lua.LFunction {
	f, ok := L.Get(n).(*lua.LFunction)
	if !ok {
		L.badType(n, "function")
	}
	return f
}

func (L thread) optInt32(n, def int) int { return int(int32(L.optInteger(n, def))) }

func (L thread) optString(n int, def string) string {
	if L.Get(n) == lua.LNil {
		return def
	}
	return L.checkString(n)
}

// lastIndex returns argument n as the last index of a range in t. It defaults to the length of t.
func (L thread) lastIndex(n int, t *lua.LTable) int {
	if L.Get(n) == lua.LNil {
		return tableLength(t)
	}
	return L.checkInt32(n)
}
