package recorder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// Options configure a Recorder.
type Options struct {
	FS  vfs.FS
	Dir string
	// Keep is the time for which the change log is kept: see trim.go.
	Keep time.Duration
	// DiskPercent limits the files to a share of the space that is free or theirs, without Reserved.
	// Those for the last minute may have more.
	DiskPercent int
	Reserved    func() int64 // bytes that the node will need
	// SnapshotDir has the node's snapshots. Describe returns a snapshot as a base snapshot, and the log time of
	// the oldest reply or watched change in it.
	SnapshotDir string
	Describe    func(snapshot.Meta) (b changelog.BaseSnapshot, oldestCopy int64, err error)
	Removed     func(partition int) bool // reports whether the node has no replica; may be nil
	Created     int64                    // when the data directory was, unix ms

	Now     func() int64                    // unix ms
	Ago     func(age time.Duration) int64   // the time before which files are older than age: see monoclock.Clock.Ago
	SyncLog func(ctx context.Context) error // makes the log durable
	Logger  *slog.Logger

	BufferBytes int64 // for records that are not written yet; default 128 MiB
	FileBytes   int64 // the size at which a new file starts; default 16 MiB
}

const (
	writeEvery = time.Second
	writeBytes = 1 << 20 // this many buffered bytes trigger a write
	sealEvery  = 5 * time.Second
	trimEvery  = 5 * time.Second // while the disk has enough space
	warnEvery  = time.Minute
)

// Recorder has the change log of all partitions of a node. Its methods are safe for concurrent use.
type Recorder struct {
	Options

	mu     sync.Mutex
	tracks []*Track         // guarded by mu; in ascending order of partitions. Only copies are changed
	bases  []baseSnapshot   // guarded by mu; likewise
	spans  []changelog.Span // guarded by mu; likewise

	holds []changelog.RetentionHold // guarded by mu; likewise. Changes also need trimming

	requests notes[changelog.Request]
	stalls   notes[changelog.Stall]
	burst    burst

	running   atomic.Bool  // recovery is over
	buffered  atomic.Int64 // bytes
	onDisk    atomic.Int64 // bytes
	baseBytes atomic.Int64 // of the retired base snapshots
	space     atomic.Int64 // that both could have, if they filled the disk
	writable  atomic.Int64 // limits onDisk until the next trim
	grown     atomic.Bool  // since the last trim
	lost      atomic.Uint64
	warnedAt  atomic.Int64 // unix ms

	due      chan struct{}
	trimming sync.Mutex
}

// Open finds the sealed files in a directory, and deletes the open ones.
func Open(o Options) (*Recorder, error) {
	o.BufferBytes = cmp.Or(o.BufferBytes, 128<<20)
	o.FileBytes = cmp.Or(o.FileBytes, 16<<20)
	r := &Recorder{Options: o, due: make(chan struct{}, 1)}
	entries, err := o.FS.List(o.Dir)
	if errors.Is(err, os.ErrNotExist) { // it is created with the first file
		err = nil
	}
	for _, entry := range entries {
		name, ok := changelog.ParseFileName(entry)
		if !ok {
			continue
		}
		if !name.Sealed() {
			err = cmp.Or(err, o.FS.Remove(r.path(name)))
			continue
		}
		info, statErr := o.FS.Stat(r.path(name))
		err = cmp.Or(err, statErr)
		r.Track(name.Partition).restore(name, info.Size)
	}
	if err != nil {
		return nil, fmt.Errorf("open the change log: %w", err)
	}
	r.load(requestsFile, &r.requests.all)
	r.load(stallsFile, &r.stalls.all)
	r.load(holdsFile, &r.holds)
	r.ScanSnapshots()
	r.trim()
	return r, nil
}

func (r *Recorder) path(name changelog.FileName) string { return filepath.Join(r.Dir, name.String()) }

// Track returns the change log of a partition.
func (r *Recorder) Track(partition int) *Track {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, found := slices.BinarySearchFunc(r.tracks, partition, func(t *Track, n int) int { return t.partition - n })
	if !found {
		r.tracks = slices.Insert(slices.Clone(r.tracks), at, &Track{r: r, partition: partition})
	}
	return r.tracks[at]
}

func (r *Recorder) all() []*Track {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tracks
}

// EndRecovery switches to normal operation, in which Apply never waits for the disk. Call Run next.
func (r *Recorder) EndRecovery() { r.running.Store(true) }

// Run writes, seals and deletes files until ctx ends.
func (r *Recorder) Run(ctx context.Context) {
	var sealer sync.WaitGroup
	defer sealer.Wait()
	sealer.Go(func() { r.sealRegularly(ctx) })
	tick := time.NewTicker(writeEvery)
	defer tick.Stop()
	for trimmedAt := time.Now(); ; {
		r.findSpans()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			for _, t := range r.all() {
				t.freeIdleBuffers()
			}
		case <-r.due:
		}
		for _, t := range r.all() {
			t.Flush()
		}
		r.saveNotes()
		if r.grown.Swap(false) {
			r.trimFor(0)
		}
		if time.Since(trimmedAt) >= trimEvery {
			r.checkFiles()
			r.trim()
			trimmedAt = time.Now()
		}
	}
}

// checkFiles keeps the status from promising an undo whose files are gone, as after a cleanup of the disk.
// The node treats that as any other gap, and writes new snapshots.
func (r *Recorder) checkFiles() {
	r.ScanSnapshots()
	for _, t := range r.all() {
		t.dropLost()
	}
}

// sealRegularly has its own goroutine, so that a slow fsync does not fill the buffers.
func (r *Recorder) sealRegularly(ctx context.Context) {
	for range timeutil.Ticks(ctx.Done(), sealEvery) {
		for _, t := range r.all() {
			t.sealClosed(ctx)
		}
	}
}

// Close writes the buffers, for programs that read the files. Call it after the last Apply.
func (r *Recorder) Close() {
	r.saveNotes()
	for _, t := range r.all() {
		t.Flush()
	}
}

// countGap counts a gap, and logs its cause unless that was done recently.
func (r *Recorder) countGap(partition int, cause error) {
	r.lost.Add(1)
	now := r.Now()
	last := r.warnedAt.Load()
	if now-last >= warnEvery.Milliseconds() && r.warnedAt.CompareAndSwap(last, now) {
		r.Logger.Warn("the change log on this node has a gap; the data is not affected",
			"partition", partition, "cause", cause)
	}
}

// Stats returns the current statistics.
func (r *Recorder) Stats() *stats.ChangeLog {
	return &stats.ChangeLog{
		DiskBytes: r.used(), LimitBytes: r.share(), BufferedBytes: r.buffered.Load(), Gaps: r.lost.Load(),
	}
}
