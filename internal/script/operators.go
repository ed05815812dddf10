package script

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

// The helpers that rewritten scripts call in place of operators.

var helperFunctions = map[string]function{
	concatName: concat, moduloName: modulo, lengthName: length, boundName: bound,
	listName: newList, recordName: newRecord,
}

// newList is {a, b, c}.
func newList(vm *machine, L *lua.LState) int {
	n := L.GetTop()
	t := vm.newTable(L, n)
	for i := 1; i <= n; i++ {
		t.RawSetInt(i, L.Get(i))
	}
	L.Push(t)
	return 1
}

// newRecord is {a = x, b = y}. Its arguments are the names and the values. Like the tables of the VM, its
// table is small and is not reserved.
func newRecord(vm *machine, L *lua.LState) int {
	n := L.GetTop()
	t := vm.arena.table(0)
	for i := 1; i < n; i += 2 {
		setField(t, L.Get(i), L.Get(i+1), n/2)
	}
	vm.meter.work(L, 2*n)
	L.Push(t)
	return 1
}

// concat is a .. b .. c, from right to left.
func concat(vm *machine, L *lua.LState) int {
	n := L.GetTop()
	size := 0
	for i := 1; i <= n; i++ {
		switch v := L.Get(i).(type) {
		case lua.LString:
			size += len(v)
		case lua.LNumber:
			size += numberTextBytes
		default:
			return concatValues(vm, L, n)
		}
	}
	vm.meter.reserve(L, size)
	b := vm.arena.buffer[:0]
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
		L.Push(vm.arena.text(b))
	}
	return 1
}

// numberTextBytes is the most that appendNumber appends.
const numberTextBytes = 24

// concatValues is concat where an operand is neither text nor a number: metamethods decide.
func concatValues(vm *machine, L *lua.LState, n int) int {
	right := L.Get(n)
	for i := n - 1; i > 0; i-- {
		left := L.Get(i)
		a, ok1 := toText(left)
		b, ok2 := toText(right)
		if ok1 && ok2 {
			vm.meter.reserve(L, len(a)+len(b))
			right = lua.LString(a + b)
			continue
		}
		bad, at := left, i
		if ok1 {
			bad, at = right, i+1
		}
		right = vm.binary(L, "__concat", left, right, func() { vm.badOperand(L, "concatenate", at, bad) })
	}
	L.Push(right)
	return 1
}

// binary calls the metamethod of one of the operands. Without one it calls raiseTypeError, which raises the error.
func (vm *machine) binary(L *lua.LState, event string, a, b lua.LValue, raiseTypeError func()) lua.LValue {
	fn := metamethod(L, a, event)
	if fn == lua.LNil {
		fn = metamethod(L, b, event)
	}
	if fn == lua.LNil {
		raiseTypeError()
	}
	L.Push(fn)
	L.Push(a)
	L.Push(b)
	vm.invoke(L, 2, 1)
	v := L.Get(-1)
	L.Pop(1)
	return v
}

// metamethod is that of a table or userdata. The metatable of strings has only this package's own ones.
func metamethod(L *lua.LState, v lua.LValue, event string) lua.LValue {
	switch v.Type() {
	case lua.LTTable, lua.LTUserData:
		return L.GetMetaField(v, event)
	}
	return lua.LNil
}

func modulo(vm *machine, L *lua.LState) int {
	if a, ok := L.Get(1).(lua.LNumber); ok {
		if b, ok := L.Get(2).(lua.LNumber); ok {
			return vm.pushNumber(L, remainder(float64(a), float64(b)))
		}
	}
	L.Push(vm.arithmetic(L, "__mod", remainder))
	return 1
}

func remainder(a, b float64) float64 {
	return a - float64(math.Floor(a/b)*b) // the conversion forbids a fused multiply-add
}

func length(vm *machine, L *lua.LState) int {
	switch v := L.Get(1).(type) {
	case lua.LString:
		vm.pushNumber(L, float64(len(v)))
	case *lua.LTable:
		vm.pushNumber(L, float64(tableLength(vm.open(v)))) // Lua 5.1 ignores a table's __len
	default:
		vm.badOperand(L, "get length of", 1, v)
	}
	return 1
}

// bound converts a limit or the step of a numeric for.
func bound(vm *machine, L *lua.LState) int {
	if n, ok := toNumber(L.Get(1)); ok {
		vm.pushNumber(L, float64(n))
	}
	return 1 // anything else: the VM raises the error
}

// arithmetic applies op to two operands of which at least one may be text.
func (vm *machine) arithmetic(L *lua.LState, event string, op func(a, b float64) float64) lua.LValue {
	a, b := L.Get(1), L.Get(2)
	x, ok1 := toNumber(a)
	y, ok2 := toNumber(b)
	if ok1 && ok2 {
		return vm.arena.number(op(float64(x), float64(y)))
	}
	return vm.binary(L, event, a, b, func() {
		if ok1 {
			vm.badOperand(L, "perform arithmetic on", 2, b)
		}
		vm.badOperand(L, "perform arithmetic on", 1, a)
	})
}

// textArithmetic goes into the metatable of strings. The VM looks there before it converts text itself, which
// would read "010" as octal.
var textArithmetic = map[string]func(a, b float64) float64{
	"__add": func(a, b float64) float64 { return a + b },
	"__sub": func(a, b float64) float64 { return a - b },
	"__mul": func(a, b float64) float64 { return a * b },
	"__div": func(a, b float64) float64 { return a / b },
	"__pow": math.Pow,
	"__mod": remainder,
}

func (vm *machine) openStrings() {
	meta := vm.state.NewTable()
	for event, op := range textArithmetic {
		meta.RawSetString(event, native(func(vm *machine, L *lua.LState) int {
			L.Push(vm.arithmetic(L, event, op))
			return 1
		}))
	}
	meta.RawSetString("__unm", native(func(vm *machine, L *lua.LState) int {
		n, ok := toNumber(L.Get(1))
		if !ok {
			vm.badOperand(L, "perform arithmetic on", 1, L.Get(1))
		}
		L.Push(-n)
		return 1
	}))
	shown := vm.globals.RawGetString("string").(*lua.LTable)
	meta.RawSetString("__index", vm.open(shown)) // not reachable for scripts: see getmetatable
	vm.state.SetMetatable(lua.LString(""), meta)
	vm.stringMeta = vm.seal(vm.module(nil, field{"__index", shown}))
}
