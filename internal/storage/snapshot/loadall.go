package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// LoadOptions configures LoadAll.
type LoadOptions struct {
	// Workers is the number of files to read concurrently. Values below 1 are treated as 1.
	Workers int
	// ConcurrentSinks allows a Sink to be called concurrently from several goroutines. A large file
	// is then loaded by a share of the Workers that is proportional to its size. The parts of a
	// collection are still delivered in order.
	ConcurrentSinks bool
	// Cluster and Partitions must match the values in each file's header. A zero value matches any
	// file.
	Cluster    [16]byte
	Partitions uint32
	// Open is called before the first entry of a file is delivered, with the group's state and the
	// exact number of entries. It is never called concurrently for the same group.
	//
	// If the file turns out to be corrupt, Open is called again for the same group. The entries
	// delivered so far are then invalid, and Open must empty or replace the table. If there is no
	// older file to fall back to, only Group is set in the Meta for that call.
	Open func(Meta) (Sink, error)
	// Reserve, if not nil, is called before an entry larger than a block is read into memory. If it
	// returns an error, the load is aborted. The release function is always called once the entry
	// is no longer needed.
	Reserve func(bytes int64) (release func(), err error)
	// Progress, if not nil, is called with the number of bytes read so far and the total to be
	// read. The total grows when a corrupt file forces a fallback. Calls are never concurrent.
	Progress func(done, total int64)
}

// Problem describes a file that could not be used.
type Problem struct {
	Path  string // original path
	Aside string // new path if the file was corrupt and renamed, otherwise empty
	Err   error
}

func (p Problem) String() string {
	if p.Aside == "" {
		return fmt.Sprintf("%v (left in place)", p.Err)
	}
	return fmt.Sprintf("%v (renamed to %s)", p.Err, filepath.Base(p.Aside))
}

// Loaded is the result of LoadAll for one group.
type Loaded struct {
	Group uint32
	// Meta and Path describe the snapshot that was loaded. If the group has no usable snapshot,
	// Path is empty and the group starts with an empty table at index 0.
	Meta Meta
	Path string
	// MustReach is the highest index of any snapshot published for the group, even if that file is
	// now corrupt. If the loaded snapshot and the log together do not reach this index, writes have
	// been lost.
	MustReach uint64
	// Bad is the highest index of any snapshot that was found unusable, either now or during an
	// earlier startup. It is 0 if there is none.
	Bad      uint64
	Problems []Problem
}

// LoadAll loads the newest usable snapshot of each group, working on several groups concurrently.
// The results are in the same order as groups.
//
// A corrupt file is renamed to *.bad, and an unreadable file is left in place. In both cases
// LoadAll records the file in Problems and tries the previous snapshot. Using an older snapshot is
// safe only if the log still contains all later records. To check this, pass the result and the log
// to a raftgroup.Recovery.
//
// LoadAll returns an error if a file has an unknown version or belongs to another cluster, if Open
// or a Sink fails, if a corrupt file cannot be renamed, or if ctx is done. The node must not start
// in those cases.
func LoadAll(ctx context.Context, fs vfs.FS, dir string, groups []uint32, o LoadOptions) ([]Loaded, error) {
	candidates, err := Choose(fs, dir, groups)
	if err != nil {
		return nil, err
	}
	l := &loader{fs: fs, o: o}
	out := make([]Loaded, len(candidates))
	order := make([]int, len(candidates))
	for i, c := range candidates {
		out[i] = Loaded{Group: c.Group, MustReach: c.MustReach, Bad: c.Bad}
		order[i] = i
		l.total += c.newestBytes()
	}

	// Load the largest files first, so that the workers finish at about the same time.
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Compare(candidates[b].newestBytes(), candidates[a].newestBytes())
	})
	err = timeutil.Parallel(ctx, len(order), max(o.Workers, 1), func(ctx context.Context, i int) error {
		return l.loadGroup(ctx, candidates[order[i]].Files, &out[order[i]])
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// loader holds the state that the workers of one LoadAll call share.
type loader struct {
	fs vfs.FS
	o  LoadOptions

	mu          sync.Mutex
	done, total int64 // guarded by mu
}

// loadGroup loads the first usable snapshot in files and records the outcome in result.
func (l *loader) loadGroup(ctx context.Context, files []Info, result *Loaded) error {
	opened := false
	open := func(m Meta) (Sink, error) {
		opened = true
		return l.o.Open(m)
	}
	for i, c := range files {
		// The initial total includes only the newest file, so add the size of this fallback.
		if i > 0 {
			l.progress(0, c.Bytes)
		}
		unread := c.Bytes
		meta, err := load(ctx, l.fs, c.Path, l.prepare, open, func(n int64) {
			unread -= n
			l.progress(n, 0)
		}, l.helpersFor(c.Bytes))
		l.progress(unread, 0) // the header and footer, or the unread part of a corrupt file
		if err == nil {
			result.Meta = meta
			result.Path = c.Path
			return nil
		}
		problem := Problem{Path: c.Path, Err: err}
		switch {
		case ctx.Err() != nil:
			return err
		case errors.Is(err, ErrCorrupt):
			problem.Aside, err = SetAside(l.fs, c.Path)
			if err != nil {
				return errors.Join(problem.Err, err)
			}
		// After an I/O error, try the next file. Any other error is fatal.
		case !errors.As(err, new(*readError)):
			return err
		}
		result.Problems = append(result.Problems, problem)
		result.Bad = max(result.Bad, c.Index)
	}
	if !opened {
		return nil
	}
	// The log will be replayed from the beginning, so clear any entries that were loaded from the
	// first blocks of a corrupt file.
	_, err := l.o.Open(Meta{Group: result.Group})
	return err
}

// helpersFor returns the number of helper goroutines to use, in addition to the reader, for a file
// of the given size.
func (l *loader) helpersFor(bytes int64) int {
	const maxHelpers = 15 // one reader cannot keep more than this busy
	if !l.o.ConcurrentSinks || l.o.Workers <= 1 {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	share := float64(bytes) / float64(max(l.total, 1))
	// The reader itself counts as one worker. For example, a file that is half of all the data gets
	// 4 of 8 workers, which is the reader and 3 helpers.
	return min(max(int(math.Ceil(share*float64(l.o.Workers)))-1, 0), maxHelpers)
}

// prepare configures a reader and checks its header before any blocks are read.
func (l *loader) prepare(r *fileReader) error {
	r.reserve = l.o.Reserve
	return l.check(r.path, r.h.Meta)
}

// check returns an error if a file belongs to another cluster or data directory. This indicates an
// operator error rather than corruption, so the file is not renamed and the node does not start.
func (l *loader) check(path string, m Meta) error {
	var zero [16]byte
	switch {
	case l.o.Cluster != zero && m.Cluster != l.o.Cluster:
		return &FileError{Path: path, Offset: 48, Kind: ErrForeign,
			Reason: fmt.Sprintf("the file is from cluster %x, but this is cluster %x: move the file out "+
				"of the directory",
				m.Cluster, l.o.Cluster)}
	case l.o.Partitions != 0 && m.Partitions != l.o.Partitions:
		return &FileError{Path: path, Offset: 40, Kind: ErrForeign,
			Reason: fmt.Sprintf(
				"the file is from a data directory with %d partitions, but this one has %d: move the file "+
					"out of the directory",
				m.Partitions, l.o.Partitions)}
	}
	return nil
}

// progress adds done to the bytes read and more to the total, and reports both to
// LoadOptions.Progress.
func (l *loader) progress(done, more int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.done += done
	l.total += more
	if l.o.Progress != nil {
		l.o.Progress(l.done, l.total)
	}
}
