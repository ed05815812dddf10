package script

import (
	"fmt"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// baseFunctions is the subset of Lua's base library that Redis makes available to scripts. Each Go
// function baseX implements the Lua function x, as described in section 5.1 of the Lua 5.1
// reference manual. It reads its arguments from the stack of L, pushes its results, and returns
// their count.
//
// The check and opt methods of L return a required or optional argument, counting from 1. fail,
// badArgument and raise throw a Lua error and do not return. protect calls a function and catches
// its error. reserve, work and tick charge memory and CPU time to the script.
//
// Scripts must not modify globals or libraries, so they see those tables through read-only proxies,
// which are empty tables whose metatable forwards reads. seal creates a proxy, and unwrap and
// readTable return the table behind it. The tables of a function library use copy-on-write proxies,
// which thaw and ensureWritable turn into ordinary tables.
var baseFunctions = map[string]function{
	"assert":         baseAssert,
	"collectgarbage": baseCollectGarbage,
	"error":          baseError,
	"gcinfo":         func(L thread) int { return L.pushNumber(0) },
	"getmetatable":   baseGetMetatable,
	"ipairs":         baseIpairs,
	"load":           baseLoad,
	"loadstring":     baseLoadString,
	"next":           baseNext,
	"pairs":          basePairs,
	"pcall":          basePcall,
	"rawequal":       baseRawEqual,
	"rawget":         baseRawGet,
	"rawset":         baseRawSet,
	"select":         baseSelect,
	"setmetatable":   baseSetMetatable,
	"tonumber":       baseToNumber,
	"tostring":       baseToString,
	"type":           baseType,
	"unpack":         baseUnpack,
	"xpcall":         baseXpcall,
}

// openBase creates the global environment and installs the base library in it.
func (vm *machine) openBase() {
	vm.globals = vm.module(vm.natives[""], field{"_VERSION", lua.LString("Lua 5.1")})
	vm.pairsStep = vm.natives[""]["next"]
	vm.ipairsStep = native(ipairsStep)
	missing := vm.state.CreateTable(0, 1)
	missing.RawSetString("__index", native(missingGlobal))
	vm.globals.Metatable, vm.globalMeta = missing, vm.seal(missing)
	vm.environment = vm.seal(vm.globals)
	vm.globals.RawSetString("_G", vm.environment)
	vm.state.Env, vm.state.G.Global = vm.environment, vm.environment
}

// missingGlobal is the __index metamethod of the globals. As in Redis, reading an undefined global
// is an error.
func missingGlobal(L thread) int {
	name, ok := toText(L.Get(2))
	if !ok {
		L.fail("Second argument to luaProtectedTableError must be a string or number")
	}
	L.fail("Script attempted to access nonexistent global variable '%s'", name)
	return 0
}

func baseAssert(L thread) int {
	if lua.LVIsFalse(L.checkAny(1)) {
		L.fail("%s", L.optString(2, "assertion failed!"))
	}
	return L.GetTop()
}

// baseCollectGarbage only validates its arguments, because the Go runtime collects garbage
// automatically.
func baseCollectGarbage(L thread) int {
	option := L.optString(1, "collect")
	switch option {
	case "collect", "count", "step", "stop", "restart", "setpause", "setstepmul":
	default:
		L.badArgument(1, "invalid option '%s'", option)
	}
	L.optInteger(2, 0)
	if option == "step" {
		return L.pushAll(lua.LTrue)
	}
	return L.pushNumber(0)
}

func baseError(L thread) int {
	value := L.Get(1)
	level := L.optInt32(2, 1)
	if text, ok := toText(value); ok && level > 0 {
		L.reserve(len(text))
		value = lua.LString(L.where(level) + text)
	}
	L.raise(value)
	return 0
}

// baseGetMetatable implements getmetatable. It hides the internal metatables of strings, the global
// environment and read-only proxies, and returns what a script would see in Redis.
func baseGetMetatable(L thread) int {
	meta := lua.LNil
	switch v := L.checkAny(1).(type) {
	case lua.LString:
		meta = L.stringMeta
	case *lua.LTable:
		if v == L.environment {
			meta = L.globalMeta
		} else if L.unwrap(v) == v {
			meta = L.protected(v.Metatable)
		}
	}
	L.Push(meta)
	return 1
}

// protected returns the __metatable field of meta if that field is set, and meta itself otherwise.
func (vm *machine) protected(meta lua.LValue) lua.LValue {
	if t, ok := meta.(*lua.LTable); ok {
		if v := vm.unwrap(t).RawGetString("__metatable"); v != lua.LNil {
			return v
		}
	}
	return meta
}

func baseSetMetatable(L thread) int {
	t := L.checkTable(1)
	meta := L.Get(2)
	if _, ok := meta.(*lua.LTable); !ok && (meta != lua.LNil || L.GetTop() < 2) {
		L.badArgument(2, "nil or table expected")
	}
	L.ensureWritable(t)
	if L.protected(t.Metatable) != t.Metatable {
		L.fail("cannot change a protected metatable")
	}
	if table, ok := meta.(*lua.LTable); ok {
		L.thaw(table) // gopher-lua reads the fields of a metatable directly
	}
	t.Metatable = meta
	L.SetTop(1)
	return 1
}

func basePairs(L thread) int {
	t := L.checkTable(1)
	return L.pushAll(L.pairsStep, t, lua.LNil)
}

func baseIpairs(L thread) int {
	t := L.checkTable(1)
	return L.pushAll(L.ipairsStep, t, lua.LNumber(0))
}

// ipairsStep is the iterator function that ipairs returns.
func ipairsStep(L thread) int {
	i := L.checkInt32(2) + 1
	v := tableGet(L.readTable(1), i)
	if v == lua.LNil {
		return 0
	}
	L.pushNumber(float64(i))
	L.Push(v)
	return 2
}

func baseNext(L thread) int {
	key, value := nextEntry(L.readTable(1), L.Get(2))
	L.Push(key)
	if key == lua.LNil {
		return 1
	}
	L.Push(value)
	return 2
}

func baseRawEqual(L thread) int {
	L.Push(lua.LBool(L.RawEqual(L.checkAny(1), L.checkAny(2))))
	return 1
}

func baseRawGet(L thread) int {
	L.Push(L.readTable(1).RawGet(L.checkAny(2)))
	return 1
}

func baseRawSet(L thread) int {
	t := L.checkTable(1)
	key := L.checkAny(2)
	value := L.checkAny(3)
	L.ensureWritable(t)
	L.meter.useShortStride() // may extend a large array, like t[i] = v
	L.RawSet(t, key, value)
	L.SetTop(1)
	return 1
}

// basePcall implements pcall. If the error is a table created by redis.call or redis.error_reply,
// it returns only the message. Redis has done the same since version 7, because older scripts
// expect a string.
func basePcall(L thread) int {
	if L.GetTop() == 0 { // Redis does not raise an error here
		L.Push(lua.LFalse)
		return 1
	}
	err := L.protect(L.GetTop()-1, lua.MultRet)
	if err == nil {
		L.Insert(lua.LTrue, 1)
		return L.GetTop()
	}
	value := err.Object
	if t, ok := value.(*lua.LTable); ok {
		if text, ok := toText(L.GetField(t, "err")); ok {
			value = lua.LString(text)
		}
	}
	return L.pushAll(lua.LFalse, value)
}

// baseXpcall implements xpcall. The handler runs after the stack has been unwound.
func baseXpcall(L thread) int {
	handler := L.checkAny(2)
	L.SetTop(1)
	err := L.protect(0, lua.MultRet)
	if err == nil {
		L.Insert(lua.LTrue, 1)
		return L.GetTop()
	}
	L.pushAll(handler, err.Object)
	if err := L.protect(1, 1); err != nil {
		L.Push(err.Object)
	}
	// Return false, followed by the handler's result, which is on top of the stack.
	L.Insert(lua.LFalse, L.GetTop())
	return 2
}

func baseSelect(L thread) int {
	top := L.GetTop()
	if s, ok := L.Get(1).(lua.LString); ok && strings.HasPrefix(string(s), "#") {
		return L.pushNumber(float64(top - 1))
	}
	n := L.checkInt32(1)
	if n < 0 {
		n += top
	} else if n > top {
		n = top
	}
	if n < 1 {
		L.badArgument(1, "index out of range")
	}
	// The results are already on the stack: they are the arguments from the nth on, not counting
	// the selector.
	return top - n
}

var typeNames = [...]lua.LValue{
	lua.LTNil:      lua.LString("nil"),
	lua.LTBool:     lua.LString("boolean"),
	lua.LTNumber:   lua.LString("number"),
	lua.LTString:   lua.LString("string"),
	lua.LTFunction: lua.LString("function"),
	lua.LTUserData: lua.LString("userdata"),
	lua.LTThread:   lua.LString("thread"),
	lua.LTTable:    lua.LString("table"),
}

func baseType(L thread) int {
	L.Push(typeNames[L.checkAny(1).Type()])
	return 1
}

func baseToString(L thread) int {
	v := L.checkAny(1)
	switch typed := v.(type) {
	case lua.LString:
		L.Push(v)
		return 1
	case lua.LNumber:
		return L.pushBuffer(appendNumber(L.arena.buffer[:0], float64(typed)))
	}
	if fn := metamethod(L, v, "__tostring"); fn != lua.LNil {
		return L.pushAll(L.apply(fn, v))
	}
	L.Push(lua.LString(L.describeValue(v)))
	return 1
}

// describeValue implements tostring for a value without a __tostring metamethod. To keep runs
// deterministic, it identifies tables and functions by sequential numbers, assigned on first use,
// instead of by their addresses.
func (vm *machine) describeValue(v lua.LValue) string {
	if text, ok := toText(v); ok {
		return text
	}
	switch v {
	case lua.LNil, lua.LTrue, lua.LFalse:
		return v.String()
	case vm.null:
		return "userdata: (nil)"
	}
	number, ok := vm.names[v]
	if !ok {
		if vm.names == nil {
			vm.names = map[lua.LValue]int{}
		}
		number = len(vm.names) + 1
		vm.names[v] = number
	}
	// Format the number so that it looks like an aligned address.
	return fmt.Sprintf("%s: 0x%012x", v.Type(), 16*number)
}

func baseToNumber(L thread) int {
	base := L.optInteger(2, 10)
	if base == 10 {
		n, ok := toNumber(L.checkAny(1))
		if !ok {
			return L.pushAll(lua.LNil)
		}
		return L.pushNumber(float64(n))
	}
	s := L.checkString(1)
	if base < 2 || base > 36 {
		L.badArgument(2, "base out of range")
	}
	if n, ok := parseInteger(s, base); ok {
		return L.pushNumber(n)
	}
	return L.pushAll(lua.LNil)
}

// parseInteger parses s like C's strtoul, allowing white space around the digits.
func parseInteger(s string, base int) (float64, bool) {
	s = strings.Trim(s, space)
	negative := strings.HasPrefix(s, "-")
	if negative || strings.HasPrefix(s, "+") {
		s = s[1:]
	}
	if base == 16 && len(s) > 2 && s[0] == '0' && s[1]|32 == 'x' {
		s = s[2:]
	}

	// Validate the digits first, because ParseUint stops on overflow and would miss an invalid
	// digit after that point.
	validDigits := "0123456789abcdefghijklmnopqrstuvwxyz"[:base]
	if s == "" || strings.Trim(s, validDigits+strings.ToUpper(validDigits)) != "" {
		return 0, false
	}
	n, err := strconv.ParseUint(s, base, 64)
	if err != nil {
		return float64(n), true // saturate on overflow, regardless of the sign
	}
	if negative {
		n = -n
	}
	return float64(n), true
}

func baseUnpack(L thread) int {
	t := L.readTable(1)
	from := L.optInt32(2, 1)
	to := L.lastIndex(3, t)
	if from > to {
		return 0
	}
	n := to - from + 1
	if n+L.GetTop() > maxStack {
		L.fail("too many results to unpack")
	}
	L.work(n)
	for i := from; i <= to; i++ {
		L.Push(tableGet(t, i))
	}
	return n
}

func baseLoadString(L thread) int {
	source := L.checkString(1)
	return L.load(source, L.optString(2, source))
}

// baseLoad implements load, which calls a reader function repeatedly to obtain the source.
func baseLoad(L thread) int {
	reader := L.checkFunction(1)
	name := L.optString(2, "=(load)")
	var source []byte
	for {
		L.tick()
		piece := L.apply(reader)
		text, ok := toText(piece)
		if piece == lua.LNil || (ok && text == "") {
			return L.load(string(source), name)
		}
		if !ok {
			L.raiseText("reader function must return a string")
		}
		source = L.append(source, text)
	}
}

// load compiles source and pushes the resulting function, or nil and an error message.
func (L thread) load(source, name string) int {
	// compileCost may stop counting only at a cost that reserve is certain to reject.
	L.reserve(compileCost(source, L.meter.measureAt()))
	c, err := compile(source, chunkName(name), len(L.chunks), linker{natives: L.natives})
	if err != nil {
		return L.pushAll(lua.LNil, lua.LString(err.Error()))
	}
	L.meter.useShortStride()
	L.chunks = append(L.chunks, c)
	L.compiled += c.size()
	main := L.mainFunction(c)
	L.Push(&main)
	return 1
}
