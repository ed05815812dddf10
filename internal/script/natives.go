package script

import lua "github.com/yuin/gopher-lua"

// function is a native function, which is a Lua function implemented in Go. L is the Lua state that
// calls it. Following the convention of the interpreter, gopher-lua, it reads its arguments from
// L's stack, pushes its results and returns their count.
type function func(L thread) int

// native wraps f in a Lua function value. The value holds no state, so every machine (one of the
// engine's pooled Lua states) can share it. IsG marks it as a Go function, and metered adapts its
// signature and releases its temporary memory reservations when it returns.
func native(f function) *lua.LFunction { return &lua.LFunction{IsG: true, GFunction: metered(f)} }

// natives holds the functions that all machines of an engine share, indexed by library and then by
// name, as in natives["redis"]["call"]. Global functions such as pcall are in the library "".
// Scripts cannot replace these functions, so the compiler embeds them in the bytecode as constants
// instead of looking them up at run time.
type natives map[string]map[string]*lua.LFunction

// helperLibrary is the name of the library of internal helpers. The compiler replaces operators
// that gopher-lua evaluates differently from Lua 5.1, such as %, with calls to these helpers. The
// name is not a valid identifier, so scripts cannot refer to it.
const helperLibrary = "(helpers)"

// newNatives wraps the functions of all shared libraries. cjson is not included, because its
// functions refer to settings that belong to one machine (a reusable Lua state).
func newNatives() natives {
	all := natives{}
	for library, functions := range map[string]map[string]function{
		"":            baseFunctions,
		"bit":         bitFunctions,
		"cmsgpack":    msgpackFunctions,
		"coroutine":   coroutineFunctions,
		"math":        mathFunctions(),
		"os":          {"clock": osClock},
		"redis":       redisFunctions,
		"string":      stringFunctions,
		"struct":      structFunctions,
		"table":       tableFunctions,
		helperLibrary: helperFunctions,
	} {
		all[library] = nativesOf(functions)
	}
	return all
}

// nativesOf applies native to each function.
func nativesOf(functions map[string]function) map[string]*lua.LFunction {
	values := make(map[string]*lua.LFunction, len(functions))
	for name, f := range functions {
		values[name] = native(f)
	}
	return values
}
