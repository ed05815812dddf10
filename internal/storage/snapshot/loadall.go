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

// LoadOptions configure LoadAll.
type LoadOptions struct {
	// Workers is the number of files that are read at the same time; less than 1 means 1.
	Workers int
	// ConcurrentSinks allows several calls of one Sink at the same time. Then a large file gets its share of
	// the Workers. The parts of a collection still come in their order.
	ConcurrentSinks bool
	// Cluster and Partitions must match those of the files. Zero values match any file.
	Cluster    [16]byte
	Partitions uint32
	// Open is called by a worker before the first entry of a file, with the group's state and the exact
	// number of entries. If that file proves damaged, Open is called again for the same group: the entries
	// so far are then invalid, and Open must empty or replace the table. If there is no older file, that call
	// has a Meta with nothing but the group. There are never two calls for one group at the same time.
	Open func(Meta) (Sink, error)
	// Reserve, if not nil, is called before an entry that is larger than a block is read into memory. An error
	// ends the load. release is called in any case, when the entry is no longer needed.
	Reserve func(bytes int64) (release func(), err error)
	// Progress, if not nil, is called with the number of bytes read and the total. The total grows if a
	// file proves damaged. There are never two calls at the same time.
	Progress func(done, total int64)
}

// Problem describes a file that could not be used.
type Problem struct {
	Path  string // original path
	Aside string // new path of a damaged file; empty if it was not moved
	Err   error
}

func (p Problem) String() string {
	if p.Aside == "" {
		return fmt.Sprintf("%v (left in place)", p.Err)
	}
	return fmt.Sprintf("%v (set aside as %s)", p.Err, filepath.Base(p.Aside))
}

// Loaded is the result of LoadAll for one group.
type Loaded struct {
	Group uint32
	// Meta and Path describe the loaded snapshot. Path is empty if the group has no usable snapshot; its
	// table is then empty, at index 0.
	Meta Meta
	Path string
	// MustReach is the highest index of any snapshot that was ever published of the group, even if that
	// file is damaged now. If snapshot and log together do not reach this index, writes are missing.
	MustReach uint64
	// Bad is the highest index of a snapshot that could not be used, now or at an earlier start, or 0 if
	// there is none.
	Bad      uint64
	Problems []Problem
}

// LoadAll loads the newest usable snapshot of each group, several groups at the same time. The results are
// in the order of groups.
//
// A damaged file is renamed to *.bad, and the previous snapshot is tried. A file that cannot be read is
// left in place and skipped. Both are listed in Problems. LoadAll returns an error, and the node must not
// start, in these cases: a file has an unknown version or belongs to another cluster, Open or a Sink
// failed, a damaged file cannot be renamed, or ctx is done.
//
// Using an older snapshot is safe only if the log still has all later records. Pass the result and the log
// to a raftgroup.Recovery to check this.
func LoadAll(ctx context.Context, fs vfs.FS, dir string, groups []uint32, o LoadOptions) ([]Loaded, error) {
	chosen, err := Choose(fs, dir, groups)
	if err != nil {
		return nil, err
	}
	l := &loader{fs: fs, o: o}
	out := make([]Loaded, len(chosen))
	order := make([]int, len(chosen))
	for i, c := range chosen {
		out[i] = Loaded{Group: c.Group, MustReach: c.MustReach, Bad: c.Bad}
		order[i] = i
		l.total += c.newestBytes()
	}

	// Load the largest files first, so that the workers finish at about the same time.
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Compare(chosen[b].newestBytes(), chosen[a].newestBytes())
	})
	err = timeutil.Parallel(ctx, len(order), max(o.Workers, 1), func(ctx context.Context, i int) error {
		return l.group(ctx, chosen[order[i]].Files, &out[order[i]])
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

type loader struct {
	fs vfs.FS
	o  LoadOptions

	mu          sync.Mutex
	done, total int64 // guarded by mu
}

// group loads the first usable one of a group's files, and records the result in p.
func (l *loader) group(ctx context.Context, files []Info, p *Loaded) error {
	opened := false
	open := func(m Meta) (Sink, error) {
		opened = true
		return l.o.Open(m)
	}
	for i, c := range files {
		if i > 0 {
			l.progress(0, c.Bytes)
		}
		left := c.Bytes
		meta, err := load(ctx, l.fs, c.Path, l.prepare, open, func(n int64) {
			left -= n
			l.progress(n, 0)
		}, l.helpersFor(c.Bytes))
		l.progress(left, 0) // header and footer, or the unread part of a damaged file
		if err == nil {
			p.Meta = meta
			p.Path = c.Path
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
		case !errors.As(err, new(*readError)):
			return err
		}
		p.Problems = append(p.Problems, problem)
		p.Bad = max(p.Bad, c.Index)
	}
	if !opened {
		return nil
	}
	// The log is replayed from its start, which must not find the first blocks of a damaged file.
	_, err := l.o.Open(Meta{Group: p.Group})
	return err
}

// helpersFor returns the number of goroutines that a file of this size gets beside its reader.
func (l *loader) helpersFor(bytes int64) int {
	const most = 15 // a reader cannot keep more of them busy
	if !l.o.ConcurrentSinks || l.o.Workers <= 1 {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	share := float64(bytes) / float64(max(l.total, 1))
	return min(max(int(math.Ceil(share*float64(l.o.Workers)))-1, 0), most)
}

// prepare is called before the blocks of a file are read.
func (l *loader) prepare(r *fileReader) error {
	r.reserve = l.o.Reserve
	return l.check(r.path, r.h.Meta)
}

// check returns an error if a file belongs to another cluster or data directory. That is an operator's
// mistake, not damage: the file keeps its name and the node does not start.
func (l *loader) check(path string, m Meta) error {
	var zero [16]byte
	switch {
	case l.o.Cluster != zero && m.Cluster != l.o.Cluster:
		return &FileError{Path: path, Offset: 48, Kind: ErrForeign,
			Reason: fmt.Sprintf("it is of cluster %x, this is cluster %x: move the file out of the directory",
				m.Cluster, l.o.Cluster)}
	case l.o.Partitions != 0 && m.Partitions != l.o.Partitions:
		return &FileError{Path: path, Offset: 40, Kind: ErrForeign,
			Reason: fmt.Sprintf(
				"it is of a directory with %d partitions, this one has %d: move the file out of the directory",
				m.Partitions, l.o.Partitions)}
	}
	return nil
}

func (l *loader) progress(done, more int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.done += done
	l.total += more
	if l.o.Progress != nil {
		l.o.Progress(l.done, l.total)
	}
}
