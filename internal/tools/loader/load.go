package loader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A Store writes one batch of records, in order if they have the same key. For each record that the
// server rejects for a reason specific to that record, it calls fail with the record's index. It
// returns an error if all or part of the batch could not be written for any other reason. A Store
// must be idempotent, because failed batches are retried (see LoadOptions.Retry).
type Store func(ctx context.Context, batch []Record, fail func(i int, err error)) error

// LoadOptions configures Load.
type LoadOptions struct {
	Store       Store
	Concurrency int // number of batches written concurrently; default 4
	BatchSize   int // maximum records per batch (see also batchBytes); default 256

	Skip    int64         // number of leading records to skip; see Progress.Completed
	SkipBad bool          // continue after invalid lines and rejected records
	Prefix  string        // prepended to every key
	TTL     time.Duration // applied to records that have no expiration of their own
	// DeleteExpired makes a record that has already expired delete its key, as if it had been stored
	// in time. Otherwise, such a record is ignored, and an earlier record of its key would remain.
	DeleteExpired bool
	// CountRepeats enables Progress.Repeated.
	CountRepeats bool

	// OnBad, if not nil, is called with the error for each invalid line or rejected record that is
	// skipped. Calls are serialized.
	OnBad func(err error)
	// OnPresent, if not nil, is called with the key of each record that was skipped with
	// ErrPresent. If maybeOwn is set, an earlier attempt had an unknown outcome, so it may have stored
	// the record before a client changed the key. Calls are serialized.
	OnPresent func(key []byte, maybeOwn bool)
	// Retry reports whether a batch that failed with err should be retried, and how long to wait
	// first. The first attempt is number 1. If Retry is nil, the package-level Retry function is
	// used.
	Retry func(err error, attempt int) (time.Duration, bool)
	// Name identifies the input in error messages.
	Name string
	Now  func() time.Time // defaults to time.Now
}

// batchBytes is the size of keys and values at which a batch is sent, even if it has fewer than
// BatchSize records.
const batchBytes = 1 << 20

// MaxRememberedKeys limits the memory that Progress.Repeated needs. It is twice the number of rows
// that a spreadsheet can have.
const MaxRememberedKeys = 1 << 21

// ErrPresent is passed to fail by a Store that skipped a record because its key already exists. It
// does not stop the load.
var ErrPresent = errors.New("the key exists")

// PartialError reports that a load failed after storing some of the data.
type PartialError struct {
	Err    error
	Advice string // how to resume
	// Unknown is set if some writes have an unknown outcome.
	Unknown bool
}

func (e *PartialError) Error() string { return e.Err.Error() + "; " + e.Advice }
func (e *PartialError) Unwrap() error { return e.Err }

// Load stores all the records from in, updating p as it goes. The calling goroutine reads the input
// and distributes the records over lanes by the hash of their keys. Each lane writes one batch at a
// time, so the records of a key are applied in order while the lanes run concurrently.
//
// Load returns once no batch is being written. If an invalid line or a rejected record stops the
// load, the error is a *LineError, and all earlier records have been stored.
func Load(ctx context.Context, in Reader, o LoadOptions, p *Progress) error {
	o.Concurrency = cmp.Or(o.Concurrency, 4)
	o.BatchSize = cmp.Or(o.BatchSize, 256)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Retry == nil {
		o.Retry = Retry
	}
	l := &load{o: o, p: p, lanes: make([]lane, o.Concurrency)}
	l.failed, l.fail = context.WithCancelCause(ctx)
	defer l.fail(nil)
	var workers sync.WaitGroup
	for i := range l.lanes {
		full := make(chan *recordBatch, 1)
		l.lanes[i] = lane{filling: &recordBatch{}, queued: &recordBatch{}, writing: &recordBatch{}, full: full}
		// The first batches differ in size, or all lanes would keep filling up at the same moment.
		l.lanes[i].limit = o.BatchSize * (i + 1) / len(l.lanes)
		workers.Go(func() {
			for b := range full {
				l.store(ctx, b)
			}
		})
	}
	err := l.read(in)
	for i := range l.lanes {
		l.lanes[i].send()
		close(l.lanes[i].full)
	}
	workers.Wait()
	return cmp.Or(context.Cause(l.failed), l.rejection, err)
}

// load holds the state of one call to Load.
type load struct {
	o     LoadOptions
	p     *Progress
	lanes []lane

	// failed is canceled when a batch cannot be written. No new requests start then, but the ones in
	// flight finish, so that their outcome is known.
	failed context.Context
	fail   context.CancelCauseFunc

	mu        sync.Mutex // serializes OnBad and OnPresent
	rejection error      // the first rejected record, unless SkipBad is set; guarded by mu
}

// A lane fills one batch while its worker writes another. A third batch can wait between them, so
// that the worker stays busy while the reader waits for a different lane.
type lane struct {
	filling, queued, writing *recordBatch
	full                     chan<- *recordBatch // holds one batch
	limit                    int                 // number of records at which filling is sent
}

// send passes the current batch to the worker. Once the channel accepts it, the worker has taken the
// previous batch, and has therefore finished with the one before that.
func (l *lane) send() {
	if len(l.filling.records) == 0 {
		return
	}
	l.full <- l.filling
	finished := l.writing
	l.writing = l.queued
	l.queued = l.filling
	l.filling = finished
	l.filling.reset()
}

// A recordBatch is a group of records that are written together. It owns the buffer that holds
// their keys and values.
type recordBatch struct {
	records []Record
	bytes   []byte
}

func (b *recordBatch) reset() {
	b.records = b.records[:0]
	b.bytes = b.bytes[:0]
	if cap(b.bytes) > 4*batchBytes { // do not retain the memory of a large value
		b.bytes = nil
		clear(b.records[:cap(b.records)])
	}
}

// add appends a copy of r to the batch, with prefix prepended to its key. If the buffer is
// reallocated, earlier records remain valid because they still refer to the old array.
func (b *recordBatch) add(prefix string, r Record) {
	start := len(b.bytes)
	if prefix == "" {
		b.bytes = append(b.bytes, r.Key...)
	} else { // prefix the key itself, not its database number
		db, key := database.Split(r.Key)
		b.bytes = database.AppendKey(b.bytes, db, append([]byte(prefix), key...))
	}
	r.Key = slices.Clip(b.bytes[start:])
	b.bytes = append(b.bytes, r.Value...)
	r.Value = slices.Clip(b.bytes[start+len(r.Key):])
	b.records = append(b.records, r)
}

// read distributes the records from in over the lanes, until the input ends or the load must stop.
// It is the only user of in.
func (l *load) read(in Reader) error {
	var r Record
	n := int64(0) // number of records read
	defer func() { l.p.advance(n) }()
	seen := map[uint64]struct{}{} // the hashes of the keys
	for !l.p.isIncomplete.Load() && l.failed.Err() == nil {
		switch err := in.Read(&r); {
		case err == nil:
		case err == io.EOF:
			return nil
		case err == errEmptyRecord:
			l.p.Empty.Add(1)
			continue
		case !errors.As(err, new(*LineError)):
			return fmt.Errorf("read %s: %w", l.o.Name, err)
		case l.recordBad(err):
			return err
		default:
			continue
		}
		r.number = n
		n++
		if n <= l.o.Skip || !l.normalizeExpiry(&r) {
			continue
		}
		hash := xxh3.Hash(r.Key)
		if _, found := seen[hash]; found {
			l.p.Repeated.Add(1)
		} else if l.o.CountRepeats && len(seen) < MaxRememberedKeys {
			seen[hash] = struct{}{}
		}
		lane := &l.lanes[uint32(hash)%uint32(len(l.lanes))]
		b := lane.filling
		if b.records == nil { // growing a batch step by step would allocate several times its size
			b.records = make([]Record, 0, min(l.o.BatchSize, 1024))
			b.bytes = make([]byte, 0, bufferBytes)
		}
		b.add(l.o.Prefix, r)
		if len(b.records) >= lane.limit || len(b.bytes) >= batchBytes {
			lane.send()
			lane.limit = l.o.BatchSize
		}
	}
	return nil // Load reports the cause
}

// normalizeExpiry sets r.TTL from the record's expiration time or from the default TTL. It returns
// false if the record is to be ignored because it has expired.
func (l *load) normalizeExpiry(r *Record) bool {
	if r.ExpireAt > 0 {
		r.TTL = r.ExpireAt - l.o.Now().UnixMilli()
		if r.TTL <= 0 {
			l.p.Expired.Add(1)
			*r = Record{Key: r.Key, TTL: -1, Line: r.Line, Offset: r.Offset, number: r.number}
			return l.o.DeleteExpired
		}
	}
	if r.TTL == 0 {
		r.TTL = l.o.TTL.Milliseconds()
	}
	return true
}

// recordBad counts an invalid line or rejected record, and reports whether the load must stop.
func (l *load) recordBad(err error) bool {
	l.p.Bad.Add(1)
	if !l.o.SkipBad {
		return true
	}
	if l.o.OnBad != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.o.OnBad(err)
	}
	return false
}

// recordPresent counts a record that was skipped because its key already exists.
func (l *load) recordPresent(r *Record) {
	l.p.Present.Add(1)
	if l.o.OnPresent != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.o.OnPresent(bytes.Clone(r.Key), r.uncertain)
	}
}

// store writes one batch and counts the outcome of each of its records.
func (l *load) store(ctx context.Context, b *recordBatch) {
	rejected, err := l.attempt(ctx, b)
	if err != nil {
		l.fail(err)
		l.p.stopAt(b.records[0].number)
	}
	var loaded, unknown, size int64
	for i := range b.records {
		r := &b.records[i]
		switch cause := rejected[i]; {
		case cause != nil && err == nil:
			l.reject(r, cause)
		case r.hasExpired():
		case err == nil || r.written:
			loaded++
			size += int64(len(r.Key) + len(r.Value))
		case r.uncertain:
			unknown++
		}
	}
	l.p.Loaded.Add(loaded)
	l.p.Unknown.Add(unknown)
	l.p.Bytes.Add(size)
}

// attempt calls the Store for as long as the Retry option allows. It returns the errors of the
// records that the last attempt rejected, by index.
func (l *load) attempt(ctx context.Context, b *recordBatch) (rejected map[int]error, err error) {
	for attempt := 1; l.failed.Err() == nil; attempt++ {
		rejected = map[int]error{}
		err = l.o.Store(ctx, b.records, func(i int, err error) {
			// A key that exists because an earlier attempt wrote it counts as loaded.
			if !b.records[i].written || !errors.Is(err, ErrPresent) {
				rejected[i] = err
			}
		})
		if err == nil {
			return rejected, nil
		}
		if wait, again := l.o.Retry(err, attempt); !again || !timeutil.Sleep(l.failed, wait) {
			last := &b.records[len(b.records)-1]
			return nil, fmt.Errorf("store %s of %s: %w", b.records[0].span(last), l.o.Name, err)
		}
	}
	return nil, l.failed.Err()
}

// reject handles a record that the Store did not write.
func (l *load) reject(r *Record, cause error) {
	if errors.Is(cause, ErrPresent) {
		l.recordPresent(r)
		return
	}
	err := &LineError{File: l.o.Name, Line: r.Line, Offset: r.Offset, Key: bytes.Clone(r.Key), Err: cause}
	if l.recordBad(err) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.p.stopAt(r.number) {
			l.rejection = err
		}
	}
}
