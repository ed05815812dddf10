package script

import (
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Options are the limits of an Engine. The zero value of each field means its default.
type Options struct {
	// Version is redis.REDIS_VERSION, such as "7.2.0".
	Version string
	// MaxMemory is how many bytes a running script may keep, or a compilation may need. Default: 256 MiB.
	MaxMemory int
	// CacheBytes returns the current limit on the memory of compiled scripts. Scripts that were not
	// used for a long time are dropped first. Default: 64 MiB.
	CacheBytes func() int
	// CacheChanged is called with each change of that memory, and of the memory of library
	// instances, in bytes. It may be nil.
	CacheChanged func(bytes int)
	// Flushes returns a number that changes whenever the cache must be emptied. It is called for each
	// lookup, and may be nil.
	Flushes func() uint64
	// Budget covers Load and LoadLibrary, and runs without a budget of their own. Default: no limit.
	Budget Budget
	// IdleVMs is how many Lua states are kept for the next scripts. Default: 4.
	IdleVMs int
}

// Engine compiles and runs scripts. Its methods may be called by several goroutines concurrently.
type Engine struct {
	options       Options
	natives       natives
	cache         *cache
	idle          []atomic.Pointer[machine] // nil: a free place
	generation    atomic.Uint64             // counts the calls of LibrariesChanged
	instanceBytes atomic.Int64              // of all machines
}

// New returns an engine with an empty cache.
func New(o Options) *Engine {
	o.MaxMemory = cmp.Or(o.MaxMemory, 256<<20)
	if o.CacheBytes == nil {
		o.CacheBytes = func() int { return 64 << 20 }
	}
	if o.CacheChanged == nil {
		o.CacheChanged = func(int) {}
	}
	if o.Budget == nil {
		o.Budget = unlimited{}
	}
	o.IdleVMs = cmp.Or(o.IdleVMs, 4)
	o.Version = cmp.Or(o.Version, "7.2.0")
	return &Engine{
		options: o,
		natives: newNatives(),
		cache: &cache{
			limit: o.CacheBytes, changed: o.CacheChanged, flushes: o.Flushes, scripts: map[string]*cached{},
		},
		idle: make([]atomic.Pointer[machine], o.IdleVMs),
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
	function      string
	instanceBytes int // of its library: see libraryState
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
	if s := e.cache.get([]byte(digest)); s != nil {
		return s, nil
	}
	flags, body, err := parseShebang(source)
	if err != nil {
		return nil, err
	}
	c, err := e.compile(body, scriptName, e.options.Budget)
	if err != nil {
		return nil, fmt.Errorf("ERR Error compiling script (new function): %w", err)
	}
	s := &Script{digest: digest, source: source, flags: flags, chunk: c, bytes: c.size() + len(source)}
	e.cache.put(s)
	return s, nil
}

// compile compiles source within Options.MaxMemory and a budget.
func (e *Engine) compile(source, name string, budget Budget) (*chunk, error) {
	cost := compileCost(source, e.options.MaxMemory)
	if cost > e.options.MaxMemory {
		return nil, ErrMemory
	}
	if cost > freeBytes {
		if err := budget.Take(cost); err != nil {
			return nil, err
		}
		defer budget.Give(cost)
	}
	return compile(source, name, 0, linker{natives: e.natives, helpersOnly: name == libraryChunk})
}

// Find returns a script of the cache by its digest, in upper or lower case, or nil.
// It allocates nothing, and takes no lock for a script in frequent use.
func (e *Engine) Find(digest []byte) *Script { return e.cache.get(digest) }

// FindSource is Load for a script that is in the cache. It returns nil for any other.
func (e *Engine) FindSource(source []byte) *Script {
	var digest [2 * sha1.Size]byte
	sum := sha1.Sum(source)
	hex.Encode(digest[:], sum[:])
	return e.cache.get(digest[:])
}

// Flush empties the cache. Running scripts continue.
func (e *Engine) Flush() {
	e.cache.mu.Lock()
	defer e.cache.mu.Unlock()
	e.cache.flush()
}

// Cached returns the number of scripts that Find knows, and about how many bytes they take.
func (e *Engine) Cached() (scripts, bytes int) {
	e.cache.followFlushes()
	e.cache.mu.Lock()
	defer e.cache.mu.Unlock()
	return len(e.cache.scripts), e.cache.bytes
}

// Input is what one run of a script depends on. Equal inputs, with equal replies of Call, give
// equal results and equal calls: there is no other source of time or random numbers.
type Input struct {
	Keys, Args [][]byte
	// Seed determines the numbers of math.random. Its lower 48 bits count, and n<<16 has the effect of
	// math.randomseed(n).
	Seed uint64
	// Call executes a command and appends its reply to dst, encoded in RESP version 2 or 3. The arguments are
	// valid only during the call. Call may replace one in the list, but must not change its bytes.
	Call func(dst []byte, version int, args [][]byte) []byte
	// Allowed answers redis.acl_check_cmd. Without it, everything is allowed.
	Allowed func(args [][]byte) (allowed, known bool)
	// Elapsed is the time that os.clock returns. Without it, that is 0.
	Elapsed func() time.Duration
	// Log receives the texts of redis.log. It may be nil.
	Log func(level int, text string)
	// Quota limits the work of the run. It may be nil.
	Quota *Quota
	// Control can stop the run. It may be nil.
	Control *Control
	// Stopped is called often during a long run, which ends with its error. It may be nil.
	Stopped func() error
	// Budget covers the memory of the run. Default: Options.Budget.
	Budget Budget
	// Elsewhere returns how many bytes the caller keeps for this run, such as queued writes. They
	// count for Options.MaxMemory; a negative number raises it. It is called at the start and after
	// each Call, and may be nil.
	Elsewhere func() int
}

func (in *Input) stopped() error {
	if in.Control != nil && in.Control.Cause() != nil {
		return in.Control.Cause()
	}
	if in.Stopped != nil {
		return in.Stopped()
	}
	return nil
}

func (in *Input) elsewhere() int {
	if in.Elsewhere == nil {
		return 0
	}
	return in.Elsewhere()
}

// Run executes a script and writes its result, or its error, as one reply. It also returns the error.
// That is a *StopError if the script did not end by itself. After ErrQuota, nothing is written.
func (e *Engine) Run(w *resp.Writer, s *Script, in Input) error {
	if in.Budget == nil {
		in.Budget = e.options.Budget
	}
	vm := e.take()
	err := vm.run(w, s, &in)
	e.release(vm)
	return err
}

// StopError is the error of a run that was ended from outside or by a limit.
type StopError struct{ Cause error }

func (e *StopError) Error() string { return e.Cause.Error() }
func (e *StopError) Unwrap() error { return e.Cause }

func (e *Engine) take() *machine {
	for i := range e.idle {
		if vm := e.idle[i].Load(); vm != nil && e.idle[i].CompareAndSwap(vm, nil) {
			return vm
		}
	}
	vm := newVM(e.options, e.natives)
	vm.instances.room = max(idleBytes, e.options.CacheBytes()/4/len(e.idle))
	vm.instances.engine = e
	vm.generation = e.generation.Load()
	return vm
}

// release keeps a machine for the next run, unless it is broken or outdated, or enough are idle.
func (e *Engine) release(vm *machine) {
	if vm.broken || vm.generation != e.generation.Load() {
		vm.instances.drop()
		return
	}
	for i := range e.idle {
		if e.idle[i].Load() == nil && e.idle[i].CompareAndSwap(nil, vm) {
			return
		}
	}
	vm.instances.drop()
}
