package wal

import (
	"errors"
	"hash/crc32"
	"math/rand"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// These tests check that recovery tells a torn write (one that a crash interrupted), which it must
// discard, from corruption of durable data, which it must report. The log consists of files called
// segments, which hold checksummed batches of records. Each batch also names the newest batch that
// was durable when it was written. An invalid batch is corrupt if a later batch confirms in this
// way that it was durable, and is otherwise taken to be torn.
//
// The tests use these helpers:
//   - simpleBatches(n, size) returns n batches with payloads of about size bytes. Segments have 16
//     KiB, so simpleBatches(60, 900) fills several.
//   - buildLog writes batches to an in-memory disk without closing the log, so nothing confirms the
//     last batch.
//   - extents returns the file and byte range of each batch, and patch overwrites bytes in a file.
//   - rec(group, index, size) builds a record, and dumpDir returns the contents of all files.
//   - CrashClone(nil) copies the synced contents of the disk, which gives each case a fresh log.

// tryOpen opens a log that may be corrupt and returns the replayed records. If Open succeeds, it
// closes the log again.
func tryOpen(tb testing.TB, fs vfs.FS) (got []Record, err error) {
	tb.Helper()
	l, err := Open(smallOptions(fs, Always), func(r Record) error { got = append(got, copyOf(r)); return nil })
	if err == nil {
		mustClose(tb, l)
	}
	return got, err
}

// The last batch is torn at each possible byte, with either zeros or garbage in place of the
// missing part. Recovery must discard that batch and keep all earlier ones.
func TestCorruption_TornLastBatchIsDiscarded(t *testing.T) {
	batches := simpleBatches(5, 60)
	m := buildLog(t, batches)
	all := extents(t, m)
	last := all[len(all)-1]
	whole := readFile(t, m, last.file)[last.start:last.end]
	want := flatten(batches[:4])
	garbage := rand.New(rand.NewSource(1))
	for cut := range len(whole) {
		for _, filled := range []bool{false, true} {
			c := m.CrashClone(nil)
			tail := make([]byte, len(whole)-cut)
			if filled {
				garbage.Read(tail)
				// Make sure that the garbage differs from the original in its very first byte.
				tail[0] = ^whole[cut]
			} else if strings.Trim(string(whole[cut:]), "\x00") == "" {
				continue // the missing part was all zeros anyway
			}
			patch(t, c, last.file, last.start+int64(cut), tail)
			got, err := tryOpen(t, c)
			if err != nil {
				t.Fatalf("Open() with the last batch torn at byte %d (garbage: %v) failed: %v", cut, filled, err)
			}
			wantRecords(t, got, want)
			// New records must follow the last intact batch, and the discarded batch must not
			// reappear.
			l, _ := mustOpen(t, smallOptions(c, Always))
			r := rec(9, 1, 20)
			mustAppend(t, l, r)
			mustClose(t, l)
			got, err = tryOpen(t, c)
			if err != nil {
				t.Fatal(err)
			}
			wantRecords(t, got, append(append([]Record(nil), want...), *r))
		}
	}
}

// A single flipped bit in the header, or in a batch that is followed by valid batches, must make
// Open fail with the location of the corruption and leave the log unchanged.
func TestCorruption_EveryFlippedBitIsDetectedAndLocated(t *testing.T) {
	m := buildLog(t, simpleBatches(7, 20))
	all := extents(t, m)
	before := dumpDir(t, m)
	// positions maps each byte to corrupt to the location that Open must report for it: offset 0
	// for the header, and otherwise the start of its batch.
	positions := map[int64]extent{}
	for off := int64(0); off < headerBytes; off++ {
		if off < 64 || off%16 == 0 || off >= headerOffChecksum { // only sample the header's unused bytes
			positions[off] = extent{file: all[0].file, start: 0}
		}
	}
	for _, e := range all[:len(all)-1] {
		for off := e.start; off < e.end; off++ {
			positions[off] = e
		}
	}
	file := readFile(t, m, all[0].file)
	for off, e := range positions {
		for bit := range 8 {
			old := patch(t, m, e.file, off, []byte{file[off] ^ 1<<bit})
			_, err := tryOpen(t, m)
			var corruption *CorruptError
			if !errors.Is(err, ErrCorrupt) || !errors.As(err, &corruption) {
				t.Fatalf("Open() with bit %d of byte %d flipped = %v, want ErrCorrupt", bit, off, err)
			}
			if corruption.File != e.file || corruption.Offset != e.start {
				t.Fatalf("Open() with bit %d of byte %d flipped reported %s offset %d, want %s offset %d",
					bit, off, corruption.File, corruption.Offset, e.file, e.start)
			}
			patch(t, m, e.file, off, old)
		}
	}
	if dumpDir(t, m) != before {
		t.Fatal("Open() modified a corrupt log")
	}
}

func TestCorruption_IsLocatedInAnySegment(t *testing.T) {
	m := buildLog(t, simpleBatches(60, 900))
	all := extents(t, m)
	if all[0].file == all[len(all)-1].file {
		t.Fatal("the log fits in one segment, but the test needs several")
	}
	rng := rand.New(rand.NewSource(2))
	for i, e := range all[:len(all)-1] {
		off := e.start + rng.Int63n(e.end-e.start)
		c := m.CrashClone(nil)
		// patch returns the previous byte. Write it back with one bit flipped.
		old := patch(t, c, e.file, off, []byte{0})
		patch(t, c, e.file, off, []byte{old[0] ^ 0x40})
		_, err := tryOpen(t, c)
		var corruption *CorruptError
		if !errors.As(err, &corruption) || corruption.File != e.file || corruption.Offset != e.start {
			t.Fatalf("Open() with batch %d corrupted = %v, want corruption in %s at offset %d",
				i, err, e.file, e.start)
		}
	}
}

// Corruption of the last batch normally looks like a torn write. It becomes detectable once a sync
// mark, an empty batch that Open and Close append, confirms that the batch was durable.
func TestCorruption_InLastBatchIsDetectedAfterRestart(t *testing.T) {
	m := buildLog(t, simpleBatches(3, 60))
	all := extents(t, m)
	l, _ := mustOpen(t, smallOptions(m, Always)) // writes a sync mark that confirms the last batch
	c := m.CrashClone(nil)
	mustClose(t, l)
	// Corrupt a payload in the last of the three batches. Offset 40 is past the 24-byte record
	// header.
	patch(t, c, all[2].file, all[2].start+40, []byte("damage"))
	if _, err := tryOpen(t, c); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("Open() = %v, want ErrCorrupt", err)
	}
}

func TestCorruption_InLastBatchIsDetectedAfterClose(t *testing.T) {
	m := vfs.NewMem()
	l, _ := mustOpen(t, smallOptions(m, EverySec))
	mustAppend(t, l, rec(1, 1, 100))
	mustAppend(t, l, rec(1, 2, 100))
	mustClose(t, l)
	e := extents(t, m)[0]
	patch(t, m, e.file, e.start+40, []byte("damage"))
	if _, err := tryOpen(t, m); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("Open() = %v, want ErrCorrupt because Close confirmed that the batch was durable", err)
	}
}

// This test simulates misdirected writes by copying one disk block over another. Open must report
// corruption unless the overwritten block is part of the last batch, where it looks like a torn
// write.
func TestCorruption_MisplacedBlockIsDetected(t *testing.T) {
	const block = 512
	batches := simpleBatches(60, 900)
	m := buildLog(t, batches)
	all := extents(t, m)
	last := all[len(all)-1]
	want := flatten(batches)
	rng := rand.New(rand.NewSource(3))
	randomBlock := func() (string, int64) {
		e := all[rng.Intn(len(all))]
		return e.file, e.start / block * block
	}
	for range 300 {
		from, fromOff := randomBlock()
		to, toOff := randomBlock()
		moved := readFile(t, m, from)[fromOff : fromOff+block]
		if string(moved) == string(readFile(t, m, to)[toOff:toOff+block]) {
			continue
		}
		c := m.CrashClone(nil)
		patch(t, c, to, toOff, moved)
		got, err := tryOpen(t, c)
		if err == nil && (to != last.file || toOff+block <= last.start) {
			t.Fatalf("Open() succeeded with the block at offset %d of %s copied to offset %d of %s, "+
				"want ErrCorrupt", fromOff, from, toOff, to)
		}
		if err == nil {
			wantRecords(t, got, want[:len(got)]) // only the end of the log may be missing
		} else if !errors.Is(err, ErrCorrupt) {
			t.Fatal(err)
		}
	}
}

// Checksums depend on the offset, so a copy of a valid batch at the end of the log must be ignored.
func TestCorruption_BatchCopiedPastTheEndIsNotReplayed(t *testing.T) {
	batches := simpleBatches(4, 60)
	m := buildLog(t, batches)
	all := extents(t, m)
	e := all[1]
	end := all[3].end
	patch(t, m, e.file, end, readFile(t, m, e.file)[e.start:e.end])
	got, err := tryOpen(t, m)
	if err != nil {
		t.Fatal(err)
	}
	wantRecords(t, got, flatten(batches))
}

func TestCorruption_MisplacedSegmentIsDetected(t *testing.T) {
	m := buildLog(t, simpleBatches(60, 900))
	first := segmentName(testDir, 1)
	second := segmentName(testDir, 2)
	patch(t, m, second, 0, readFile(t, m, first))
	_, err := tryOpen(t, m)
	var corruption *CorruptError
	if !errors.As(err, &corruption) || corruption.File != second || corruption.Offset != 0 {
		t.Fatalf("Open() = %v, want corruption in the header of %s", err, second)
	}
}

func TestCorruption_MissingSegmentIsDetected(t *testing.T) {
	m := buildLog(t, simpleBatches(60, 900))
	second := segmentName(testDir, 2)
	if err := m.Remove(second); err != nil {
		t.Fatal(err)
	}
	_, err := tryOpen(t, m)
	var corruption *CorruptError
	if !errors.As(err, &corruption) || corruption.File != second {
		t.Fatalf("Open() = %v, want a CorruptError for %s", err, second)
	}
}

func TestCorruption_LostFirstBatchAfterTruncationIsDetected(t *testing.T) {
	m := buildLog(t, simpleBatches(60, 900))
	for _, e := range extents(t, m) {
		if e.file == segmentName(testDir, 1) {
			continue
		}
		// Erase every batch outside the first segment. That segment is removed below, as if by
		// truncation.
		patch(t, m, e.file, e.start, make([]byte, e.end-e.start))
	}
	if err := m.Remove(segmentName(testDir, 1)); err != nil {
		t.Fatal(err)
	}
	if _, err := tryOpen(t, m); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("Open() = %v, want ErrCorrupt because the first batch after a truncation must be durable", err)
	}
}

func TestCorruption_UnknownVersionIsNotReportedAsCorruption(t *testing.T) {
	m := buildLog(t, simpleBatches(3, 60))
	name := segmentName(testDir, 1)
	h := readFile(t, m, name)[:headerBytes]
	// Forge a header from a future format version, with a valid checksum.
	le.PutUint32(h[headerOffVersion:], 7)
	le.PutUint32(h[headerOffChecksum:], checksumOf(h))
	patch(t, m, name, 0, h)
	_, err := tryOpen(t, m)
	if !errors.Is(err, ErrVersion) || errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "version 7") {
		t.Fatalf("Open() = %v, want ErrVersion mentioning version 7", err)
	}
	if _, err := Check(m, testDir); !errors.Is(err, ErrVersion) {
		t.Fatalf("Check() = %v, want ErrVersion", err)
	}
	if _, err := Repair(m, testDir, Extent{}, false); !errors.Is(err, ErrVersion) {
		t.Fatalf("Repair() = %v, want ErrVersion", err)
	}
}

func TestCorruption_OpenRemovesOnlyItsOwnTemporaryFiles(t *testing.T) {
	batches := simpleBatches(3, 60)
	m := buildLog(t, batches)
	// The files are a half-created segment, two files that are not segments, and data that Repair
	// has moved aside. Open may remove only the first.
	for _, base := range []string{"0000000000000009.wal.tmp", "notes.txt", "1.wal", "0000000000000001.wal.4096.cut"} {
		f, err := m.Create(testDir + "/" + base)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	got, err := tryOpen(t, m)
	if err != nil {
		t.Fatal(err)
	}
	wantRecords(t, got, flatten(batches))
	names, _ := m.List(testDir)
	if s := strings.Join(names, " "); strings.Contains(s, ".tmp") || !strings.Contains(s, "notes.txt") || !strings.Contains(s, ".cut") {
		t.Fatalf("files after Open: %s; want the .tmp file removed, and notes.txt and the .cut file kept", s)
	}
}

func TestCheck_IntactLogPassesAndNeedsNoRepair(t *testing.T) {
	batches := simpleBatches(30, 900)
	m := buildLog(t, batches)
	before := dumpDir(t, m)
	rep, err := Check(m, testDir)
	if err != nil || rep.Corruption != nil || rep.TornBytes != 0 || rep.Batches != 30 ||
		rep.Records != uint64(len(flatten(batches))) {
		t.Fatalf("Check() = %+v, %v, want an intact log with 30 batches and all records", rep, err)
	}
	rep, err = Repair(m, testDir, Extent{}, false)
	if err != nil || len(rep.Actions) != 0 || dumpDir(t, m) != before {
		t.Fatalf("Repair() of an intact log = %v, %v, want no actions, no error and no changes", rep.Actions, err)
	}
}

// If a crash interrupts Repair at any point, a second Repair must be able to finish the job.
func TestRepair_SurvivesACrashAtEveryStep(t *testing.T) {
	batches := simpleBatches(60, 900)
	m := buildLog(t, batches)
	all := extents(t, m)
	patch(t, m, all[10].file, all[10].start+30, []byte("damage"))
	f, err := m.OpenReadWrite(all[10].file)
	if err != nil || f.Sync() != nil {
		t.Fatal(err)
	}
	f.Close()
	var crashedDisks []*vfs.Mem
	rng := rand.New(rand.NewSource(5))
	work := m.CrashClone(nil)
	// Before each disk modification, save three possible outcomes of a power failure: one that
	// loses all unsynced data, and two that lose a random part.
	fs := vfs.Inject(work, func(op vfs.Op) error {
		if op.Kind.Changes() {
			crashedDisks = append(crashedDisks, work.CrashClone(nil), work.CrashClone(rng), work.CrashClone(rng))
		}
		return nil
	})
	if _, err := Repair(fs, testDir, Extent{}, false); err != nil {
		t.Fatal(err)
	}
	for i, c := range crashedDisks {
		if _, err := Repair(c, testDir, Extent{}, false); err != nil {
			t.Fatalf("Repair() after crash %d failed: %v", i, err)
		}
		got, err := tryOpen(t, c)
		if err != nil {
			t.Fatalf("Open() after crash %d and a second Repair failed: %v", i, err)
		}
		wantRecords(t, got, flatten(batches[:10]))
	}
}

func checksumOf(header []byte) uint32 { return crc32.Checksum(header[:headerOffChecksum], castagnoli) }
