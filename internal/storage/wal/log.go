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

// Log is an open log. All methods are safe for concurrent use.
//
// Goroutines: run writes (policy Always), syncs log data and reports durability. SyncHere does the
// same in the caller's goroutine; syncMu keeps the two apart. prepare allocates segments in
// advance. Open starts run and prepare, and Close waits for both.
//
// Locks, in the order in which they are taken: truncateMu, syncMu, writeMu, mu or indexMu (never both).
type Log struct {
	o Options

	mu sync.Mutex // short: never held during I/O

	// The queue. Guarded by mu.
	pos         uint64   // position of the last Append
	open        *batch   // being filled; nil if none
	ready       []*batch // closed, not yet taken by a writer, oldest first
	free        []*batch // for reuse
	queued      int64    // bytes of records appended, not yet written
	busy        uint64
	refused     uint64
	records     uint64
	recordBytes uint64

	// The segments, oldest first: full ones, the tail, prepared ones. Guarded by mu.
	segments []*segment
	tailAt   int    // index of the segment that the next record goes to, if it fits
	tailEnd  int64  // offset of that record: everything before it is appended, with space for the commit record
	retained uint64 // number of the oldest segment that Retain protects; zero means none

	// What is known to be on disk. Guarded by mu.
	writtenSeq uint64     // newest batch passed to the operating system
	syncedSeq  uint64     // newest batch known to be durable
	marked     bool       // the newest batch written is a mark
	sinceOpen  int64      // bytes written since Open
	batchBytes int64      // moving average of the size of written batches
	dirty      []*segment // written since their last sync, oldest first
	waiters    []waiter   // for positions to become durable
	wantSync   bool       // a caller waits for a sync

	// Preparation; see prepare.go. Guarded by mu.
	wantBytes   int64      // size of the segment that a refused append needs; 0: none was refused for lack of space
	wantMore    bool       // Prepare needs another segment, however many there are
	noSpace     bool       // the last attempt to prepare a needed segment failed because the disk is full
	diskIsTight bool       // the disk has no space for segments beyond the needed ones
	zeroing     zeroRange  // being overwritten with zeros right now
	zeroed      *sync.Cond // signalled when zeroing ends; uses mu

	// Shutdown. Guarded by mu.
	closing bool
	failure error
	stalled bool // policy EverySec: the sync in progress takes too long
	// syncNumber changes at the start and at the end of each guarded sync.
	syncNumber uint64

	syncMu  sync.Mutex // held while the log is written and synced, and durability is reported
	writeMu sync.Mutex // held while batches are taken and written; keeps them in order
	batches []*batch   // guarded by writeMu: those being written

	truncateMu    sync.Mutex // one truncation at a time
	indexMu       sync.Mutex // guards lowWatermarks and every segment's indexes
	lowWatermarks groupIndexes

	appended    atomic.Uint64 // mirrors pos
	written     atomic.Uint64 // everything up to this position has been passed to the operating system
	durable     atomic.Uint64 // everything up to this position is durable
	took        atomic.Int64  // see SyncTime; in ns, changed only with syncMu held
	writeWatch  stopwatch     // runs while a batch is written
	syncWatch   stopwatch     // runs during an fsync
	count       counters
	groupCommit groupCommit // guarded by syncMu
	zeros       []byte      // used by prepare only
	syncing     []*segment  // guarded by syncMu: those being synced

	wake        chan struct{} // to run; capacity 1
	prepareWake chan struct{} // to prepare; capacity 1
	failed      chan struct{} // closed when failure is set
	stop        chan struct{} // closed when run has written everything at the end
	done        sync.WaitGroup
}

// waiter holds a function to call when a position has become durable.
type waiter struct {
	pos uint64
	fn  func()
}

const (
	// syncInterval is the time between two syncs of policy EverySec.
	syncInterval = time.Second
	// stallLimit is how long a sync may take under EverySec before appends are refused.
	stallLimit = 2 * time.Second
)

// Open recovers the log in o.Dir, or creates it if there is none. It calls replay with each record of each
// complete batch, in the order of appending. The payload is valid only during the call. Open then makes the
// replayed records durable and returns a log that is ready for appends.
//
// An incomplete end is cut. If durable data is damaged, the error matches [ErrCorrupt]; if the format
// belongs to another program version, it matches [ErrVersion]. The log is then unchanged, but replay has
// already received the records before the damage.
func Open(o Options, replay func(Record) error) (*Log, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	l := &Log{
		o:           o,
		free:        make([]*batch, 0, 4),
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

// Kick tells the writer of policy Always to write the appended records. It is cheap and never waits. Under
// the other policies it does nothing.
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

// SyncTime returns a moving average of the time that a sync takes.
func (l *Log) SyncTime() time.Duration { return time.Duration(l.took.Load()) }

// NotifyDurable calls fn when everything up to pos is durable. If this is already so, it calls fn immediately
// in the caller's goroutine. Otherwise it makes the next sync happen sooner, and the goroutine that calls
// OnDurable calls fn after OnDurable. After a failure fn is never called.
func (l *Log) NotifyDurable(pos uint64, fn func()) {
	l.mu.Lock()
	if l.durable.Load() >= pos {
		l.mu.Unlock()
		fn()
		return
	}
	l.waiters = append(l.waiters, waiter{pos, fn})
	l.wantSync = l.o.Policy != Always // which syncs after each wake-up, and may first wait for more appends
	l.mu.Unlock()
	l.wakeRun()
}

// Sync makes everything appended so far durable. If the context ends first, the records may still become
// durable.
func (l *Log) Sync(ctx context.Context) error { return l.awaitDurable(ctx, l.appended.Load()) }

// awaitDurable waits until pos is durable, the log has failed, or ctx has ended.
func (l *Log) awaitDurable(ctx context.Context, pos uint64) error {
	reached := make(chan struct{})
	l.NotifyDurable(pos, func() { close(reached) })
	select {
	case <-reached:
		return nil
	case <-l.failed:
		return l.failureOf()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *Log) failureOf() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

// fail stops the log for good. Later calls return the first failure.
func (l *Log) fail(err error) {
	l.mu.Lock()
	first := l.failure == nil
	if first {
		l.failure = err
		close(l.failed)
	}
	l.mu.Unlock()
	if first {
		l.o.Logger.Error("the log has failed, the process must end", "error", err)
		l.o.OnFatal(err)
	}
}

// Close writes and syncs everything appended, whatever the policy, and closes the files. Appends are
// refused as soon as Close is called.
func (l *Log) Close() error {
	l.mu.Lock()
	first := !l.closing
	l.closing = true
	l.mu.Unlock()

	l.wakeRun()
	l.done.Wait()
	err := l.failureOf()
	if first {
		l.closeFiles()
		invariants.Check(err != nil || l.durable.Load() == l.appended.Load(),
			"closed at position %d with %d durable", l.appended.Load(), l.durable.Load())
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

// Stats returns the log's figures.
func (l *Log) Stats() stats.Log {
	s := stats.Log{
		Commits:           l.count.batches.Load(),
		WrittenBytes:      l.count.writtenBytes.Load(),
		Fsyncs:            l.count.fsyncs.Load(),
		Fsync:             l.count.syncTime.read(),
		TruncatedSegments: l.count.truncated.Load(),
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.Records = l.records
	s.RecordBytes = l.recordBytes
	s.QueueBytes = l.queued
	s.RefusedBusy = l.busy
	s.NoSpace = l.noSpace
	s.RefusedNoSpace = l.refused
	s.Segments = len(l.segments)
	for i, seg := range l.segments {
		s.DiskBytes += seg.capacity
		if i < l.tailAt {
			s.LiveBytes += seg.capacity
		}
	}
	s.LiveBytes += l.tailEnd
	return s
}
