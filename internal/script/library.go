package script

import (
	"errors"
	"fmt"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Library is a compiled library of functions, as FUNCTION LOAD gets it:
//
//	#!lua name=counters
//	redis.register_function('raise', function(keys, args) return redis.call('INCRBY', keys[1], args[1]) end)
//
// Each call of a function finds the library's variables and tables as its code has left them: see instance.
type Library struct {
	Name      string
	Functions []*Function // in the order of registration
	Bytes     int         // of its memory, roughly
}

// Function is one of its functions. As a Script, it can be passed to Run.
type Function struct {
	Script
	Name        string
	Description string
}

// errLoadTimeout ends the code of a library that runs for longer than loadTime.
var errLoadTimeout error = redisError("FUNCTION LOAD timeout")

const (
	loadTime = 500 * time.Millisecond
	// libraryChunk is the name of a library's code in error messages.
	libraryChunk = "user_function"
)

// LoadLibrary compiles a library and executes its code, which registers the functions. The error's
// text is the whole error reply with its code.
func (e *Engine) LoadLibrary(source string) (*Library, error) {
	return e.loadLibrary(source, e.options.Budget)
}

// ReloadLibrary is LoadLibrary for a library that was accepted earlier. The budget cannot refuse it.
func (e *Engine) ReloadLibrary(source string) (*Library, error) {
	return e.loadLibrary(source, unlimited{})
}

// LibrariesChanged frees the machines, because their instances keep deleted libraries in memory.
func (e *Engine) LibrariesChanged() {
	e.generation.Add(1)
	for i := range e.idle {
		if vm := e.idle[i].Swap(nil); vm != nil {
			vm.instances.drop()
		}
	}
}

func (e *Engine) loadLibrary(source string, budget Budget) (*Library, error) {
	name, body, err := parseLibraryHeader(source)
	if err != nil {
		return nil, err
	}
	c, err := e.compile(body, libraryChunk, budget)
	if err != nil {
		return nil, fmt.Errorf("ERR Error compiling function: %w", err)
	}
	control := new(Control)
	limit := time.AfterFunc(loadTime, func() { control.Stop(errLoadTimeout) })
	defer limit.Stop()
	vm := e.take()
	all, err := vm.register(&Script{source: source, chunk: c}, &Input{Control: control, Budget: budget})
	e.release(vm)
	if err != nil {
		return nil, err
	}
	if len(all.functions) == 0 {
		return nil, errors.New("ERR No functions registered")
	}
	for _, f := range all.functions {
		f.Script = Script{
			digest: f.Name, source: source, flags: f.flags, chunk: c, function: f.Name, instanceBytes: all.instanceBytes,
		}
	}
	return &Library{Name: name, Functions: all.functions, Bytes: c.size() + len(source) + all.bytes}, nil
}

// parseLibraryHeader returns the library's name, and the source with an empty first line.
func parseLibraryHeader(source string) (name, body string, err error) {
	if !strings.HasPrefix(source, "#!") {
		return "", "", errors.New("ERR Missing library metadata")
	}
	end := strings.IndexByte(source, '\n')
	if end < 0 {
		return "", "", errors.New("ERR Invalid library metadata")
	}
	words, ok := resp.SplitWords([]byte(source[2:end]))
	if !ok {
		return "", "", errors.New("ERR Invalid library metadata")
	}
	engine := ""
	if end > 2 && source[2] != ' ' {
		engine = string(words[0])
		words = words[1:]
	}
	named := false
	for _, word := range words {
		const option = "name="
		if len(word) < len(option) || !resp.EqualFold(word[:len(option)], option) {
			return "", "", errors.New("ERR Invalid metadata value given: " + string(word))
		}
		if named {
			return "", "", errors.New("ERR Invalid metadata value, name argument was given multiple times")
		}
		name = string(word[len(option):])
		named = true
	}
	switch {
	case !named:
		return "", "", errors.New("ERR Library name was not given")
	case !validName(name):
		return "", "", errors.New("ERR " + badName)
	case !strings.EqualFold(engine, "lua"):
		return "", "", errors.New("ERR Engine '" + engine + "' not found")
	}
	return name, source[end:], nil
}

const badName = "Library names can only contain letters, numbers, " +
	"or underscores(_) and must be at least one character long"

func validName(name string) bool {
	return name != "" && span(name, func(c byte) bool { return c == '_' || isAlnum(c) }) == len(name)
}

// registration is what the code of a library has registered.
type registration struct {
	functions     []*Function
	callbacks     map[string]*lua.LFunction // valid only during the run
	bytes         int                       // of functions
	instanceBytes int                       // see libraryState; only register sets it
}

// register executes the code of a library, which sees nothing but redis.register_function and a few relatives.
func (vm *machine) register(s *Script, in *Input) (*registration, error) {
	vm.begin(s, in)
	defer vm.end()
	all, failure := vm.registerFunctions(s)
	if failure != nil {
		return nil, errors.New("ERR Error registering functions: " + vm.errorText(failure))
	}
	all.instanceBytes = stateOf(all.callbacks).bytes
	return all, nil
}

func (vm *machine) registerFunctions(s *Script) (*registration, *lua.ApiError) {
	vm.registration = &registration{callbacks: map[string]*lua.LFunction{}}
	vm.show(vm.loading)
	defer func() {
		vm.registration = nil
		vm.show(vm.globals)
	}()
	vm.pushMain(s.chunk)
	failure := thread{vm, vm.state}.protectRun(0)
	vm.state.SetTop(0)
	return vm.registration, failure
}

// pushFunction pushes the callback of a library's function, with its arguments.
func (vm *machine) pushFunction(s *Script, in *Input) *lua.ApiError {
	vm.showLists(false)
	callback, failure := vm.callback(s)
	if failure != nil {
		return failure
	}
	vm.state.Push(callback)
	vm.state.Push(vm.fill(vm.keys, in.Keys))
	vm.state.Push(vm.fill(vm.args, in.Args))
	return nil
}

// show makes a table the one that global variables are read from.
func (vm *machine) show(globals *lua.LTable) {
	vm.environment.Metatable.(*lua.LTable).RawSetString("__index", globals)
	vm.sealed[vm.environment] = globals
}

// openLibraries makes the globals of a library's code, with tables of these names.
func (vm *machine) openLibraries(version string, names []string) {
	vm.loading = vm.state.CreateTable(0, len(names))
	vm.loading.Metatable = vm.globals.Metatable
	for _, api := range names {
		content := vm.module(nativesOf(map[string]function{
			"log": redisLog,
			"register_function": func(L thread) int {
				return registerFunction(L, api+".register_function")
			},
		}), append(logLevels(), versionFields(version)...)...)
		content.Metatable = vm.globals.Metatable
		vm.loading.RawSetString(api, vm.seal(content))
	}
}

// registerFunction is redis.register_function(name, callback), or with one table of named arguments.
func registerFunction(L thread, own string) int {
	into := L.registration
	if into == nil { // a function has kept it in a local variable
		L.raiseTable(own + " can only be called on FUNCTION LOAD command")
	}
	f := &Function{Script: Script{flags: Flags{Declared: true}}}
	callback := lua.LNil
	problem := ""
	switch L.GetTop() {
	case 1:
		if t, ok := L.Get(1).(*lua.LTable); ok {
			callback, problem = f.readArguments(L.open(t), own)
		} else {
			problem = "calling " + own +
				" with a single argument is only applicable to Lua table (representing named arguments)."
		}
	case 2:
		var ok bool
		f.Name, ok = toText(L.Get(1))
		if !ok {
			problem = "first argument to " + own + " must be a string"
		} else if callback = L.Get(2); callback.Type() != lua.LTFunction {
			problem = "second argument to " + own + " must be a function"
		}
	default:
		problem = "wrong number of arguments to " + own
	}
	switch {
	case problem != "":
	case !validName(f.Name):
		problem = badName
	case into.callbacks[f.Name] != nil:
		problem = "Function already exists in the library"
	}
	if problem != "" {
		L.raiseTable(problem)
	}
	size := 2*entryBytes + 2*len(f.Name) + len(f.Description) // its name is also kept in lower case
	L.reserve(size)
	// see arena
	f.Name = strings.Clone(f.Name)
	f.Description = strings.Clone(f.Description)
	into.bytes += size
	into.callbacks[f.Name] = callback.(*lua.LFunction)
	into.functions = append(into.functions, f)
	return 0
}

// readArguments reads the table of named arguments.
func (f *Function) readArguments(t *lua.LTable, own string) (callback lua.LValue, problem string) {
	callback = lua.LNil
	named := false
	for key, value := range pairs(t) {
		ok := true
		switch name, _ := toText(key); name {
		case "function_name":
			f.Name, named = toText(value)
			if !named {
				return nil, "function_name argument given to " + own + " must be a string"
			}
		case "description":
			f.Description, ok = toText(value)
			if !ok {
				return nil, "description argument given to " + own + " must be a string"
			}
		case "callback":
			if callback = value; value.Type() != lua.LTFunction {
				return nil, "callback argument given to " + own + " must be a function"
			}
		case "flags":
			flags, ok := value.(*lua.LTable)
			if !ok {
				return nil, "flags argument to " + own + " must be a table representing function flags"
			}
			for i := 1; tableGet(flags, i) != lua.LNil; i++ {
				if flag, _ := toText(tableGet(flags, i)); !f.flags.set(flag) {
					return nil, "unknown flag given"
				}
			}
		default:
			return nil, "unknown argument given to " + own
		}
	}
	switch {
	case !named:
		return nil, own + " must get a function name argument"
	case callback == lua.LNil:
		return nil, own + " must get a callback argument"
	}
	return callback, ""
}
