package wal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/scheduler"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file contains helpers for building, inspecting and corrupting logs, usually on an in-memory
// disk (vfs.Mem). A log consists of files called segments, which hold batches: runs of records that
// are written and checksummed as a unit. Each record belongs to a group, typically a partition's
// Raft group, and has an index within that group.

const testDir = "/data/wal"

// smallOptions returns options under which a few records fill a segment.
func smallOptions(fs vfs.FS, policy SyncPolicy) Options {
	return Options{FS: fs, Dir: testDir, Policy: policy, SegmentBytes: 16 << 10, MaxRecordBytes: 2 << 10}
}

// rec returns a record with a payload of size bytes. Its type, term and payload are derived from
// its group and index, so that a test can recreate the record for comparison.
func rec(group uint32, index uint64, size int) *Record {
	return &Record{Group: group, Type: 1 + uint8(index%3), Term: 1 + index/10, Index: index, Payload: payload(group, index, size)}
}

func payload(group uint32, index uint64, size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(uint64(i)*7 + index*31 + uint64(group)*101)
	}
	return b
}

// copyOf returns a deep copy of r that stays valid after the replay or scan callback returns.
func copyOf(r Record) Record {
	r.Payload = bytes.Clone(r.Payload)
	return r
}

func sameRecord(a, b Record) bool {
	return a.Group == b.Group && a.Type == b.Type && a.Term == b.Term && a.Index == b.Index && bytes.Equal(a.Payload, b.Payload)
}

// mustOpen opens a log and returns it with the replayed records.
func mustOpen(tb testing.TB, o Options) (*Log, []Record) {
	tb.Helper()
	if o.OnFatal == nil {
		o.OnFatal = func(err error) { tb.Errorf("unexpected call to OnFatal: %v", err) }
	}
	var got []Record
	l, err := Open(o, func(r Record) error { got = append(got, copyOf(r)); return nil })
	if err != nil {
		tb.Fatal(err)
	}
	return l, got
}

func mustSync(tb testing.TB, l *Log) {
	tb.Helper()
	if err := l.Sync(context.Background()); err != nil {
		tb.Fatal(err)
	}
}

func mustClose(tb testing.TB, l *Log) {
	tb.Helper()
	if err := l.Close(); err != nil {
		tb.Fatal(err)
	}
}

// wantRecords fails the test unless got and want contain the same records.
func wantRecords(tb testing.TB, got, want []Record) {
	tb.Helper()
	if len(got) != len(want) {
		tb.Fatalf("replayed %d records, want %d", len(got), len(want))
	}
	for i := range got {
		if !sameRecord(got[i], want[i]) {
			tb.Fatalf("record %d: got group %d index %d, want group %d index %d", i, got[i].Group, got[i].Index,
				want[i].Group, want[i].Index)
		}
	}
}

// retry calls do until it succeeds. It retries after ErrBusy and ErrNoSpace for up to a minute, and
// fails the test on any other error.
func retry(tb testing.TB, do func() error) {
	tb.Helper()
	deadline := time.Now().Add(time.Minute)
	for {
		err := do()
		if err == nil {
			return
		}
		if (!errors.Is(err, ErrBusy) && !errors.Is(err, ErrNoSpace)) || time.Now().After(deadline) {
			tb.Fatal(err)
		}
		scheduler.Yield()
	}
}

// An extent describes the location and contents of a batch on disk.
type extent struct {
	file       string
	start, end int64
	records    []Record
}

// extents lists the batches of a log on disk.
func extents(tb testing.TB, fs vfs.FS) []extent {
	tb.Helper()
	var out []extent
	w, err := walkLog(Options{FS: fs, Dir: testDir}, func(Record) error { return nil })
	if err != nil {
		tb.Fatalf("walkLog() failed: %v", err)
	}
	if w.corruption != nil {
		tb.Fatalf("walkLog() found corruption: %v", w.corruption)
	}
	for _, s := range w.kept {
		f, err := fs.Open(s.name)
		if err != nil {
			tb.Fatal(err)
		}
		var r reader
		r.reset(f, s.size)
		for off := int64(headerBytes); off < s.end; {
			b, c, err := r.batchAt(s.identity, off)
			if err != nil || b == nil {
				tb.Fatalf("batchAt(%d) found no valid batch (error: %v)", off, err)
			}
			e := extent{file: s.name, start: off, end: off + int64(len(b))}
			for rest := b[:c.bytes]; len(rest) > 0; {
				r, size := decodeRecord(rest)
				e.records = append(e.records, copyOf(r))
				rest = rest[size:]
			}
			out = append(out, e)
			off = e.end
		}
		f.Close()
	}
	return out
}

// buildLog writes the given batches to a new log and returns the disk as a power failure would
// leave it. The log is not closed first, so it does not end with the empty batch (the sync mark)
// that would confirm that its last batch is durable.
func buildLog(tb testing.TB, batches [][]*Record) *vfs.Mem {
	tb.Helper()
	m := vfs.NewMem()
	l, _ := mustOpen(tb, smallOptions(m, Always))
	defer l.Close()
	for _, b := range batches {
		retry(tb, func() error { _, err := l.Append(b...); return err })
		mustSync(tb, l)
	}
	return m.CrashClone(nil)
}

// simpleBatches returns n batches. Each has a record of group 1 with a payload of about size bytes,
// and every third batch also has a record of group 2 that is half as large.
func simpleBatches(n, size int) [][]*Record {
	var out [][]*Record
	for i := range n {
		index := uint64(i + 1)
		b := []*Record{rec(1, index, size+i%5)}
		if i%3 == 1 {
			b = append(b, rec(2, index, size/2))
		}
		out = append(out, b)
	}
	return out
}

// flatten returns the records of all batches, in order.
func flatten(batches [][]*Record) []Record {
	var out []Record
	for _, b := range batches {
		for _, r := range b {
			out = append(out, *r)
		}
	}
	return out
}

// patch overwrites part of a file and returns the previous bytes.
func patch(tb testing.TB, fs vfs.FS, name string, off int64, b []byte) []byte {
	tb.Helper()
	f, err := fs.OpenReadWrite(name)
	if err != nil {
		tb.Fatal(err)
	}
	defer f.Close()
	old := make([]byte, len(b))
	if _, err := f.ReadAt(old, off); err != nil && err != io.EOF {
		tb.Fatal(err)
	}
	if _, err := f.WriteAt(b, off); err != nil {
		tb.Fatal(err)
	}
	return old
}

// readFile returns the contents of a file.
func readFile(tb testing.TB, fs vfs.FS, name string) []byte {
	tb.Helper()
	f, err := fs.Open(name)
	if err != nil {
		tb.Fatal(err)
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

// dumpDir returns the names and contents of all files in the log directory as a string, so that
// tests can detect changes.
func dumpDir(tb testing.TB, fs vfs.FS) string {
	tb.Helper()
	names, err := fs.List(testDir)
	if err != nil {
		tb.Fatal(err)
	}
	out := ""
	for _, n := range names {
		out += fmt.Sprintf("%s %x\n", n, readFile(tb, fs, testDir+"/"+n))
	}
	return out
}
