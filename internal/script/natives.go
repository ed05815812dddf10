package script

import lua "github.com/yuin/gopher-lua"

// function is a library function. As in gopher-lua, it pushes its results and returns their number.
type function func(L thread) int

// native returns f as a Lua value, which works in any machine.
func native(f function) *lua.LFunction { return &lua.LFunction{IsG: true, GFunction: metered(f)} }

// natives are the functions that all machines of an engine share, by library and name. The base
// library has the name "". Scripts cannot replace them, so compiled code has them as constants (link.go).
type natives map[string]map[string]*lua.LFunction

// helperLibrary has the functions that rewritten scripts call. No script can spell its name.
const helperLibrary = "(helpers)"

func newNatives() natives {
	all := natives{}
	for library, functions := range map[string]map[string]function{
		"":            baseFunctions,
		"bit":         bitFunctions,
		"cmsgpack":    messageFunctions,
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

func nativesOf(functions map[string]function) map[string]*lua.LFunction {
	values := make(map[string]*lua.LFunction, len(functions))
	for name, f := range functions {
		values[name] = native(f)
	}
	return values
}
