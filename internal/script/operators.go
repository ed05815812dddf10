package script

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

// This file implements the operators that the interpreter, gopher-lua, evaluates differently from
// Lua 5.1. The compiler translates those operators into calls to the helpers below. For example,
// a % b becomes a call to modulo. Short table constructors become calls too, so that their tables
// come from L.arena, a block of memory that is reused from one script to the next.
//
// Each helper finds its operands on the stack of the Lua state L, numbered from 1, pushes its
// result and returns 1. reserve and work charge memory and CPU time to the script. badOperand
// raises Lua's type error for the operand with the given number, and does not return.

// These are the names of the helperFunctions.
const (
	concatName = "concat"
	moduloName = "modulo"
	powerName  = "power"
	lengthName = "length"
	boundName  = "bound"
	listName   = "list"
	recordName = "record"
)

var helperFunctions = map[string]function{
	concatName: concat, moduloName: modulo, lengthName: length, boundName: bound,
	listName: newList, recordName: newRecord,
	powerName: func(L thread) int { return L.pushAll(L.arithmetic("__pow", power)) },
}

// newList implements a constructor of the form {a, b, c}.
func newList(L thread) int {
	n := L.GetTop()
	t := L.newTable(n)
	for i := 1; i <= n; i++ {
		t.RawSetInt(i, L.Get(i))
	}
	L.Push(t)
	return 1
}

// newRecord implements a constructor of the form {a = x, b = y}. Its arguments are alternating
// names and values. The table is small, so its memory is not reserved, just as for the tables that
// the VM creates.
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

// concat implements a chain of concatenations, such as a .. b .. c. The operator is
// right-associative.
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

// numberTextBytes is the maximum number of bytes that appendNumber appends.
const numberTextBytes = 24

// concatValues is the slow path of concat. It handles operands that are neither strings nor numbers
// by calling their __concat metamethods.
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

// binary calls the metamethod for event on a, or else on b. If neither operand has that metamethod,
// it calls raiseTypeError, which must not return.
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

// metamethod returns the metamethod for event if v is a table or userdata, and nil otherwise.
// Strings are excluded because their metatable contains only this package's internal metamethods.
func metamethod(L thread, v lua.LValue, event string) lua.LValue {
	switch v.Type() {
	case lua.LTTable, lua.LTUserData:
		return L.GetMetaField(v, event)
	}
	return lua.LNil
}

// modulo implements the % operator.
func modulo(L thread) int {
	if a, ok := L.Get(1).(lua.LNumber); ok {
		if b, ok := L.Get(2).(lua.LNumber); ok {
			return L.pushNumber(remainder(float64(a), float64(b)))
		}
	}
	L.Push(L.arithmetic("__mod", remainder))
	return 1
}

// remainder returns a % b as Lua defines it, with the sign of b.
func remainder(a, b float64) float64 {
	return a - float64(math.Floor(a/b)*b) // the conversion prevents a fused multiply-add
}

// length implements the # operator.
func length(L thread) int {
	switch v := L.Get(1).(type) {
	case lua.LString:
		L.pushNumber(float64(len(v)))
	case *lua.LTable:
		L.pushNumber(float64(tableLength(L.unwrap(v)))) // Lua 5.1 ignores __len for tables
	default:
		L.badOperand("get length of", 1, v)
	}
	return 1
}

// bound converts the start, limit or step of a numeric for loop to a number.
func bound(L thread) int {
	if n, ok := toNumber(L.Get(1)); ok {
		L.pushNumber(float64(n))
	}
	return 1 // otherwise return the argument, so that the VM raises the error
}

// arithmetic applies op to the two arguments after converting strings to numbers. If a conversion
// fails, it calls the metamethod for event instead.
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

// textArithmetic lists the arithmetic metamethods that are installed for strings. The VM checks the
// metatable before it converts a string itself, so these override its conversion, which would parse
// "010" as octal.
var textArithmetic = map[string]func(a, b float64) float64{
	"__add": func(a, b float64) float64 { return a + b },
	"__sub": func(a, b float64) float64 { return a - b },
	"__mul": func(a, b float64) float64 { return a * b },
	"__div": func(a, b float64) float64 { return a / b },
	"__pow": power,
	"__mod": remainder,
}

// openStrings installs the metatable for strings, which provides arithmetic and method calls such
// as s:upper().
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
	stringLib := vm.globals.RawGetString("string").(*lua.LTable)
	meta.RawSetString("__index", vm.unwrap(stringLib)) // hidden from scripts; see baseGetMetatable
	vm.state.SetMetatable(lua.LString(""), meta)
	vm.stringMeta = vm.seal(vm.module(nil, field{"__index", stringLib}))
}
