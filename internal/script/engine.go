package script

import (
	"errors"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Options are the limits of an Engine. The zero value of each field means its default.
type Options struct {
	// Version is redis.REDIS_VERSION, such as "7.2.0".
	Version string
	// MaxMemory is how many bytes a running script may keep. Default: 256 MiB.
	MaxMemory int
	// CacheBytes bounds the memory of compiled scripts. The script that was not used for the longest time is
	// dropped first. Default: 64 MiB.
	CacheBytes int
	// IdleVMs is how many Lua states are kept for the next scripts. Default: 4.
	IdleVMs int
}

// Engine compiles and runs scripts. Its methods may be called by several goroutines at once.
type Engine struct {
	options Options
	cache   *cache
	idle    chan *machine
}

// New returns an engine with an empty cache.
func New(o Options) *Engine {
	setDefault(&o.MaxMemory, 256<<20)
	setDefault(&o.CacheBytes, 64<<20)
	setDefault(&o.IdleVMs, 4)
	if o.Version == "" {
		o.Version = "7.2.0"
	}
	return &Engine{options: o, cache: newCache(o.CacheBytes), idle: make(chan *machine, o.IdleVMs)}
}

func setDefault(value *int, otherwise int) {
	if *value <= 0 {
		*value = otherwise
	}
}

// Script is a compiled script. It does not change.
type Script struct {
	digest string
	source string
	flags  Flags
	chunk  *chunk
	bytes  int
	// function is set for a function of a library, whose code is the script.
	function string
}

// Digest is the script's name for EVALSHA.
func (s *Script) Digest() string { return s.digest }

// Source returns the text that was loaded.
func (s *Script) Source() string { return s.source }

// Flags returns what the script's first line declares.
func (s *Script) Flags() Flags { return s.flags }

// Load compiles a script and keeps it in the cache. The error's text is the whole error reply with its code.
func (e *Engine) Load(source string) (*Script, error) {
	digest := Digest(source)
	if s := e.cache.get(digest); s != nil {
		return s, nil
	}
	flags, body, err := parseShebang(source)
	if err != nil {
		return nil, err
	}
	c, err := compile(body, scriptName, 0)
	if err != nil {
		return nil, errors.New("ERR Error compiling script (new function): " + err.Error())
	}
	s := &Script{digest: digest, source: source, flags: flags, chunk: c, bytes: c.size() + len(source)}
	e.cache.put(s)
	return s, nil
}

// Find returns a script of the cache by its digest, in upper or lower case, or nil.
func (e *Engine) Find(digest string) *Script { return e.cache.get(strings.ToLower(digest)) }

// Flush empties the cache. Running scripts go on.
func (e *Engine) Flush() { e.cache.flush() }

// Cached returns the number of scripts that Find knows, and about how many bytes they take.
func (e *Engine) Cached() (scripts, bytes int) {
	e.cache.mu.Lock()
	defer e.cache.mu.Unlock()
	return len(e.cache.scripts), e.cache.bytes
}

// Input is what one run of a script depends on. Equal inputs, with equal replies of Call, give equal results and
// equal calls: there is no other source of time or random numbers.
type Input struct {
	Keys, Args [][]byte
	// Seed begins the numbers of math.random.
	Seed int32
	// Call executes a command and appends its reply to dst, encoded in RESP version 2 or 3. The arguments are
	// valid only during the call.
	Call func(dst []byte, version int, args [][]byte) []byte
	// Allowed answers redis.acl_check_cmd. Without it, everything is allowed.
	Allowed func(args [][]byte) (allowed, known bool)
	// Elapsed is the time that os.clock returns. Without it, that is 0.
	Elapsed func() time.Duration
	// Log receives the texts of redis.log. It may be nil.
	Log func(level int, text string)
	// Control can stop the run. It may be nil.
	Control *Control
}

// Run executes a script and writes its result, or its error, as one reply. It also returns the error.
func (e *Engine) Run(w *resp.Writer, s *Script, in Input) error {
	vm := e.take()
	err := vm.run(w, s, &in)
	if !vm.broken {
		e.release(vm)
	}
	return err
}

func (e *Engine) take() *machine {
	select {
	case vm := <-e.idle:
		return vm
	default:
		return newVM(e.options)
	}
}

func (e *Engine) release(vm *machine) {
	select {
	case e.idle <- vm:
	default:
	}
}

// run executes one script. Nothing of it stays reachable.
func (vm *machine) run(w *resp.Writer, s *Script, in *Input) error {
	vm.begin(s, in)
	defer vm.end()
	L := vm.state
	var failure *lua.ApiError
	arguments := 0
	if s.function == "" {
		vm.instantiate(L, s.chunk)
	} else if failure = vm.pushFunction(s, in); failure == nil {
		arguments = 2
	}
	if failure == nil {
		failure = vm.protectRun(L, arguments)
	}
	if failure == nil {
		out := replyWriter{Writer: w, vm: vm}
		out.value(L.Get(-1))
		L.Pop(1)
		return nil
	}
	text := vm.errorText(failure) + " script: " + s.digest + ", on " + vm.position + "."
	(&replyWriter{Writer: w, vm: vm}).failure(text)
	if vm.meter.stopped != nil {
		return vm.meter.stopped
	}
	return errors.New(text)
}

// protectRun calls the function on the stack, below its arguments.
func (vm *machine) protectRun(L *lua.LState, arguments int) (failure *lua.ApiError) {
	defer func() { // protect passes a stop on to its caller
		if r := recover(); r != nil {
			vm.broken = true
			err, ok := r.(*lua.ApiError)
			if !ok {
				panic(r)
			}
			failure = err
		}
	}()
	failure = vm.protect(L, arguments, 1)
	vm.broken = vm.broken || failure != nil && failure.Type == lua.ApiErrorPanic
	return failure
}

// errorText returns an error as Redis's error handler completes it.
func (vm *machine) errorText(failure *lua.ApiError) string {
	if vm.meter.stopped != nil {
		return "ERR " + vm.meter.stopped.Error()
	}
	t, ok := failure.Object.(*lua.LTable)
	if !ok {
		return "ERR " + vm.describeValue(failure.Object)
	}
	if text, ok := toText(vm.open(t).RawGetString("err")); ok {
		return text
	}
	return "ERR unknown error"
}

func (vm *machine) begin(s *Script, in *Input) {
	vm.input, vm.resp, vm.json = in, 2, defaultJSON
	vm.chunks = append(vm.chunks[:0], s.chunk)
	vm.names, vm.threads = map[lua.LValue]int{}, map[*lua.LState]*lua.LFunction{}
	vm.random.seed(in.Seed)
	vm.nesting, vm.compiled, vm.position = 0, 0, "=[C]:-1"
	if s.function == "" {
		vm.globals.RawSetString("KEYS", vm.list(in.Keys))
		vm.globals.RawSetString("ARGV", vm.list(in.Args))
	}
	vm.meter.start(in.Control)
}

func (vm *machine) list(values [][]byte) *lua.LTable {
	t := vm.state.CreateTable(min(len(values), arrayLimit), 0)
	for i, v := range values {
		tableSet(t, i+1, lua.LString(v))
	}
	return t
}

func (vm *machine) end() {
	clear(vm.chunks)
	vm.input, vm.names, vm.threads, vm.meter.control = nil, nil, nil, nil
	vm.globals.RawSetString("KEYS", lua.LNil)
	vm.globals.RawSetString("ARGV", lua.LNil)
	vm.state.SetTop(0)
}
