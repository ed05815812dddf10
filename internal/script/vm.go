package script

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// machine is one Lua state with Redis's libraries. It runs one script at a time, and keeps nothing of it.
type machine struct {
	state       *lua.LState
	globals     *lua.LTable                 // what scripts see as globals; they cannot change it
	loading     *lua.LTable                 // the same for the code of a library
	environment *lua.LTable                 // leads to one of them
	arrayMark   *lua.LTable                 // the metatable of decoded JSON arrays: see arrayField
	sealed      map[*lua.LTable]*lua.LTable // read-only table → its content
	natives     natives
	main        lua.LFunction     // of the current run
	keys, args  *lua.LTable       // KEYS and ARGV
	listsShown  bool              // they are among the globals; functions of libraries do not see them
	errorHook   func(*lua.LState) // onError
	null        *lua.LUserData    // cjson.null
	guard       *lua.LFunction    // see protect
	enter       *lua.LFunction    // see newStarter
	starter     *lua.LFunction    // see lib_coroutine.go
	meter       meter

	stringMeta *lua.LTable // what getmetatable("") returns
	globalMeta *lua.LTable // the same for _G
	pairsStep  *lua.LFunction
	ipairsStep *lua.LFunction
	arena      arena
	instances  instances
	generation uint64 // of the Engine when it made the machine

	// The current run.
	chunks       []*chunk // 0 is the script; others were compiled by it
	compiled     int      // bytes of the others
	input        Input
	registration *registration // of a library whose code is running; nil: none
	resp         int           // the version that the script has chosen for replies
	random       random
	json         jsonOptions
	nesting      int    // calls from Go into Lua
	position     string // where the last error was raised
	names        map[lua.LValue]int
	threads      map[*lua.LState]*lua.LFunction // coroutines that were not yet started
	broken       bool                           // by a panic, or too large: not to be used again

	// Buffers of redis.call.
	words [][]byte
	reply []byte
}

// A thread is a machine and the Lua state that is running in it: the main state or a coroutine.
// Functions written in Go take their arguments from its stack, and push their results there. It is
// passed by value and called L, as in Lua's C API.
type thread struct {
	*machine
	*lua.LState
}

// The limits of Lua 5.1.
const (
	maxCalls   = 20000 // LUAI_MAXCALLS
	maxNesting = 199   // LUAI_MAXCCALLS, without the server's own call
	maxStack   = 8000  // LUAI_MAXCSTACK: arguments and results of a function written in C
)

func newVM(o Options, shared natives) *machine {
	limitArrays()
	L := lua.NewState(lua.Options{
		SkipOpenLibs:        true,
		CallStackSize:       maxCalls,
		MinimizeStackMemory: true,
		RegistrySize:        1 << 10,
		RegistryGrowStep:    1 << 12,
		RegistryMaxSize:     1 << 20,
	})
	vm := &machine{state: L, natives: shared, sealed: map[*lua.LTable]*lua.LTable{}, null: L.NewUserData()}
	vm.meter = meter{vm: vm, limit: o.MaxMemory}
	vm.keys = emptyTable()
	vm.args = emptyTable()
	vm.errorHook = func(state *lua.LState) { thread{vm, state}.onError() }
	L.SetContext(&vm.meter)
	vm.openInstances()
	vm.openBase()
	vm.library("string")
	vm.library("table")
	vm.library("math", field{"pi", lua.LNumber(math.Pi)}, field{"huge", lua.LNumber(math.Inf(1))})
	vm.library("coroutine")
	vm.library("bit")
	vm.library("struct")
	vm.library("cmsgpack", messageFields...)
	vm.openJSON()
	vm.openRedis(o.Version)
	vm.openStrings()
	vm.guard = native(guard)
	vm.enter = native(func(L thread) int { L.Panic = L.errorHook; return 0 })
	vm.starter = vm.newStarter()
	return vm
}

// library adds a read-only table of functions to the globals. more has other fields.
func (vm *machine) library(name string, more ...field) {
	vm.globals.RawSetString(name, vm.seal(vm.module(vm.natives[name], more...)))
}

type field struct {
	name  string
	value lua.LValue
}

func (vm *machine) module(functions map[string]*lua.LFunction, more ...field) *lua.LTable {
	t := vm.state.CreateTable(0, len(functions)+len(more))
	for _, name := range slices.Sorted(maps.Keys(functions)) { // pairs follows the order of insertion
		t.RawSetString(name, functions[name])
	}
	for _, f := range more {
		t.RawSetString(f.name, f.value)
	}
	return t
}

// seal returns a table that reads like content and cannot be changed. gopher-lua has no read-only tables:
// the result is an empty one whose metatable leads to content. The functions that bypass metatables (pairs,
// rawget and others) call open.
func (vm *machine) seal(content *lua.LTable) *lua.LTable {
	facade := vm.state.CreateTable(0, 0)
	meta := vm.state.CreateTable(0, 2)
	meta.RawSetString("__index", content)
	meta.RawSetString("__newindex", native(refuseChange))
	facade.Metatable = meta
	vm.sealed[facade] = content
	return facade
}

func refuseChange(L thread) int {
	L.fail(readOnly)
	return 0
}

const readOnly = "Attempt to modify a readonly table"

// open returns the content of a read-only or frozen table, and any other table as it is.
func (vm *machine) open(t *lua.LTable) *lua.LTable {
	if t.Metatable == lua.LNil {
		return t
	}
	if t.Metatable == vm.instances.frozen {
		return vm.instances.current.contents[t]
	}
	if content, ok := vm.sealed[t]; ok {
		return content
	}
	return t
}

// writable must be called before a table is changed. It raises an error for a read-only table, with the text that
// Redis gives to functions in C.
func (L thread) writable(t *lua.LTable) {
	L.thaw(t)
	if t.Metatable != lua.LNil && L.sealed[t] != nil {
		L.raiseText(readOnly)
	}
}

// invoke calls a Lua value from Go. The function and its arguments are on the stack, as for L.Call.
func (L thread) invoke(args, results int) {
	if v := L.Get(-1 - args); v.Type() != lua.LTFunction && metamethod(L, v, "__call") == lua.LNil {
		L.raiseText("attempt to call a " + v.Type().String() + " value")
	}
	if L.nesting >= maxNesting {
		L.raiseText("C stack overflow")
	}
	L.nesting++
	L.Call(args, results)
	L.nesting--
}

// apply is invoke for a function that is not on the stack. It returns the first result.
func (L thread) apply(fn lua.LValue, args ...lua.LValue) lua.LValue {
	L.Push(fn)
	L.invoke(L.pushAll(args...), 1)
	result := L.Get(-1)
	L.Pop(1)
	return result
}

// protect is invoke that returns an error instead of raising it.
func (L thread) protect(args, results int) *lua.ApiError {
	nesting := L.nesting
	building := L.meter.building
	L.Insert(L.guard, L.GetTop()-args)
	// An error makes gopher-lua close all upvalues of the list, also those of the callers, which go on.
	callers := *openUpvalues(L.LState)
	*openUpvalues(L.LState) = nil
	err := L.PCall(args+1, results, nil)
	*openUpvalues(L.LState) = callers
	L.nesting = nesting
	L.meter.building = building
	if err == nil {
		return nil
	}
	if L.meter.stopped != nil && nesting > 0 { // nothing in the script can handle this
		panic(err)
	}
	var api *lua.ApiError
	if !errors.As(err, &api) {
		api = &lua.ApiError{Type: lua.ApiErrorRun, Object: lua.LString(err.Error())}
	}
	return api
}

// guard is called by protect with a function and its arguments. From here, errors go through onError.
func guard(L thread) int {
	L.Panic = L.errorHook
	defer L.repair()
	L.invoke(L.GetTop()-1, lua.MultRet)
	return L.GetTop()
}

// repair turns a panic of gopher-lua into an ordinary error. One is expected: a full call stack.
func (L thread) repair() {
	switch r := recover().(type) {
	case nil:
	case *lua.ApiError:
		panic(r)
	case string:
		L.raiseText(L.where(0) + strings.Replace(r, "lua callstack", "stack", 1))
	default:
		L.broken = true
		L.raiseText(fmt.Sprintf("internal error: %v", r))
	}
}
