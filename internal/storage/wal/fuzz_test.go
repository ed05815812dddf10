package wal

import (
	"errors"
	"runtime"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// FuzzSegment runs recovery (walkLog) on a segment, one file of the log, with a valid header and an
// arbitrary body. Recovery must not panic, and corrupt length fields must not cause large
// allocations.
//
// A valid body is a series of batches, each consisting of records and a commit record with their
// checksum. Random bytes almost never pass that checksum. If seal is set, the test therefore
// appends a valid commit record, so that the fuzzer also reaches the code that runs after
// verification.
func FuzzSegment(f *testing.F) {
	// Build a valid in-memory log of six batches with payloads of about 60 bytes. extents returns
	// the file and byte range of each batch.
	m := buildLog(f, simpleBatches(6, 60))
	// Each batch of a valid log yields two seeds: the segment's body up to the end of that batch,
	// and the batch's records without their commit record.
	for _, e := range extents(f, m) {
		f.Add(readFile(f, m, e.file)[headerBytes:e.end], false)
		f.Add(readFile(f, m, e.file)[e.start:e.end-commitBytes], true)
	}
	f.Add([]byte{}, true)
	f.Add(make([]byte, 100), false)
	f.Fuzz(func(t *testing.T, body []byte, seal bool) {
		if len(body) > 1<<20 {
			return
		}
		// Checksums are seeded with the segment's number, 1, and a salt, for which any value will
		// do.
		id := newIdentity(1, 99)
		if seal {
			// Round the body down to a multiple of the record alignment, and seal it as batch 1.
			body = appendCommit(body[:len(body)/recordAlign*recordAlign:len(body)], id, headerBytes, 1, 0)
		}
		m := vfs.NewMem()
		if err := vfs.MkdirAllSync(m, testDir); err != nil {
			t.Fatal(err)
		}
		file, err := m.Create(segmentName(testDir, 1))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = file.Write(header{identity: id}.encode())
		_, _ = file.Write(body)
		file.Close()

		before := allocated()
		payload := 0
		_, err = walkLog(Options{FS: m, Dir: testDir}, func(r Record) error { payload += len(r.Payload); return nil })
		if err != nil {
			t.Fatal(err)
		}
		if payload > len(body) {
			t.Fatalf("replayed %d payload bytes from a body of only %d bytes", payload, len(body))
		}
		// Allow a small multiple of the file size, plus a fixed overhead.
		if got, limit := allocated()-before, uint64(16*(headerBytes+len(body))+64<<10); got > limit {
			t.Fatalf("allocated %d bytes for a body of %d bytes, want at most %d", got, len(body), limit)
		}
		// Whatever the input, Repair must leave a log that Check accepts.
		if _, err := Repair(m, testDir, Extent{}, false); err != nil {
			t.Fatal(err)
		}
		if rep, err := Check(m, testDir); err != nil || rep.Corruption != nil {
			t.Fatalf("after Repair, Check() returned corruption %v and error %v, want neither", rep.Corruption, err)
		}
	})
}

// FuzzHeader checks that decodeHeader fails only with ErrCorrupt or ErrVersion on arbitrary input.
func FuzzHeader(f *testing.F) {
	f.Add(header{identity: newIdentity(1, 2)}.encode())
	f.Add([]byte(headerMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, err := decodeHeader(b, "f", 1)
		if err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion) {
			t.Fatal(err)
		}
	})
}

// allocated returns the total number of bytes that the process has allocated so far.
func allocated() uint64 {
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return s.TotalAlloc
}
