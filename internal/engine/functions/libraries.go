package functions

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/catalog"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/script"
)

// Options configure Libraries. All fields are required.
type Options struct {
	Store   *catalog.Libraries // keeps the sources, for the whole cluster
	Scripts *script.Engine
	Buffers *budget.Budget // pays for the compiled code
	Logger  *slog.Logger
	// Running returns the function that has run for the longest time, or nil if none is running.
	Running func() *Run
}

// Run describes a running function.
type Run struct {
	Name     string
	Command  [][]byte // with which the client has called it
	Duration time.Duration
}

// Libraries has the libraries of a Store in compiled form. It is safe for concurrent use.
type Libraries struct {
	o       Options
	mu      sync.Mutex
	present *librarySet // guarded by mu
	charged int         // the memory of present; guarded by mu
}

// New returns Libraries that compile the Store's libraries whenever it has new ones.
func New(o Options) *Libraries { return &Libraries{o: o} }

// librarySet is the compiled form of the node's libraries. It never changes.
type librarySet struct {
	source *meta.Libraries
	all    []library                   // ascending by name
	byName map[string]*script.Function // by their names in lower case
}

// library is a compiled library with its source.
type library struct {
	*script.Library
	source meta.Library
}

// load returns the libraries that the node has now.
func (f *Libraries) load(ctx context.Context) (*librarySet, error) {
	source, err := f.o.Store.Get(ctx)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.present != nil && f.present.source == source {
		return f.present, nil
	}
	set := &librarySet{source: source, byName: map[string]*script.Function{}}
	for _, l := range source.Clone() {
		compiled := f.present.find(l)
		if compiled == nil {
			var err error
			if compiled, err = f.o.Scripts.ReloadLibrary(string(l.Code)); err != nil {
				f.o.Logger.Error("a function library cannot be used by this version of VegaDB",
					"library", l.Name, "error", err)
				// The library stays in the list without its functions, so that the next change does not delete
				// its source.
				compiled = &script.Library{Name: l.Name}
			}
		}
		set.add(library{compiled, l})
	}
	f.o.Buffers.Add(compiledBytes(set.all) - f.charged)
	f.charged = compiledBytes(set.all)
	f.present = set
	f.o.Scripts.LibrariesChanged()
	return set, nil
}

// compiledBytes returns the memory of libraries.
func compiledBytes(all []library) (n int) {
	for _, l := range all {
		n += l.Bytes
	}
	return n
}

// checkSize returns an error if the libraries need more memory than compiled code may have. It allows a change
// that does not increase their memory, so that a client can delete libraries after buffer-limit was lowered.
func (f *Libraries) checkSize(all, before []library) error {
	if most := script.CodeBytes(f.o.Buffers.Base()); compiledBytes(all) > max(most, compiledBytes(before)) {
		return resp.Errf("the compiled libraries would need more than %d bytes: see buffer-limit", most)
	}
	return nil
}

// find returns the compiled form of a library with the same code, or nil.
func (s *librarySet) find(l meta.Library) *script.Library {
	if s == nil {
		return nil
	}
	byName := func(old library, name string) int { return strings.Compare(old.Name, name) }
	at, found := slices.BinarySearchFunc(s.all, l.Name, byName)
	if !found || !bytes.Equal(s.all[at].source.Code, l.Code) {
		return nil
	}
	return s.all[at].Library
}

func (s *librarySet) add(l library) {
	s.all = append(s.all, l)
	for _, f := range l.Functions {
		s.byName[strings.ToLower(f.Name)] = f
	}
}

var errNoFunction = resp.Err("Function not found")

// Find returns a function by its name, in upper or lower case.
func (f *Libraries) Find(ctx context.Context, name []byte) (*script.Script, error) {
	set, err := f.load(ctx)
	if err != nil {
		return nil, err
	}
	if found := set.byName[strings.ToLower(string(name))]; found != nil {
		return &found.Script, nil
	}
	return nil, errNoFunction
}

// access is the access of one request to the libraries.
type access struct {
	*Libraries
	Call
	replays bool // it copies the libraries of a standby's source
	imports bool // it loads the libraries of --import, before a new cluster has formed
}

// change replaces the libraries by the result of edit, which may change the list that it gets. If
// another client is faster, edit is called again.
func (f access) change(ctx context.Context, edit func(all []library) ([]library, error)) error {
	for {
		now, err := f.load(ctx)
		if err != nil {
			return err
		}
		if err := f.o.Store.CheckFormed(); err != nil && !f.imports {
			return err
		}
		if f.Session != nil && f.o.Store.SetBy(ctx, f.Session) {
			return nil // the reply to an earlier attempt was lost
		}
		all, err := edit(slices.Clone(now.all))
		if err == nil {
			err = cmp.Or(checkFunctionNames(all), f.checkSize(all, now.all))
		}
		if err != nil {
			return err
		}
		slices.SortFunc(all, func(a, b library) int { return strings.Compare(a.Library.Name, b.Library.Name) })
		sources := make([]meta.Library, len(all))
		for i, l := range all {
			sources[i] = l.source
		}
		err = f.o.Store.Set(ctx, f.Session, now.source, sources, f.replays)
		if !errors.Is(err, catalog.ErrLibrariesChanged) {
			return err
		}
	}
}

// checkFunctionNames returns an error if two libraries have a function of the same name.
func checkFunctionNames(all []library) error {
	owner := map[string]int{}
	for i, l := range all {
		for _, f := range l.Functions {
			name := strings.ToLower(f.Name)
			if other, taken := owner[name]; taken && other != i {
				return resp.Errf("Function %s already exists", f.Name)
			}
			owner[name] = i
		}
	}
	return nil
}
