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

// Store stores the records of one batch. It calls fail for each record that the server refuses because of
// this record alone. It returns an error if the whole batch, or the rest of it, was not stored. Storing a
// batch twice must be harmless: see LoadOptions.Retry.
type Store func(ctx context.Context, batch []Record, fail func(i int, err error)) error

// LoadOptions configure Load.
type LoadOptions struct {
	Store       Store
	Concurrency int // number of batches stored at the same time; 0: 4
	BatchSize   int // records per batch; 0: 256; a batch also ends at batchBytes

	Skip    int64         // leave out the first records: see Progress.Sure
	SkipBad bool          // continue after invalid lines and refused records
	Prefix  string        // put before every key
	TTL     time.Duration // for records without their own expiry

	// OnBad receives the error of each invalid line and refused record, from one goroutine at a time. May
	// be nil.
	OnBad func(err error)
	// OnPresent receives the key of each record with ErrPresent, like OnBad. May be nil.
	OnPresent func(key []byte)
	// Retry returns whether a batch that failed with err may be stored again, and after which pause.
	// attempt counts from 1. nil: the function Retry.
	Retry func(err error, attempt int) (time.Duration, bool)
	// Name is the name of the input for messages.
	Name string
	Now  func() time.Time // nil: time.Now
}

const batchBytes = 1 << 20

// ErrPresent is the error that a Store passes to fail for a record that it has left out, because
// the key exists. It does not stop the load.
var ErrPresent = errors.New("the key exists")

// PartialError is the error of a load that has stored a part of the data.
type PartialError struct {
	Err    error
	Advice string // how to continue
}

func (e *PartialError) Error() string { return e.Err.Error() + "; " + e.Advice }
func (e *PartialError) Unwrap() error { return e.Err }

// Progress contains the counters of a running Load.
type Progress struct {
	Loaded  atomic.Int64 // records stored
	Bad     atomic.Int64 // invalid lines and refused records
	Expired atomic.Int64 // records that had already expired; not stored
	Present atomic.Int64 // records that were not stored, because their keys exist: see ErrPresent
	Bytes   atomic.Int64 // bytes of stored keys and values

	mu   sync.Mutex
	open []int64 // numbers of the first records of the batches that are not stored yet, ascending; guarded by mu
	read int64   // records that were read; guarded by mu
}

// Sure returns how many records from the beginning of the input were stored or refused. Another
// Load can skip them.
func (p *Progress) Sure() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.open) > 0 {
		return p.open[0]
	}
	return p.read
}

// begin records that the records from first up to read are in flight.
func (p *Progress) begin(first, read int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open = append(p.open, first)
	p.read = read
}

func (p *Progress) stored(first int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open = slices.DeleteFunc(p.open, func(n int64) bool { return n == first })
}

// Load stores all records of in. It returns when every record that was read has been stored or has failed.
// p counts meanwhile. If an invalid line stops the load, the error is its *LineError.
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
	full := make(chan *batch)
	l.free = make(chan *batch, l.o.Concurrency+2)
	for range cap(l.free) {
		l.free <- &batch{}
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

// load is the state of one call of Load.
type load struct {
	o      LoadOptions
	p      *Progress
	cancel context.CancelCauseFunc
	free   chan *batch // limits the number of batches in memory

	badMu sync.Mutex // serialises OnBad and OnPresent
}

// batch contains records and the memory for their keys and values.
type batch struct {
	records []Record
	bytes   []byte
	first   int64 // records before the batch
}

func (b *batch) reset() {
	b.records = b.records[:0]
	b.bytes = b.bytes[:0]
}

// add copies a record. When bytes grows, the earlier records keep its old array.
func (b *batch) add(prefix string, r Record) {
	start := len(b.bytes)
	if prefix == "" {
		b.bytes = append(b.bytes, r.Key...)
	} else { // the key stays in its database
		db, key := database.Split(r.Key)
		b.bytes = database.AppendKey(b.bytes, db, append([]byte(prefix), key...))
	}
	r.Key = slices.Clip(b.bytes[start:])
	b.bytes = append(b.bytes, r.Value...)
	r.Value = slices.Clip(b.bytes[start+len(r.Key):])
	b.records = append(b.records, r)
}

// read converts the input to batches. Only read uses the reader.
func (l *load) read(ctx context.Context, in Reader, full chan<- *batch) error {
	var b *batch
	var r Record
	n := int64(0) // records that were read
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
				return nil // Load knows the error
			}
		}
		err := in.Read(&r)
		var bad *LineError
		switch {
		case err == io.EOF:
			send()
			return nil
		case errors.As(err, &bad):
			if stop := l.bad(err); stop {
				send() // store the records before the invalid line
				return err
			}
			continue
		case err != nil:
			send() // what was read before is good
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

// normalizeExpiry converts all forms of expiry to TTL, and reports whether the record has not yet expired.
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

// bad reports err and returns whether the load must stop.
func (l *load) bad(err error) bool {
	l.p.Bad.Add(1)
	if !l.o.SkipBad {
		return true
	}
	if l.o.OnBad != nil {
		l.badMu.Lock()
		defer l.badMu.Unlock()
		l.o.OnBad(err)
	}
	return false
}

// present reports a record that was left out, because its key exists.
func (l *load) present(key []byte) {
	l.p.Present.Add(1)
	if l.o.OnPresent != nil {
		l.badMu.Lock()
		defer l.badMu.Unlock()
		l.o.OnPresent(key)
	}
}

// store stores one batch, and repeats it if Retry allows it.
func (l *load) store(ctx context.Context, b *batch) {
	var refused []*LineError // records refused in the last attempt; a retry sends all records again
	fail := func(i int, err error) {
		r := &b.records[i]
		if r.written && errors.Is(err, ErrPresent) {
			return
		}
		refused = append(refused, &LineError{
			File:   l.o.Name,
			Line:   r.Line,
			Offset: r.Offset,
			Key:    bytes.Clone(r.Key),
			Err:    err,
		})
	}
	for attempt := 1; ; attempt++ {
		refused = refused[:0]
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
	for _, err := range refused {
		if errors.Is(err, ErrPresent) {
			l.present(err.Key)
		} else if l.bad(err) {
			l.cancel(err)
			stopped = true
		}
	}
	if !stopped {
		l.p.stored(b.first)
	}
	l.p.Loaded.Add(int64(len(b.records) - len(refused)))
	l.p.Bytes.Add(int64(len(b.bytes)))
}
