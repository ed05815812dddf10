package script

import lua "github.com/yuin/gopher-lua"

// coroutineFunctions implements the coroutine library described in section 5.2 of the Lua 5.1
// reference manual. Each coroutine is a thread (an LState) of the interpreter, gopher-lua. It
// shares the script's meter, which enforces the memory and CPU limits, so the same limits apply to
// it. Much of this file works around differences between gopher-lua's threads and Lua's.
//
// Each function reads its arguments from the stack of L, pushes its results, and returns their
// count. L.LState is the thread that is currently running, and L.state is the script's main thread.
var coroutineFunctions = map[string]function{
	"create": func(L thread) int { L.Push(L.newThread()); return 1 },
	"resume": func(L thread) int {
		results, err := L.resume(L.coroutine(), arguments(L, 2))
		if err != nil {
			return L.pushAll(lua.LFalse, err)
		}
		L.Push(lua.LTrue)
		return 1 + L.pushAll(results...)
	},
	"running": func(L thread) int {
		if L.LState == L.state {
			return L.pushAll(lua.LNil)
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
			if err != nil {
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
	"yield": yield,
}

// yield implements coroutine.yield.
//
// gopher-lua's Resume cannot return zero values, and substitutes a single nil. To work around this,
// a coroutine always passes one extra value before its own. That value is the number of results
// that the call to yield expects from the next resume, or lua.MultRet.
//
// For example, "local a, b = coroutine.yield('x')" yields 2 and 'x'. resume returns only 'x' to the
// script, and saves the 2 on the coroutine's stack. The next resume pops it, and pads or truncates
// its arguments to two values.
func yield(L thread) int {
	if L.LState == L.state || !L.mayYield() {
		L.raiseText("attempt to yield across metamethod/C-call boundary")
	}
	L.Insert(lua.LNumber(expectedResults(L.LState)), 1)
	return -1 // yield all values on the stack, like LState.Yield
}

// mayYield reports whether every function on the call stack is a Lua function that is executing an
// ordinary call. Like Lua 5.1, gopher-lua cannot yield across pcall, a metamethod or a loop
// iterator.
func (L thread) mayYield() bool {
	for level := 1; ; level++ {
		frame, ok := L.GetStack(level)
		if !ok {
			return true
		}
		// "fSl" returns the frame's function and fills in its position. IsG means that the function
		// is implemented in Go.
		if fn, err := L.GetInfo("fSl", frame, lua.LNil); err != nil || fn.(*lua.LFunction).IsG {
			return false
		}
		if c, instruction, ok := L.siteOf(frame); ok {
			p, pc := c.locate(instruction)
			if op := opcode(p.Code[pc]); op != lua.OP_CALL && op != lua.OP_TAILCALL {
				return false
			}
		}
	}
}

// arguments returns the running function's arguments, starting at number from.
func arguments(L thread, from int) []lua.LValue {
	var list []lua.LValue
	for i := from; i <= L.GetTop(); i++ {
		list = append(list, L.Get(i))
	}
	return list
}

// status returns the result of coroutine.status for th, as seen from the running thread L.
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

// newStarter compiles the wrapper in which every coroutine starts. The wrapper calls enter to
// prepare the coroutine, and then calls the script's function. That call must not be a tail call,
// because gopher-lua would otherwise have no frame to return to after a tail call to yield. The
// extra first result is explained at yield.
func (vm *machine) newStarter() *lua.LFunction {
	const source = "local enter, f = ... return function(...) enter() return -1, f(...) end"
	// Chunk number -1 marks the wrapper as internal code, which has no position in error messages.
	c, err := compile(source, "coroutine", -1, linker{})
	if err != nil {
		panic(err)
	}
	main := vm.mainFunction(c)
	return &main
}

// newThread creates a suspended coroutine for the Lua function in argument 1. The wrapped function
// is stored in L.threads until the first resume.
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

// maxThreadDepth is the maximum call depth from which a coroutine may resume another coroutine.
// Together with maxNesting, it bounds the size of the goroutine's stack.
const maxThreadDepth = 1000

// resume runs th until it yields or returns, and returns its results. If th fails, the second
// result is the error value, which may be lua.LNil.
func (L thread) resume(th *lua.LState, args []lua.LValue) ([]lua.LValue, lua.LValue) {
	if s := status(L.LState, th); s != "suspended" {
		return nil, lua.LString("cannot resume " + s + " coroutine")
	}
	if _, deep := L.GetStack(maxThreadDepth); deep || L.nesting >= maxNesting {
		return nil, lua.LString("C stack overflow")
	}
	fn := L.threads[th]
	delete(L.threads, th)
	if fn == nil { // th is suspended in a yield
		args = adjust(args, int(th.Get(-1).(lua.LNumber)))
		th.Pop(1)
	}
	nesting := L.nesting
	// The coroutine may yield or fail in the middle of a Go function, so save the call depth
	// (above) and the memory that running Go functions have reserved, and restore both afterward.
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
	if state == lua.ResumeYield {
		th.Push(results[0]) // save the expected result count for the next resume
	}
	// Omit the extra first value, which is explained at yield.
	return results[1:], nil
}

// adjust truncates or pads the arguments of resume to the number of results that yield must return.
// Without padding, gopher-lua would leave the missing results undefined.
func adjust(values []lua.LValue, expected int) []lua.LValue {
	if expected == lua.MultRet {
		return values
	}
	for len(values) < expected {
		values = append(values, lua.LNil)
	}
	return values[:expected]
}

// coroutine returns the first argument, which must be a coroutine.
func (L thread) coroutine() *lua.LState {
	th, ok := L.Get(1).(*lua.LState)
	if !ok {
		L.badArgument(1, "coroutine expected")
	}
	return th
}
