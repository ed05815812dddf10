package wal

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// These benchmarks run on the real disk. Append only queues a record and returns its position.
// Under sync policy Never, Flush(pos) writes the queue without an fsync. Under policy Always, Kick
// wakes the log's goroutine, which writes and syncs the queue and then calls OnDurable with the
// position that it has reached.

// openBench opens a log that is closed when the benchmark ends. Unless o.FS is set, the log is in a
// temporary directory on the real disk.
func openBench(b *testing.B, o Options) *Log {
	b.Helper()
	if o.FS == nil {
		o.FS = vfs.OS()
		o.Dir = b.TempDir()
	}
	o.OnFatal = func(err error) { b.Error(err) }
	l, err := Open(o, func(Record) error { return nil })
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { l.Close() })
	return l
}

// mustAppend appends recs. If the log is busy, it waits for a sync and retries.
func mustAppend(tb testing.TB, l *Log, recs ...*Record) uint64 {
	tb.Helper()
	for {
		pos, err := l.Append(recs...)
		if err == nil {
			return pos
		}
		if !errors.Is(err, ErrBusy) {
			tb.Fatal(err)
		}
		if err := l.Sync(tb.Context()); err != nil {
			tb.Fatal(err)
		}
	}
}

// BenchmarkAppend measures the cost of Append alone, excluding the time to write the records.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{100, 1000, 10000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			l := openBench(b, Options{Policy: Never})
			r := Record{Group: 1, Type: 1, Term: 1, Payload: make([]byte, size)}
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				r.Index++
				pos := mustAppend(b, l, &r)
				// Drain the queue regularly, with the timer stopped, so that it never fills up.
				if i%64 == 63 {
					b.StopTimer()
					if err := l.Flush(pos); err != nil {
						b.Fatal(err)
					}
					b.StartTimer()
				}
			}
		})
	}
}

// BenchmarkFlush measures a pipeline of 16 appends and the write that precedes their replies.
func BenchmarkFlush(b *testing.B) {
	l := openBench(b, Options{Policy: Never})
	r := Record{Group: 1, Type: 1, Term: 1, Payload: make([]byte, 100)}
	b.SetBytes(16 * 100)
	b.ReportAllocs()
	for b.Loop() {
		var pos uint64
		for range 16 {
			r.Index++
			pos = mustAppend(b, l, &r)
		}
		if err := l.Flush(pos); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkAlways measures group commit with callers in lockstep. Each caller waits until its
// record is durable before appending the next.
func BenchmarkAlways(b *testing.B) {
	for _, callers := range []int{1, 10, 50, 200} {
		b.Run(fmt.Sprint(callers), func(b *testing.B) {
			var mu sync.Mutex
			durable := sync.NewCond(&mu)
			durablePos := uint64(0)
			l := openBench(b, Options{Policy: Always, OnDurable: func(pos uint64) {
				mu.Lock()
				durablePos = pos
				mu.Unlock()
				durable.Broadcast()
			}})
			b.ReportAllocs()
			b.ResetTimer()
			var wg sync.WaitGroup
			for c := range callers {
				wg.Add(1)
				go func() {
					defer wg.Done()
					r := Record{Group: uint32(c), Type: 1, Term: 1, Payload: make([]byte, 100)}
					for i := c; i < b.N; i += callers {
						r.Index++
						pos, err := l.Append(&r)
						if err != nil {
							b.Error(err)
							return
						}
						l.Kick()
						mu.Lock()
						for durablePos < pos {
							durable.Wait()
						}
						mu.Unlock()
					}
				}()
			}
			wg.Wait()
			b.StopTimer()
			s := l.Stats()
			b.ReportMetric(float64(s.Records)/float64(max(1, s.Fsyncs)), "records/sync")
			b.ReportMetric(float64(s.Fsync.SumSeconds*1e6)/float64(max(1, s.Fsyncs)), "µs/sync")
		})
	}
}

// BenchmarkReplay measures recovery of a 256 MiB log.
func BenchmarkReplay(b *testing.B) {
	const total = 256 << 20
	o := Options{FS: vfs.OS(), Dir: b.TempDir(), Policy: Never}
	l, err := Open(o, func(Record) error { return nil })
	if err != nil {
		b.Fatal(err)
	}
	r := Record{Group: 1, Type: 1, Term: 1, Payload: make([]byte, 100)}
	// Each record counts as 124 bytes: a 24-byte header and a 100-byte payload.
	for written := 0; written < total; written += 124 {
		r.Index++
		pos := mustAppend(b, l, &r)
		if r.Index%64 == 0 {
			if err := l.Flush(pos); err != nil {
				b.Fatal(err)
			}
		}
	}
	if err := l.Close(); err != nil {
		b.Fatal(err)
	}
	b.SetBytes(total)
	b.ResetTimer()
	for b.Loop() {
		n := uint64(0)
		l, err := Open(o, func(Record) error { n++; return nil })
		if err != nil || n != r.Index {
			b.Fatalf("Open() replayed %d records with error %v, want %d records", n, err, r.Index)
		}
		l.Close()
	}
}
