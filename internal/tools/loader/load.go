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
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A Store writes one batch of records. For each record that the server rejects for a reason
// specific to that record, it calls fail with the record's index. It returns an error if all or
// part of the batch could not be written for any other reason. A Store must be idempotent, because
// failed batches are retried (see LoadOptions.Retry).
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

	// OnBad, if not nil, is called with the error for each invalid line or rejected record that is
	// skipped. Calls are serialized.
	OnBad func(err error)
	// OnPresent, if not nil, is called with the key of each record that was skipped with
	// ErrPresent. Calls are serialized.
	OnPresent func(key []byte)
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

// ErrPresent is passed to fail by a Store that skipped a record because its key already exists. It
// does not stop the load.
var ErrPresent = errors.New("the key exists")

// PartialError reports that a load failed after storing some of the data.
type PartialError struct {
	Err    error
	Advice string // how to resume
}

func (e *PartialError) Error() string { return e.Err.Error() + "; " + e.Advice }
func (e *PartialError) Unwrap() error { return e.Err }

// Progress holds the counters of a Load. It may be read while the Load is running.
type Progress struct {
	Loaded  atomic.Int64 // records stored
	Bad     atomic.Int64 // invalid lines and rejected records
	Expired atomic.Int64 // records skipped because they had already expired
	Present atomic.Int64 // records skipped because their keys exist; see ErrPresent
	Bytes   atomic.Int64 // total size of stored keys and values

	mu       sync.Mutex
	inFlight []int64 // first record of each in-flight batch, ascending; guarded by mu
	read     int64   // number of records read; guarded by mu
}

// Completed returns the number of leading input records that are known to have been stored or
// rejected. To resume an interrupted load, pass this number as LoadOptions.Skip.
func (p *Progress) Completed() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.inFlight) > 0 {
		return p.inFlight[0]
	}
	return p.read
}

// begin records that a batch with the records in the range [first, read) is in flight.
func (p *Progress) begin(first, read int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inFlight = append(p.inFlight, first)
	p.read = read
}

// finish records that the batch that starts at record first is no longer in flight.
func (p *Progress) finish(first int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inFlight = slices.DeleteFunc(p.inFlight, func(n int64) bool { return n == first })
}

// Load stores all the records from in, updating p as it goes. The calling goroutine reads the input
// and fills batches, which a pool of workers writes concurrently. Load returns once every record
// that was read has been stored or has failed. If an invalid line stops the load, the error is a
// *LineError.
func Load(ctx context.Context, in Reader, o LoadOptions, p *Progress) error {
	o.Concurrency = cmp.Or(o.Concurrency, 4)
	o.BatchSize = cmp.Or(o.BatchSize, 256)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Retry == nil {
		o.Retry = Retry
	}
	l := &load{o: o, p: p}
	ctx, l.cancel = context.WithCancelCause(ctx)
	defer l.cancel(nil)
	full := make(chan *recordBatch)
	// One batch per worker, plus two so that the reader can work ahead.
	l.free = make(chan *recordBatch, l.o.Concurrency+2)
	for range cap(l.free) {
		l.free <- &recordBatch{}
	}
	var workers sync.WaitGroup
	for range l.o.Concurrency {
		workers.Go(func() {
			for b := range full {
				l.store(ctx, b)
				l.free <- b
			}
		})
	}
	err := l.read(ctx, in, full)
	close(full)
	workers.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// load holds the state of one call to Load.
type load struct {
	o      LoadOptions
	p      *Progress
	cancel context.CancelCauseFunc
	free   chan *recordBatch // pool that bounds the batches in memory

	callbackMu sync.Mutex // serializes OnBad and OnPresent
}

// A recordBatch is a group of records that are written together. It owns the buffer that holds
// their keys and values.
type recordBatch struct {
	records []Record
	bytes   []byte
	first   int64 // number of input records that precede this batch
}

func (b *recordBatch) reset() {
	b.records = b.records[:0]
	b.bytes = b.bytes[:0]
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

// read reads records from in, groups them into batches and sends the batches to full. It is the
// only user of in.
func (l *load) read(ctx context.Context, in Reader, full chan<- *recordBatch) error {
	var b *recordBatch
	var r Record
	n := int64(0) // number of records read
	// send passes the current batch to a worker. It returns false if the load was canceled.
	send := func() bool {
		if len(b.records) == 0 {
			return true
		}
		l.p.begin(b.first, n)
		select {
		case full <- b:
			b = nil
			return true
		case <-ctx.Done():
			return false
		}
	}
	for {
		if b == nil {
			select {
			case b = <-l.free:
				b.reset()
				b.first = n
			case <-ctx.Done():
				return nil // Load reports the cause
			}
		}
		err := in.Read(&r)
		var bad *LineError
		switch {
		case err == io.EOF:
			send()
			return nil
		case errors.As(err, &bad):
			if stop := l.recordBad(err); stop {
				send() // store the records that precede the invalid line
				return err
			}
			continue
		case err != nil:
			send() // the records read so far are valid
			return fmt.Errorf("read %s: %w", l.o.Name, err)
		}
		n++
		if n <= l.o.Skip {
			b.first = n
			continue
		}
		if !l.normalizeExpiry(&r) {
			continue
		}
		b.add(l.o.Prefix, r)
		if len(b.records) >= l.o.BatchSize || len(b.bytes) >= batchBytes {
			if !send() {
				return nil
			}
		}
	}
}

// normalizeExpiry sets r.TTL from the record's expiration time or from the default TTL. It returns
// false if the record has already expired.
func (l *load) normalizeExpiry(r *Record) bool {
	if r.ExpireAt > 0 {
		r.TTL = r.ExpireAt - l.o.Now().UnixMilli()
		if r.TTL <= 0 {
			l.p.Expired.Add(1)
			return false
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
		l.callbackMu.Lock()
		defer l.callbackMu.Unlock()
		l.o.OnBad(err)
	}
	return false
}

// recordPresent counts a record that was skipped because its key already exists.
func (l *load) recordPresent(key []byte) {
	l.p.Present.Add(1)
	if l.o.OnPresent != nil {
		l.callbackMu.Lock()
		defer l.callbackMu.Unlock()
		l.o.OnPresent(key)
	}
}

// store writes one batch, retrying for as long as the Retry option allows.
func (l *load) store(ctx context.Context, b *recordBatch) {
	var rejected []*LineError // from the latest attempt only; a retry resends all records
	fail := func(i int, err error) {
		r := &b.records[i]
		// A key that exists because an earlier attempt wrote it counts as loaded.
		if r.written && errors.Is(err, ErrPresent) {
			return
		}
		rejected = append(rejected, &LineError{
			File:   l.o.Name,
			Line:   r.Line,
			Offset: r.Offset,
			Key:    bytes.Clone(r.Key),
			Err:    err,
		})
	}
	for attempt := 1; ; attempt++ {
		rejected = rejected[:0]
		err := l.o.Store(ctx, b.records, fail)
		if err == nil {
			break
		}
		wait, again := l.o.Retry(err, attempt)
		if !again || !timeutil.Sleep(ctx, wait) {
			first := &b.records[0]
			last := &b.records[len(b.records)-1]
			l.cancel(fmt.Errorf("store %s of %s: %w", first.span(last), l.o.Name, err))
			return
		}
	}
	stopped := false
	for _, err := range rejected {
		if errors.Is(err, ErrPresent) {
			l.recordPresent(err.Key)
		} else if l.recordBad(err) {
			l.cancel(err)
			stopped = true
		}
	}
	// A batch that stopped the load stays in flight, so that Completed does not advance past it.
	if !stopped {
		l.p.finish(b.first)
	}
	l.p.Loaded.Add(int64(len(b.records) - len(rejected)))
	l.p.Bytes.Add(int64(len(b.bytes)))
}
