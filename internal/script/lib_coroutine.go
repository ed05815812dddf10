package script

import lua "github.com/yuin/gopher-lua"

// The coroutine library of the Lua 5.1 reference manual, section 5.2.
var coroutineFunctions = map[string]function{
	"create": func(L thread) int { L.Push(L.newThread()); return 1 },
	"resume": func(L thread) int {
		results, err := L.resume(L.coroutine(), arguments(L, 2))
		if err != lua.LNil {
			return L.pushAll(lua.LFalse, err)
		}
		L.Push(lua.LTrue)
		return 1 + L.pushAll(results...)
	},
	"running": func(L thread) int {
		if L.LState == L.state {
			return 0
		}
		L.Push(L.LState)
		return 1
	},
	"status": func(L thread) int {
		L.Push(lua.LString(status(L.LState, L.coroutine())))
		return 1
	},
	"wrap": func(L thread) int {
		th := L.newThread()
		L.Push(L.closure(func(L thread) int {
			results, err := L.resume(th, arguments(L, 1))
			if err != lua.LNil {
				if text, ok := toText(err); ok {
					L.reserve(len(text))
					err = lua.LString(L.where(1) + text)
				}
				L.raise(err)
			}
			return L.pushAll(results...)
		}, th))
		return 1
	},
	"yield": func(L thread) int {
		// gopher-lua cannot leave a function written in Go, such as pcall, and come back. Neither can Lua 5.1.
		for level := 1; ; level++ {
			frame, ok := L.GetStack(level)
			if !ok {
				break
			}
			if fn, err := L.GetInfo("f", frame, lua.LNil); err != nil || fn.(*lua.LFunction).IsG {
				L.raiseText("attempt to yield across metamethod/C-call boundary")
			}
		}
		return L.Yield(arguments(L, 1)...)
	},
}

func arguments(L thread, from int) []lua.LValue {
	var list []lua.LValue
	for i := from; i <= L.GetTop(); i++ {
		list = append(list, L.Get(i))
	}
	return list
}

func status(L, th *lua.LState) string {
	if th.Dead {
		return "dead"
	}
	if th == L {
		return "running"
	}
	for parent := L.Parent; parent != nil; parent = parent.Parent {
		if parent == th {
			return "normal"
		}
	}
	return "suspended"
}

// newStarter compiles the function that each coroutine begins with. It lets enter prepare the coroutine, and
// calls the coroutine's own function.
func (vm *machine) newStarter() *lua.LFunction {
	const source = "local enter, f = ... return function(...) enter() return f(...) end"
	c, err := compile(source, "coroutine", -1, linker{})
	if err != nil {
		panic(err)
	}
	main := vm.mainFunction(c)
	return &main
}

func (L thread) newThread() *lua.LState {
	fn, ok := L.Get(1).(*lua.LFunction)
	if !ok || fn.IsG {
		L.badArgument(1, "Lua function expected")
	}
	L.reserve(2 * coroutineBytes)
	th, _ := L.state.NewThread()
	th.SetContext(&L.meter)
	L.pushAll(L.starter, L.enter, fn)
	L.Call(2, 1)
	if L.threads == nil {
		L.threads = map[*lua.LState]*lua.LFunction{}
	}
	L.threads[th] = L.Get(-1).(*lua.LFunction)
	L.Pop(1)
	return th
}

// maxThreadDepth is how deep a coroutine's calls may be for it to resume another one. It bounds the stack of
// the goroutine, together with maxNesting.
const maxThreadDepth = 1000

// resume returns the results of a coroutine, or the value of the error that ended it.
func (L thread) resume(th *lua.LState, args []lua.LValue) ([]lua.LValue, lua.LValue) {
	if s := status(L.LState, th); s != "suspended" {
		return nil, lua.LString("cannot resume " + s + " coroutine")
	}
	if _, deep := L.GetStack(maxThreadDepth); deep || L.nesting >= maxNesting {
		return nil, lua.LString("C stack overflow")
	}
	fn := L.threads[th]
	delete(L.threads, th)
	nesting := L.nesting
	building := L.meter.building
	L.nesting++
	state, err, results := L.Resume(th, fn, args...)
	L.nesting = nesting
	L.meter.building = building
	if L.meter.stopped != nil {
		L.raiseText(L.meter.stopped.Error())
	}
	if state == lua.ResumeError {
		th.Dead = true
		value := err.(*lua.ApiError).Object
		if value == lua.LString("lua callstack overflow") {
			value = lua.LString("stack overflow")
		}
		return nil, value
	}
	return results, lua.LNil
}

// coroutine returns the first argument, which must be a coroutine.
func (L thread) coroutine() *lua.LState {
	th, ok := L.Get(1).(*lua.LState)
	if !ok {
		L.badArgument(1, "coroutine expected")
	}
	return th
}
