package script

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

// The helpers that rewritten scripts call in place of operators.

var helperFunctions = map[string]function{
	concatName: concat, moduloName: modulo, lengthName: length, boundName: bound,
	listName: newList, recordName: newRecord,
	powerName: func(L thread) int { return L.pushAll(L.arithmetic("__pow", power)) },
}

// newList is {a, b, c}.
func newList(L thread) int {
	n := L.GetTop()
	t := L.newTable(n)
	for i := 1; i <= n; i++ {
		t.RawSetInt(i, L.Get(i))
	}
	L.Push(t)
	return 1
}

// newRecord is {a = x, b = y}. Its arguments are the names and the values. Like the tables of the VM, its
// table is small and is not reserved.
func newRecord(L thread) int {
	n := L.GetTop()
	t := L.arena.table(0)
	for i := 1; i < n; i += 2 {
		setField(t, L.Get(i), L.Get(i+1), n/2)
	}
	L.work(2 * n)
	L.Push(t)
	return 1
}

// concat is a .. b .. c, from right to left.
func concat(L thread) int {
	n := L.GetTop()
	size := 0
	for i := 1; i <= n; i++ {
		switch v := L.Get(i).(type) {
		case lua.LString:
			size += len(v)
		case lua.LNumber:
			size += numberTextBytes
		default:
			return concatValues(L, n)
		}
	}
	L.reserve(size)
	b := L.arena.buffer[:0]
	large := size > cap(b)
	if large {
		b = make([]byte, 0, size)
	}
	for i := 1; i <= n; i++ {
		switch v := L.Get(i).(type) {
		case lua.LString:
			b = append(b, v...)
		case lua.LNumber:
			b = appendNumber(b, float64(v))
		}
	}
	if large {
		L.Push(lua.LString(stringOf(b)))
	} else {
		L.Push(L.arena.text(b))
	}
	return 1
}

// numberTextBytes is the most that appendNumber appends.
const numberTextBytes = 24

// concatValues is concat where an operand is neither text nor a number: metamethods decide.
func concatValues(L thread, n int) int {
	right := L.Get(n)
	for i := n - 1; i > 0; i-- {
		left := L.Get(i)
		a, ok1 := toText(left)
		b, ok2 := toText(right)
		if ok1 && ok2 {
			L.reserve(len(a) + len(b))
			right = lua.LString(a + b)
			continue
		}
		bad := left
		at := i
		if ok1 {
			bad = right
			at = i + 1
		}
		right = L.binary("__concat", left, right, func() { L.badOperand("concatenate", at, bad) })
	}
	L.Push(right)
	return 1
}

// binary calls the metamethod of one of the operands. Without one it calls raiseTypeError, which raises the error.
func (L thread) binary(event string, a, b lua.LValue, raiseTypeError func()) lua.LValue {
	fn := metamethod(L, a, event)
	if fn == lua.LNil {
		fn = metamethod(L, b, event)
	}
	if fn == lua.LNil {
		raiseTypeError()
	}
	return L.apply(fn, a, b)
}

// metamethod is that of a table or userdata. The metatable of strings has only this package's own ones.
func metamethod(L thread, v lua.LValue, event string) lua.LValue {
	switch v.Type() {
	case lua.LTTable, lua.LTUserData:
		return L.GetMetaField(v, event)
	}
	return lua.LNil
}

func modulo(L thread) int {
	if a, ok := L.Get(1).(lua.LNumber); ok {
		if b, ok := L.Get(2).(lua.LNumber); ok {
			return L.pushNumber(remainder(float64(a), float64(b)))
		}
	}
	L.Push(L.arithmetic("__mod", remainder))
	return 1
}

func remainder(a, b float64) float64 {
	return a - float64(math.Floor(a/b)*b) // the conversion forbids a fused multiply-add
}

func length(L thread) int {
	switch v := L.Get(1).(type) {
	case lua.LString:
		L.pushNumber(float64(len(v)))
	case *lua.LTable:
		L.pushNumber(float64(tableLength(L.open(v)))) // Lua 5.1 ignores a table's __len
	default:
		L.badOperand("get length of", 1, v)
	}
	return 1
}

// bound converts a limit or the step of a numeric for.
func bound(L thread) int {
	if n, ok := toNumber(L.Get(1)); ok {
		L.pushNumber(float64(n))
	}
	return 1 // anything else: the VM raises the error
}

// arithmetic applies op to two operands of which at least one may be text.
func (L thread) arithmetic(event string, op func(a, b float64) float64) lua.LValue {
	a := L.Get(1)
	b := L.Get(2)
	x, ok1 := toNumber(a)
	y, ok2 := toNumber(b)
	if ok1 && ok2 {
		return L.arena.number(op(float64(x), float64(y)))
	}
	return L.binary(event, a, b, func() {
		if ok1 {
			L.badOperand("perform arithmetic on", 2, b)
		}
		L.badOperand("perform arithmetic on", 1, a)
	})
}

// textArithmetic goes into the metatable of strings. The VM looks there before it converts text itself, which
// would read "010" as octal.
var textArithmetic = map[string]func(a, b float64) float64{
	"__add": func(a, b float64) float64 { return a + b },
	"__sub": func(a, b float64) float64 { return a - b },
	"__mul": func(a, b float64) float64 { return a * b },
	"__div": func(a, b float64) float64 { return a / b },
	"__pow": power,
	"__mod": remainder,
}

func (vm *machine) openStrings() {
	meta := vm.state.NewTable()
	for event, op := range textArithmetic {
		meta.RawSetString(event, native(func(L thread) int {
			L.Push(L.arithmetic(event, op))
			return 1
		}))
	}
	meta.RawSetString("__unm", native(func(L thread) int {
		n, ok := toNumber(L.Get(1))
		if !ok {
			L.badOperand("perform arithmetic on", 1, L.Get(1))
		}
		L.Push(-n)
		return 1
	}))
	shown := vm.globals.RawGetString("string").(*lua.LTable)
	meta.RawSetString("__index", vm.open(shown)) // not reachable for scripts: see getmetatable
	vm.state.SetMetatable(lua.LString(""), meta)
	vm.stringMeta = vm.seal(vm.module(nil, field{"__index", shown}))
}
