package functions

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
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

// Options configures a Libraries. All fields are required.
type Options struct {
	Store   *catalog.Libraries // stores the source code for the whole cluster
	Scripts *script.Engine
	Buffers *budget.Budget // charged for the compiled code
	Logger  *slog.Logger
	// Running returns the longest-running function call, or nil if no function is running.
	Running func() *Run
}

// A Run describes a function call in progress.
type Run struct {
	Name     string
	Command  [][]byte // the command that invoked the function
	Duration time.Duration
}

// Libraries caches the compiled form of the Lua libraries that clients have added with FUNCTION
// LOAD. It is safe for concurrent use.
//
// The Store holds only the source code, as one list for the whole cluster, and any node may change
// that list. Every lookup therefore fetches the current list first. If it differs from the list
// that was last compiled, load builds a new librarySet and reuses the libraries whose code is
// unchanged. Modifications use compare-and-swap on the entire list; see change.
type Libraries struct {
	opts    Options
	mu      sync.Mutex
	current *librarySet // guarded by mu
	charged int         // bytes charged for current; guarded by mu
}

// New returns a Libraries that recompiles the Store's libraries whenever they have changed.
func New(o Options) *Libraries { return &Libraries{opts: o} }

// A librarySet is an immutable snapshot of the node's libraries in compiled form.
type librarySet struct {
	source *meta.Libraries
	all    []library                   // sorted by name
	byName map[string]*script.Function // keyed by lower-case function name
}

// A library is a compiled library together with its source code.
type library struct {
	*script.Library
	source meta.Library
}

// load returns the node's current libraries, compiling any that have changed since the previous
// call.
func (f *Libraries) load(ctx context.Context) (*librarySet, error) {
	source, err := f.opts.Store.Get(ctx)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current != nil && f.current.source == source {
		return f.current, nil
	}
	set := &librarySet{source: source}
	for _, l := range source.Clone() {
		compiled := f.current.find(l)
		if compiled == nil {
			var err error
			if compiled, err = f.opts.Scripts.ReloadLibrary(string(l.Code)); err != nil {
				f.opts.Logger.Error("a function library cannot be used by this version of VegaDB",
					"library", l.Name, "error", err)
				// Keep the library in the list, without its functions, so that the next
				// modification does not delete its source code.
				compiled = &script.Library{Name: l.Name}
			}
		}
		set.all = append(set.all, library{compiled, l})
	}
	set.byName, _ = f.current.functionsOf(set.all) // the names were checked before they were stored
	// Charge only the difference from the previous set, which may be negative.
	f.opts.Buffers.Add(compiledBytes(set.all) - f.charged)
	f.charged = compiledBytes(set.all)
	f.current = set
	f.opts.Scripts.LibrariesChanged()
	return set, nil
}

// compiledBytes returns the total memory used by the given libraries.
func compiledBytes(all []library) (n int) {
	for _, l := range all {
		n += l.Bytes
	}
	return n
}

// checkSize returns an error if the libraries in all exceed the memory limit for compiled code. A
// modification that does not increase memory use compared to before is always allowed, so that
// clients can still delete libraries after buffer-limit has been lowered.
func (f *Libraries) checkSize(all, before []library) error {
	if limit := script.CodeBytes(f.opts.Buffers.Base()); compiledBytes(all) > max(limit, compiledBytes(before)) {
		return resp.Errf("the compiled libraries would need more than %d bytes; delete a library or "+
			"raise buffer-limit; nothing was changed", limit)
	}
	return nil
}

// find returns the compiled form of l if s contains a library with the same name and code, and nil
// otherwise.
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

// functionsOf returns the functions in all, keyed as in byName. It examines only the libraries in
// which all differs from s, which may be nil. If two libraries define a function with the same name,
// it also returns an error.
func (s *librarySet) functionsOf(all []library) (byName map[string]*script.Function, err error) {
	isNew := make(map[*script.Library]bool, len(all))
	for _, l := range all {
		isNew[l.Library] = true
	}
	if s == nil {
		s = &librarySet{byName: map[string]*script.Function{}}
	}
	byName = maps.Clone(s.byName)
	for _, old := range s.all {
		if isNew[old.Library] {
			delete(isNew, old.Library)
			continue
		}
		for _, f := range old.Functions {
			delete(byName, strings.ToLower(f.Name))
		}
	}
	for _, l := range all {
		if !isNew[l.Library] {
			continue
		}
		// Check all names first, because a library's own names may differ only in case.
		for _, f := range l.Functions {
			if err == nil && byName[strings.ToLower(f.Name)] != nil {
				err = resp.Errf("Function %s already exists", f.Name)
			}
		}
		for _, f := range l.Functions {
			byName[strings.ToLower(f.Name)] = f
		}
	}
	return byName, err
}

var errNoFunction = resp.Err("Function not found")

// Find returns the function with the given name, ignoring case.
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

// A libraryRequest combines the libraries with the state of one request that reads or modifies
// them. If the client may retry the request, Call.Session holds a key that is the same in every
// attempt, so that the modification is made only once.
type libraryRequest struct {
	lease *budget.Lease // nil for an import
	*Libraries
	Call
	isReplay bool // a read-only mirror cluster is copying its source's libraries
	isImport bool // --import is loading libraries before the cluster has formed
}

// change replaces the libraries with the result of edit, which is free to modify the slice that it
// receives. If another client changes the libraries first, change calls edit again.
func (f libraryRequest) change(ctx context.Context, edit func(all []library) ([]library, error)) error {
	for {
		current, err := f.load(ctx)
		if err != nil {
			return err
		}
		if err := f.opts.Store.CheckFormed(); err != nil && !f.isImport {
			return err
		}
		if f.Session != nil && f.opts.Store.SetBy(ctx, f.Session) {
			return nil // an earlier attempt succeeded, but its reply was lost
		}
		all, err := edit(slices.Clone(current.all))
		if err == nil {
			_, conflict := current.functionsOf(all)
			err = cmp.Or(conflict, f.checkSize(all, current.all))
		}
		if err != nil {
			return err
		}
		slices.SortFunc(all, func(a, b library) int { return strings.Compare(a.Library.Name, b.Library.Name) })
		sources := make([]meta.Library, len(all))
		for i, l := range all {
			sources[i] = l.source
		}
		err = f.opts.Store.Set(ctx, f.Session, current.source, sources, f.isReplay)
		if !errors.Is(err, catalog.ErrLibrariesChanged) {
			return err
		}
	}
}
