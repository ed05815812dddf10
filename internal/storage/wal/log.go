package wal

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// This file opens and closes the log, and lets callers wait for durability. The log is a series of
// files called segments, to which records are written in numbered, checksummed batches. The sync
// policy determines when they are synced: as soon as possible (Always), once per second (EverySec),
// or only on request and when a segment is full (Never).

// A Log is an open write-ahead log. All of its methods are safe for concurrent use.
//
// A record passes through three stages. Append adds it to a batch in an in-memory queue, the batch
// is written to a segment file, and an fsync makes it durable. Each Append call is identified by a
// position, and AppendedPos, WrittenPos and DurablePos report how far each stage has progressed.
// See the package documentation for the other terms.
//
// Open starts two goroutines, and Close waits for both. The run goroutine syncs the log and reports
// durability, and under policy Always it also does the writing. SyncHere does the same work in the
// caller's goroutine, and syncMu ensures that only one of them does so at a time. The prepare
// goroutine allocates segments before they are needed.
//
// The lock order is truncateMu, syncMu, writeMu, and then either mu or indexMu. The last two are
// never held together.
type Log struct {
	o Options

	mu sync.Mutex // held only briefly, and never during I/O

	// The queue of records waiting to be written, and its statistics. Guarded by mu.
	pos          uint64         // position of the last Append
	open         *recordBatch   // the batch being filled, or nil
	ready        []*recordBatch // sealed batches waiting for a writer, oldest first
	free         []*recordBatch // written batches kept for reuse
	queued       int64          // bytes of records appended but not yet written
	rejectedBusy uint64
	records      uint64
	recordBytes  uint64

	// The segments, oldest first: the full segments, then the tail (the segment being appended to),
	// then the segments prepared in advance. Guarded by mu.
	segments  []*segment
	tailIndex int    // index of the tail in segments
	tailEnd   int64  // bytes of the tail in use, including the open batch's commit record
	retained  uint64 // number of the oldest segment that Retain protects, or zero

	// The progress of writing and syncing. Guarded by mu.
	writtenSeq     uint64     // newest batch passed to the operating system
	syncedSeq      uint64     // newest batch known to be durable
	endsInMark     bool       // whether the last write was a sync mark; see writeSyncMark
	bytesSinceOpen int64      // bytes written since Open
	batchBytes     int64      // moving average of the size of written batches
	dirty          []*segment // segments written since their last sync, oldest first
	waiters        []waiter   // callbacks registered by NotifyDurable
	wantSync       bool       // whether a caller is waiting for a sync

	// The state of segment preparation; see prepare.go. Guarded by mu.
	wantBytes   int64      // segment size that a rejected append needs, or zero
	wantMore    bool       // a caller needs another segment, however many are prepared
	noSpace     bool       // the last attempt to add a required segment found the disk full
	diskIsTight bool       // there is no disk space for segments that are not required yet
	zeroing     zeroRange  // the range currently being overwritten with zeros
	zeroed      *sync.Cond // signaled when zeroing finishes; uses mu

	// The conditions under which appends are rejected. Guarded by mu.
	closing bool
	failure error
	stalled bool // under EverySec, whether the current sync has exceeded stallLimit
	// syncNumber is incremented at the start and the end of each sync that guardStall monitors, so
	// that a timer that fires late can tell that its sync has finished.
	syncNumber uint64

	syncMu  sync.Mutex     // held while writing, syncing and reporting durability
	writeMu sync.Mutex     // held while dequeuing and writing batches, to keep them in order
	batches []*recordBatch // batches being written; guarded by writeMu

	truncateMu    sync.Mutex // serializes truncations
	indexMu       sync.Mutex // guards lowWatermarks and every segment's indexes
	lowWatermarks groupIndexes
	// skipped lists the oldest segments if Open did not replay them because one of them is corrupt.
	// The next truncation removes them. It is guarded by truncateMu.
	skipped []uint64

	appended    atomic.Uint64 // mirrors pos
	written     atomic.Uint64 // everything up to this position has been passed to the operating system
	durable     atomic.Uint64 // everything up to this position is durable
	syncTime    atomic.Int64  // see SyncTime; in nanoseconds, updated with syncMu held
	writeWatch  stopwatch     // runs while a batch is written
	syncWatch   stopwatch     // runs during an fsync
	count       counters
	groupCommit groupCommit // guarded by syncMu
	zeros       []byte      // buffer of zeros, used only by the prepare goroutine
	syncing     []*segment  // segments being synced; guarded by syncMu

	wake        chan struct{} // wakes the run goroutine; capacity 1
	prepareWake chan struct{} // wakes the prepare goroutine; capacity 1
	failed      chan struct{} // closed when failure is set
	stop        chan struct{} // closed when the run goroutine exits
	done        sync.WaitGroup
}

// waiter holds a function to call when a position has become durable.
type waiter struct {
	pos uint64
	fn  func()
}

const (
	// syncInterval is the interval between syncs under policy EverySec.
	syncInterval = time.Second
	// stallLimit is how long a sync may take under EverySec before appends are rejected.
	stallLimit = 2 * time.Second
)

// Open recovers the log in o.Dir, or creates a new log if none exists. It calls replay for each
// record of each complete batch, in the order in which the records were appended. A record's
// payload is valid only during that call. Open then makes the replayed records durable and returns
// a log that is ready for appends.
//
// A torn write at the end of the log is discarded. If durable data is corrupt, Open returns an
// error that matches [ErrCorrupt], and if the format version is unsupported, an error that matches
// [ErrVersion]. In both cases the log is left unchanged, but replay has already been called for the
// preceding records.
func Open(o Options, replay func(Record) error) (*Log, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	l := &Log{
		o:           o,
		free:        make([]*recordBatch, 0, 4),
		zeros:       make([]byte, min(zeroChunkBytes, o.SegmentBytes)),
		wake:        make(chan struct{}, 1),
		prepareWake: make(chan struct{}, 1),
		failed:      make(chan struct{}),
		stop:        make(chan struct{}),
	}
	l.zeroed = sync.NewCond(&l.mu)
	if err := l.load(replay); err != nil {
		l.closeFiles()
		return nil, err
	}
	l.done.Go(l.run)
	l.done.Go(l.prepare)
	return l, nil
}

// Kick wakes the writer so that it writes and syncs the appended records. It is cheap and never
// blocks. It has an effect only under policy Always.
func (l *Log) Kick() {
	if l.o.Policy == Always {
		l.wakeRun()
	}
}

func (l *Log) wakeRun() {
	timeutil.Signal(l.wake)
}

// AppendedPos returns the position of the last Append.
func (l *Log) AppendedPos() uint64 { return l.appended.Load() }

// WrittenPos returns the position up to which everything has been passed to the operating system.
func (l *Log) WrittenPos() uint64 { return l.written.Load() }

// DurablePos returns the position up to which everything is durable.
func (l *Log) DurablePos() uint64 { return l.durable.Load() }

// SyncTime returns a moving average of the sync duration.
func (l *Log) SyncTime() time.Duration { return time.Duration(l.syncTime.Load()) }

// NotifyDurable arranges for fn to be called once everything up to pos is durable. If pos is
// already durable, fn is called immediately in the caller's goroutine. Otherwise NotifyDurable
// requests an early sync, and fn is called after OnDurable, by the same goroutine. If the log fails
// first, fn is never called.
func (l *Log) NotifyDurable(pos uint64, fn func()) {
	l.mu.Lock()
	if l.durable.Load() >= pos {
		l.mu.Unlock()
		fn()
		return
	}
	l.waiters = append(l.waiters, waiter{pos, fn})
	// Policy Always syncs after every wake-up anyway, and setting wantSync would make it skip the
	// wait for group commit.
	l.wantSync = l.o.Policy != Always
	l.mu.Unlock()
	l.wakeRun()
}

// Sync waits until everything appended so far is durable. If ctx is done first, Sync returns its
// error, but the records may still become durable.
func (l *Log) Sync(ctx context.Context) error { return l.awaitDurable(ctx, l.appended.Load()) }

// awaitDurable waits until pos is durable, the log fails, or ctx is done.
func (l *Log) awaitDurable(ctx context.Context, pos uint64) error {
	reached := make(chan struct{})
	l.NotifyDurable(pos, func() { close(reached) })
	select {
	case <-reached:
		return nil
	case <-l.failed:
		return l.failureErr()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *Log) failureErr() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

// fail stops the log permanently and reports err to OnFatal. Only the first failure is recorded,
// and later operations on the log return it.
func (l *Log) fail(err error) {
	l.mu.Lock()
	first := l.failure == nil
	if first {
		l.failure = err
		close(l.failed)
	}
	l.mu.Unlock()
	if first {
		l.o.Logger.Error("the log has failed; the process must exit", "error", err)
		l.o.OnFatal(err)
	}
}

// Close writes and syncs all appended records, regardless of the policy, and closes the files.
// Appends are rejected as soon as Close is called.
func (l *Log) Close() error {
	l.mu.Lock()
	first := !l.closing
	l.closing = true
	l.mu.Unlock()

	l.wakeRun()
	l.done.Wait()
	err := l.failureErr()
	if first {
		l.closeFiles()
		invariants.Check(err != nil || l.durable.Load() == l.appended.Load(),
			"log closed at position %d, but is durable only up to %d", l.appended.Load(), l.durable.Load())
	}
	return err
}

func (l *Log) closeFiles() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		s.close()
	}
}

// Stats returns the log's current statistics.
func (l *Log) Stats() stats.Log {
	s := stats.Log{
		Commits:           l.count.batches.Load(),
		WrittenBytes:      l.count.writtenBytes.Load(),
		Fsyncs:            l.count.fsyncs.Load(),
		Fsync:             l.count.syncTime.snapshot(),
		TruncatedSegments: l.count.truncated.Load(),
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.Records = l.records
	s.RecordBytes = l.recordBytes
	s.QueueBytes = l.queued
	s.RejectedBusy = l.rejectedBusy
	s.NoSpace = l.noSpace
	s.Segments = len(l.segments)
	for i, seg := range l.segments {
		s.DiskBytes += seg.capacity
		if i < l.tailIndex {
			s.LiveBytes += seg.capacity
		}
	}
	s.LiveBytes += l.tailEnd
	return s
}
