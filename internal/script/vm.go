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

// A machine is a state of the Lua interpreter, gopher-lua, with Redis's libraries installed. It
// runs one script at a time and is reset after each run, so that the engine can pool and reuse it.
//
// To keep runs isolated, scripts see the globals and libraries only through read-only proxies (see
// seal). Three components support a run. The meter enforces its memory and CPU limits. The arena
// supplies its strings, numbers and tables from memory that the next run reuses. The instances
// cache the result of running each function library's top-level code.
type machine struct {
	state       *lua.LState
	globals     *lua.LTable                 // the globals that scripts see
	loading     *lua.LTable                 // the globals that a library sees while loading
	environment *lua.LTable                 // read-only proxy for globals or loading
	arrayMark   *lua.LTable                 // metatable for decoded JSON arrays; see arrayField
	sealed      map[*lua.LTable]*lua.LTable // maps each read-only proxy to its contents
	natives     natives
	main        lua.LFunction     // main function of the current run
	keys, args  *lua.LTable       // KEYS and ARGV
	listsShown  bool              // KEYS and ARGV are currently globals; see showLists
	errorHook   func(*lua.LState) // calls onError
	null        *lua.LUserData    // cjson.null
	guard       *lua.LFunction    // the Go function through which protect calls
	enter       *lua.LFunction    // installs errorHook in a new coroutine
	starter     *lua.LFunction    // wraps the function of each new coroutine
	meter       meter

	stringMeta *lua.LTable // result of getmetatable("")
	globalMeta *lua.LTable // result of getmetatable(_G)
	pairsStep  *lua.LFunction
	ipairsStep *lua.LFunction
	arena      arena
	instances  instances
	generation uint64 // Engine.generation when the machine was created

	// The following fields describe the current run.
	chunks       []*chunk // the script, followed by the chunks that it has loaded
	compiled     int      // size in bytes of the loaded chunks
	input        Input
	registration *registration // non-nil while a library is being loaded
	resp         int           // RESP version selected with redis.setresp
	random       random
	json         jsonOptions
	nesting      int    // depth of nested calls from Go into Lua
	position     string // where the last error was raised
	// names holds the numbers that tostring prints in place of addresses, to keep runs
	// deterministic.
	names   map[lua.LValue]int
	threads map[*lua.LState]*lua.LFunction // coroutines that have not started yet
	broken  bool                           // panicked or grew too large; must not be reused

	// These buffers are reused by redis.call.
	words [][]byte
	reply []byte
}

// A thread pairs a machine with the Lua state that is running in it, which is either the main state
// or a coroutine. Native functions read their arguments from the thread's stack and push their
// results onto it. A thread is passed by value and is named L, as in Lua's C API.
type thread struct {
	*machine
	*lua.LState
}

// These constants match Lua 5.1's limits.
const (
	maxCalls   = 20000 // LUAI_MAXCALLS
	maxNesting = 199   // LUAI_MAXCCALLS, minus the server's own call
	maxStack   = 8000  // LUAI_MAXCSTACK, the stack size of a C function
)

// newVM creates a machine and installs all libraries in it.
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
	vm.meter = meter{vm: vm, limit: o.MaxMemory, runLimit: o.MaxMemory}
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
	vm.library("cmsgpack", msgpackFields...)
	vm.openJSON()
	vm.openRedis(o.Version)
	vm.openStrings()
	vm.guard = native(guard)
	vm.enter = native(func(L thread) int { L.Panic = L.errorHook; return 0 })
	vm.starter = vm.newStarter()
	return vm
}

// library installs the named library as a read-only global table that contains its native functions
// and any additional fields.
func (vm *machine) library(name string, fields ...field) {
	vm.globals.RawSetString(name, vm.seal(vm.module(vm.natives[name], fields...)))
}

type field struct {
	name  string
	value lua.LValue
}

// module returns a new table that contains the given functions and fields.
func (vm *machine) module(functions map[string]*lua.LFunction, fields ...field) *lua.LTable {
	t := vm.state.CreateTable(0, len(functions)+len(fields))
	for _, name := range slices.Sorted(maps.Keys(functions)) { // sorted, because pairs uses insertion order
		t.RawSetString(name, functions[name])
	}
	for _, f := range fields {
		t.RawSetString(f.name, f.value)
	}
	return t
}

// seal returns a read-only proxy for content. gopher-lua does not support read-only tables, so the
// proxy is an empty table whose metatable forwards reads to content and rejects writes. Functions
// that bypass metatables, such as pairs and rawget, must call unwrap to reach the contents.
func (vm *machine) seal(content *lua.LTable) *lua.LTable {
	proxy := vm.state.CreateTable(0, 0)
	meta := vm.state.CreateTable(0, 2)
	meta.RawSetString("__index", content)
	meta.RawSetString("__newindex", native(rejectChange))
	proxy.Metatable = meta
	vm.sealed[proxy] = content
	return proxy
}

func rejectChange(L thread) int {
	L.fail(readOnly)
	return 0
}

const readOnly = "Attempt to modify a readonly table"

// unwrap returns the contents of a read-only proxy (see seal) or a frozen table, which is a
// copy-on-write proxy for a table that belongs to a function library. It returns any other table
// unchanged.
func (vm *machine) unwrap(t *lua.LTable) *lua.LTable {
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

// ensureWritable must be called before a native function (a Lua function implemented in Go)
// modifies t. It thaws a frozen table, which gives it a private copy of its contents. For a
// read-only table, it raises the same error that Redis raises from a C function.
func (L thread) ensureWritable(t *lua.LTable) {
	L.thaw(t)
	if t.Metatable != lua.LNil && L.sealed[t] != nil {
		L.raiseText(readOnly)
	}
}

// invoke calls a Lua value from Go, enforcing the nesting limit. As with L.Call, the function and
// its arguments must be on the stack.
func (L thread) invoke(args, results int) {
	// Negative indexes count from the top of the stack, so v is the value just below the arguments.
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

// apply calls fn with args and returns its first result.
func (L thread) apply(fn lua.LValue, args ...lua.LValue) lua.LValue {
	L.Push(fn)
	L.invoke(L.pushAll(args...), 1)
	result := L.Get(-1)
	L.Pop(1)
	return result
}

// protect is like invoke, but returns an error instead of raising it.
func (L thread) protect(args, results int) *lua.ApiError {
	nesting := L.nesting
	building := L.meter.building
	// Insert guard below the function, which then becomes guard's first argument.
	L.Insert(L.guard, L.GetTop()-args)
	// On an error, gopher-lua closes every open upvalue, even if it belongs to a caller that will
	// keep running. Hide the callers' upvalues for the duration of the call.
	callers := *openUpvalues(L.LState)
	*openUpvalues(L.LState) = nil
	err := L.PCall(args+1, results, nil)
	*openUpvalues(L.LState) = callers
	L.nesting = nesting
	L.meter.building = building
	if err == nil {
		return nil
	}
	if L.meter.stopped != nil && nesting > 0 { // a script must not be able to catch an abort
		panic(err)
	}
	var api *lua.ApiError
	if !errors.As(err, &api) {
		api = &lua.ApiError{Type: lua.ApiErrorRun, Object: lua.LString(err.Error())}
	}
	return api
}

// guard is the function through which protect makes its call. It installs onError as the error
// handler, and then calls its first argument with the remaining ones.
func guard(L thread) int {
	L.Panic = L.errorHook
	defer L.recoverPanic()
	L.invoke(L.GetTop()-1, lua.MultRet)
	return L.GetTop()
}

// recoverPanic converts a Go panic inside gopher-lua to an ordinary Lua error. The only expected
// panic is a call stack overflow. A panic with a value of an unexpected type also marks the machine
// as broken.
func (L thread) recoverPanic() {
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
