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
	// Keep is the retention period of the change log. See trim.go.
	Keep time.Duration
	// DiskPercent limits the change log to a percentage of the available space, which is the free
	// disk space plus the change log's own size, minus Reserved. The files that cover the last
	// minute may exceed this limit.
	DiskPercent int
	Reserved    func() int64 // returns the disk space that the node will need, in bytes
	// SnapshotDir is the directory that contains the node's snapshots. Describe converts a
	// snapshot's metadata to a base snapshot. It also returns the log time of the oldest stored
	// reply or watched change in the snapshot, since these may contain copies of deleted values.
	SnapshotDir string
	Describe    func(snapshot.Meta) (b changelog.BaseSnapshot, oldestCopy int64, err error)
	// Removed reports whether the node no longer has a replica of a partition. It may be nil.
	Removed func(partition int) bool
	Created int64 // creation time of the data directory in Unix ms

	Now func() int64 // returns the time in Unix ms
	// Ago returns the time before which files are certain to be older than age. See
	// monoclock.Clock.Ago.
	Ago     func(age time.Duration) int64
	SyncLog func(ctx context.Context) error // makes the write-ahead log durable
	Logger  *slog.Logger

	BufferBytes int64 // memory limit for unwritten records; default 128 MiB
	FileBytes   int64 // size at which a new file is started; default 16 MiB
}

const (
	writeInterval = time.Second
	writeBytes    = 1 << 20 // amount of buffered data that triggers a write
	sealInterval  = 5 * time.Second
	trimInterval  = 5 * time.Second // applies while the disk has enough space
	warnInterval  = time.Minute
)

// Recorder manages the change log for all of a node's partitions. The change log records the
// effects of every applied entry, and is used for undo and point-in-time restore. Each partition
// buffers its records in a Track. Run writes them to files, seals finished files by syncing and
// renaming them, and deletes old ones. Records that cannot be stored leave a gap in the change log,
// but never fail a write.
//
// A Recorder is safe for concurrent use.
type Recorder struct {
	Options

	mu     sync.Mutex
	tracks []*Track         // guarded by mu; copy-on-write; sorted by partition
	bases  []baseSnapshot   // guarded by mu; copy-on-write
	spans  []changelog.Span // guarded by mu; copy-on-write

	holds []changelog.RetentionHold // guarded by mu; copy-on-write; writers also hold trimming

	requests notes[changelog.Request]
	stalls   notes[changelog.Stall]
	burst    burst

	running   atomic.Bool  // set when recovery is complete
	buffered  atomic.Int64 // bytes charged for unwritten blocks
	onDisk    atomic.Int64 // bytes occupied by record files
	baseBytes atomic.Int64 // bytes occupied by retired base snapshots
	space     atomic.Int64 // disk space available to record files and retired snapshots together
	writable  atomic.Int64 // limit for onDisk until the next trim
	grown     atomic.Bool  // whether anything was written since the last trim
	gaps      atomic.Uint64
	warnedAt  atomic.Int64 // time of the last gap warning in Unix ms

	// due wakes Run before its next tick.
	due chan struct{}
	// trimming serializes the deletion of old files with changes to bases and holds.
	trimming sync.Mutex
}

// Open opens the change log in o.Dir. It registers the sealed files and deletes the unsealed ones.
func Open(o Options) (*Recorder, error) {
	o.BufferBytes = cmp.Or(o.BufferBytes, 128<<20)
	o.FileBytes = cmp.Or(o.FileBytes, 16<<20)
	r := &Recorder{Options: o, due: make(chan struct{}, 1)}
	entries, err := o.FS.List(o.Dir)
	if errors.Is(err, os.ErrNotExist) { // the directory is created with the first file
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

// Track returns a partition's change log, creating it if necessary.
func (r *Recorder) Track(partition int) *Track {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, found := slices.BinarySearchFunc(r.tracks, partition, func(t *Track, n int) int { return t.partition - n })
	if !found {
		r.tracks = slices.Insert(slices.Clone(r.tracks), at, &Track{r: r, partition: partition})
	}
	return r.tracks[at]
}

func (r *Recorder) allTracks() []*Track {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tracks
}

// EndRecovery switches to normal operation, in which Apply never waits for the disk. Call Run next.
func (r *Recorder) EndRecovery() { r.running.Store(true) }

// Run writes buffered records, seals files and deletes old files until ctx is done.
func (r *Recorder) Run(ctx context.Context) {
	var sealer sync.WaitGroup
	defer sealer.Wait()
	sealer.Go(func() { r.sealLoop(ctx) })
	tick := time.NewTicker(writeInterval)
	defer tick.Stop()
	for trimmedAt := time.Now(); ; {
		r.findSpans()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			for _, t := range r.allTracks() {
				t.freeIdleBuffers()
			}
		case <-r.due:
		}
		for _, t := range r.allTracks() {
			t.Flush()
		}
		r.saveNotes()
		if r.grown.Swap(false) {
			r.trimFor(0)
		}
		if time.Since(trimmedAt) >= trimInterval {
			r.checkFiles()
			r.trim()
			trimmedAt = time.Now()
		}
	}
}

// checkFiles detects files that were removed externally, for example by a disk cleanup, so that the
// status does not advertise an undo that is no longer possible. The node treats a missing file like
// any other gap and writes new snapshots.
func (r *Recorder) checkFiles() {
	r.ScanSnapshots()
	for _, t := range r.allTracks() {
		t.removeLost()
	}
}

// sealLoop seals closed files periodically. It runs on its own goroutine so that the buffers do not
// fill up during a slow fsync.
func (r *Recorder) sealLoop(ctx context.Context) {
	for range timeutil.Ticks(ctx.Done(), sealInterval) {
		for _, t := range r.allTracks() {
			t.sealClosed(ctx)
		}
	}
}

// Close writes any buffered records, for the benefit of tools that read the files directly. It must
// be called after the last Apply.
func (r *Recorder) Close() {
	r.saveNotes()
	for _, t := range r.allTracks() {
		t.Flush()
	}
}

// countGap counts a gap in the change log and logs its cause, at most once every warnInterval.
func (r *Recorder) countGap(partition int, cause error) {
	r.gaps.Add(1)
	now := r.Now()
	last := r.warnedAt.Load()
	if now-last >= warnInterval.Milliseconds() && r.warnedAt.CompareAndSwap(last, now) {
		r.Logger.Warn("the change log on this node has a gap; the data is not affected",
			"partition", partition, "cause", cause)
	}
}

// Stats returns the current statistics.
func (r *Recorder) Stats() *stats.ChangeLog {
	return &stats.ChangeLog{
		DiskBytes: r.used(), LimitBytes: r.share(), BufferedBytes: r.buffered.Load(), Gaps: r.gaps.Load(),
	}
}

// Gaps returns the number of times that records could not be stored or read. A nil Recorder has none.
func (r *Recorder) Gaps() uint64 {
	if r == nil {
		return 0
	}
	return r.gaps.Load()
}
