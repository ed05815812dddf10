package script

import lua "github.com/yuin/gopher-lua"

// function is a native function, which is a Lua function implemented in Go. Following gopher-lua's
// convention, it pushes its results and returns their count.
type function func(L thread) int

// native wraps f in a Lua function value that can be used in any machine.
func native(f function) *lua.LFunction { return &lua.LFunction{IsG: true, GFunction: metered(f)} }

// natives holds the functions that all machines of an engine share, indexed by library and then by
// name. The base library's name is "". Scripts cannot replace these functions, so the linker embeds
// them in compiled code as constants.
type natives map[string]map[string]*lua.LFunction

// helperLibrary is the name of the library of helpers that rewritten scripts call. It is not a
// valid identifier, so scripts cannot refer to it.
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
