package script

import (
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

var baseFunctions = map[string]function{
	"assert":         baseAssert,
	"collectgarbage": baseCollectGarbage,
	"error":          baseError,
	"gcinfo":         func(vm *machine, L *lua.LState) int { return vm.pushNumber(L, 0) },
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

// openBase makes the global environment: the functions of Lua's base library that Redis offers.
func (vm *machine) openBase() {
	vm.globals = vm.module(vm.natives[""], field{"_VERSION", lua.LString("Lua 5.1")})
	vm.pairsStep, vm.ipairsStep = vm.natives[""]["next"], native(ipairsStep)
	missing := vm.state.CreateTable(0, 1)
	missing.RawSetString("__index", native(missingGlobal))
	vm.globals.Metatable, vm.globalMeta = missing, vm.seal(missing)
	vm.environment = vm.seal(vm.globals)
	vm.globals.RawSetString("_G", vm.environment)
	vm.state.Env, vm.state.G.Global = vm.environment, vm.environment
}

func missingGlobal(vm *machine, L *lua.LState) int {
	name, ok := toText(L.Get(2))
	if !ok {
		vm.fail(L, "Second argument to luaProtectedTableError must be a string or number")
	}
	vm.fail(L, "Script attempted to access nonexistent global variable '%s'", name)
	return 0
}

func baseAssert(vm *machine, L *lua.LState) int {
	if lua.LVIsFalse(vm.any(L, 1)) {
		text := "assertion failed!"
		if L.Get(2) != lua.LNil {
			text = vm.text(L, 2)
		}
		vm.fail(L, "%s", text)
	}
	return L.GetTop()
}

// baseCollectGarbage does nothing: the Go runtime collects garbage by itself.
func baseCollectGarbage(vm *machine, L *lua.LState) int {
	option := "collect"
	if L.Get(1) != lua.LNil {
		option = vm.text(L, 1)
	}
	switch option {
	case "collect", "count", "step", "stop", "restart", "setpause", "setstepmul":
	default:
		vm.badArgument(L, 1, "invalid option '%s'", option)
	}
	vm.optInteger(L, 2, 0)
	if option == "step" {
		L.Push(lua.LTrue)
	} else {
		L.Push(lua.LNumber(0))
	}
	return 1
}

func baseError(vm *machine, L *lua.LState) int {
	value := L.Get(1)
	level := int(int32(vm.optInteger(L, 2, 1)))
	if text, ok := toText(value); ok && level > 0 {
		vm.meter.reserve(L, len(text))
		value = lua.LString(vm.where(L, level) + text)
	}
	vm.raise(L, value)
	return 0
}

func baseGetMetatable(vm *machine, L *lua.LState) int {
	meta := lua.LNil
	switch v := vm.any(L, 1).(type) {
	case lua.LString:
		meta = vm.stringMeta
	case *lua.LTable:
		if v == vm.environment {
			meta = vm.globalMeta
		} else if vm.sealed[v] == nil {
			meta = vm.protected(v.Metatable)
		}
	}
	L.Push(meta)
	return 1
}

// protected returns the metatable's field __metatable if it has one.
func (vm *machine) protected(meta lua.LValue) lua.LValue {
	if t, ok := meta.(*lua.LTable); ok {
		if v := vm.open(t).RawGetString("__metatable"); v != lua.LNil {
			return v
		}
	}
	return meta
}

func baseSetMetatable(vm *machine, L *lua.LState) int {
	t := vm.table(L, 1)
	meta := L.Get(2)
	if _, ok := meta.(*lua.LTable); !ok && (meta != lua.LNil || L.GetTop() < 2) {
		vm.badArgument(L, 2, "nil or table expected")
	}
	vm.writable(L, t)
	if vm.protected(t.Metatable) != t.Metatable {
		vm.fail(L, "cannot change a protected metatable")
	}
	t.Metatable = meta
	L.SetTop(1)
	return 1
}

func basePairs(vm *machine, L *lua.LState) int {
	t := vm.table(L, 1)
	L.Push(vm.pairsStep)
	L.Push(t)
	L.Push(lua.LNil)
	return 3
}

func baseIpairs(vm *machine, L *lua.LState) int {
	t := vm.table(L, 1)
	L.Push(vm.ipairsStep)
	L.Push(t)
	L.Push(lua.LNumber(0))
	return 3
}

func ipairsStep(vm *machine, L *lua.LState) int {
	i := vm.int32(L, 2) + 1
	v := tableGet(vm.open(vm.table(L, 1)), i)
	if v == lua.LNil {
		return 0
	}
	vm.pushNumber(L, float64(i))
	L.Push(v)
	return 2
}

func baseNext(vm *machine, L *lua.LState) int {
	key, value := nextEntry(vm.open(vm.table(L, 1)), L.Get(2))
	L.Push(key)
	if key == lua.LNil {
		return 1
	}
	L.Push(value)
	return 2
}

func baseRawEqual(vm *machine, L *lua.LState) int {
	L.Push(lua.LBool(L.RawEqual(vm.any(L, 1), vm.any(L, 2))))
	return 1
}

func baseRawGet(vm *machine, L *lua.LState) int {
	L.Push(vm.open(vm.table(L, 1)).RawGet(vm.any(L, 2)))
	return 1
}

func baseRawSet(vm *machine, L *lua.LState) int {
	t := vm.table(L, 1)
	key, value := vm.any(L, 2), vm.any(L, 3)
	vm.writable(L, t)
	vm.meter.watchClosely() // like an assignment to an index
	L.RawSet(t, key, value)
	L.SetTop(1)
	return 1
}

// basePcall returns the text of an error that redis.call or redis.error_reply has made, as Redis does since
// version 7: scripts from before expect text.
func basePcall(vm *machine, L *lua.LState) int {
	if L.GetTop() == 0 { // Redis does not check this
		L.Push(lua.LFalse)
		return 1
	}
	err := vm.protect(L, L.GetTop()-1, lua.MultRet)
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
	L.Push(lua.LFalse)
	L.Push(value)
	return 2
}

func baseXpcall(vm *machine, L *lua.LState) int {
	handler := vm.any(L, 2)
	L.SetTop(1)
	err := vm.protect(L, 0, lua.MultRet)
	if err == nil {
		L.Insert(lua.LTrue, 1)
		return L.GetTop()
	}
	L.Push(handler)
	L.Push(err.Object)
	if err := vm.protect(L, 1, 1); err != nil {
		L.Push(err.Object)
	}
	L.Insert(lua.LFalse, L.GetTop())
	return 2
}

func baseSelect(vm *machine, L *lua.LState) int {
	top := L.GetTop()
	if s, ok := L.Get(1).(lua.LString); ok && strings.HasPrefix(string(s), "#") {
		return vm.pushNumber(L, float64(top-1))
	}
	n := vm.int32(L, 1)
	if n < 0 {
		n += top
	} else if n > top {
		n = top
	}
	if n < 1 {
		vm.badArgument(L, 1, "index out of range")
	}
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

func baseType(vm *machine, L *lua.LState) int {
	L.Push(typeNames[vm.any(L, 1).Type()])
	return 1
}

func baseToString(vm *machine, L *lua.LState) int {
	v := vm.any(L, 1)
	switch typed := v.(type) {
	case lua.LString:
		L.Push(v)
		return 1
	case lua.LNumber:
		return vm.pushBuffer(L, appendNumber(vm.arena.buffer[:0], float64(typed)))
	}
	if fn := metamethod(L, v, "__tostring"); fn != lua.LNil {
		L.Push(fn)
		L.Push(v)
		vm.invoke(L, 1, 1)
		return 1
	}
	L.Push(lua.LString(vm.describeValue(v)))
	return 1
}

// describeValue is tostring without metamethods. Tables and functions get numbers in the order in which they
// are first shown, and not their addresses: equal runs give equal texts.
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
	return fmt.Sprintf("%s: 0x%012x", v.Type(), 16*number)
}

func baseToNumber(vm *machine, L *lua.LState) int {
	base := vm.optInteger(L, 2, 10)
	if base == 10 {
		n, ok := toNumber(vm.any(L, 1))
		if !ok {
			L.Push(lua.LNil)
		} else {
			vm.pushNumber(L, float64(n))
		}
		return 1
	}
	s := vm.text(L, 1)
	if base < 2 || base > 36 {
		vm.badArgument(L, 2, "base out of range")
	}
	if n, ok := parseInteger(s, uint64(base)); ok {
		L.Push(lua.LNumber(n))
	} else {
		L.Push(lua.LNil)
	}
	return 1
}

// parseInteger is C's strtoul, with white space around the figures.
func parseInteger(s string, base uint64) (float64, bool) {
	s = strings.Trim(s, space)
	negative := strings.HasPrefix(s, "-")
	if negative || strings.HasPrefix(s, "+") {
		s = s[1:]
	}
	if base == 16 && len(s) > 2 && s[0] == '0' && s[1]|32 == 'x' {
		s = s[2:]
	}
	if s == "" {
		return 0, false
	}
	var n uint64
	overflow := false
	for i := range len(s) {
		figure := uint64(36)
		switch c := s[i]; {
		case isDigit(c):
			figure = uint64(c - '0')
		case isAlpha(c):
			figure = uint64(c|32-'a') + 10
		}
		if figure >= base {
			return 0, false
		}
		next := n*base + figure
		overflow = overflow || n > (1<<64-1-figure)/base
		n = next
	}
	if overflow {
		return float64(uint64(1<<64 - 1)), true
	}
	if negative {
		n = -n
	}
	return float64(n), true
}

func baseUnpack(vm *machine, L *lua.LState) int {
	t := vm.open(vm.table(L, 1))
	from := int(int32(vm.optInteger(L, 2, 1)))
	var to int
	if L.Get(3) == lua.LNil {
		to = tableLength(t)
	} else {
		to = vm.int32(L, 3)
	}
	if from > to {
		return 0
	}
	n := to - from + 1
	if n+L.GetTop() > maxStack {
		vm.fail(L, "too many results to unpack")
	}
	vm.meter.work(L, n)
	for i := from; i <= to; i++ {
		L.Push(tableGet(t, i))
	}
	return n
}

func baseLoadString(vm *machine, L *lua.LState) int {
	source := vm.text(L, 1)
	name := source
	if L.Get(2) != lua.LNil {
		name = vm.text(L, 2)
	}
	return vm.load(L, source, name)
}

func baseLoad(vm *machine, L *lua.LState) int {
	reader := vm.function(L, 1)
	name := "=(load)"
	if L.Get(2) != lua.LNil {
		name = vm.text(L, 2)
	}
	var source []byte
	for {
		vm.meter.tick(L)
		L.Push(reader)
		vm.invoke(L, 0, 1)
		piece := L.Get(-1)
		L.Pop(1)
		text, ok := toText(piece)
		if piece == lua.LNil || ok && text == "" {
			return vm.load(L, string(source), name)
		}
		if !ok {
			vm.raise(L, lua.LString("reader function must return a string"))
		}
		source = vm.meter.append(L, source, text)
	}
}

// load pushes the function of a chunk, or nil and an error message.
func (vm *machine) load(L *lua.LState, source, name string) int {
	vm.meter.reserve(L, compileCost(source, vm.meter.limit))
	c, err := compile(source, chunkName(name), len(vm.chunks), linker{natives: vm.natives})
	if err != nil {
		L.Push(lua.LNil)
		L.Push(lua.LString(err.Error()))
		return 2
	}
	vm.meter.watchClosely()
	vm.chunks = append(vm.chunks, c)
	vm.compiled += c.size()
	main := vm.mainFunction(c)
	L.Push(&main)
	return 1
}
