//go:build integration || long

package node

import (
	"bytes"
	"errors"
	"fmt"
	mathrand "math/rand"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests how a standalone node recovers from corrupt files and power failures. Each test
// builds a data directory on an in-memory disk, corrupts a clone of it, and starts a node on the
// clone. The node must either recover every acknowledged write or fail to start.
//
// The tests rely on these helpers:
//
//	smallOptions          four partitions, 32 KiB log segments, two snapshots retained
//	disk.CrashClone(rng)  the disk after a power failure; nil keeps only synced data
//	crasher               collects such clones before one in `every` disk modifications
//	fill                  applies random writes to the node and to a map, the model
//	contents, canonical   format the node's data and the model as comparable text
//	checkRecovers         starts a node on a disk and compares its data with that text
//	startupError          starts a node that must fail, and returns the error

func newRand(t *testing.T) *rand.Rand {
	seed := suite.Seed(t)
	return rand.New(rand.NewPCG(seed, 0))
}

// This test tears the last log write at every byte offset. Recovery must discard the incomplete
// record and keep everything before it.
func TestCorruption_OnlyTheTornLastRecordIsTruncated(t *testing.T) {
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	defer n.Close()
	mustPut(t, n, "before", "stays")
	// Capture the disk without and with the last write. The bytes that differ are that write.
	without := disk.CrashClone(nil)
	before := contents(n)
	mustPut(t, n, "last", "torn")
	with := disk.CrashClone(nil)
	after := contents(n)
	segment := files(t, disk, "log", ".wal")[0]
	from := readFile(t, without, segment)
	to := readFile(t, with, segment)
	begin, end := diffRange(from, to)
	// Write ever longer prefixes of the record. Only the complete record may be recovered.
	for k := begin; k <= end; k++ {
		torn := without.CrashClone(nil)
		overwrite(t, torn, segment, int64(begin), to[begin:k])
		want := before
		if k == end {
			want = after
		}
		checkRecovers(t, torn, wal.Always, want)
	}
}

// diffRange returns the smallest range [begin, end) that contains every byte in which a and b
// differ.
func diffRange(a, b []byte) (begin, end int) {
	for a[begin] == b[begin] {
		begin++
	}
	for end = len(a); a[end-1] == b[end-1]; end-- {
	}
	return begin, end
}

// This test flips a bit in a durable record in the middle of the log. Startup must fail with an
// error that names the segment, and must leave the log unchanged. datadir.Check must report the
// same segment.
func TestCorruption_FlippedBitInTheLogFailsStartup(t *testing.T) {
	t.Parallel()
	rng := newRand(t)
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	fill(t, n, rng, 60, map[string]string{})
	closeNode(t, n)
	segment := files(t, disk, "log", ".wal")[0]
	whole := readFile(t, disk, segment)
	end := len(bytes.TrimRight(whole, "\x00"))
	// Stay clear of the segment's header, and of the end of the log, where corruption would look
	// like a torn write.
	for at := 4096; at < end-1000; at += 1 + rng.IntN(900) {
		bad := disk.CrashClone(nil)
		overwrite(t, bad, segment, int64(at), []byte{whole[at] ^ 1<<rng.IntN(8)})
		corrupted := readFile(t, bad, segment)
		// Start twice, to check that the first failure did not hide the corruption.
		for range 2 {
			err := startupError(t, bad)
			if !errors.Is(err, wal.ErrCorrupt) || !strings.Contains(err.Error(), segment) || !strings.Contains(err.Error(), "vega-server check") {
				t.Fatalf("offset %d: startup returned %v, want ErrCorrupt naming the segment and "+
					"the check command", at, err)
			}
		}
		if !bytes.Equal(readFile(t, bad, segment), corrupted) {
			t.Fatalf("offset %d: the failed startup modified the log", at)
		}
		report, err := datadir.Check(bad, "data")
		if err != nil || report.Verdict != datadir.Damaged || !strings.Contains(strings.Join(report.Lines(), "\n"), segment) {
			t.Fatalf("offset %d: Check() = %v, %v; want a report of corruption in %s",
				at, report.Lines(), err, segment)
		}
	}
}

// This test simulates misdirected writes, whose checksums are valid. It overwrites one durable log
// batch with another of the same length, and one segment with another. Startup must detect both.
func TestCorruption_MisdirectedWriteIsDetected(t *testing.T) {
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	segment := files(t, disk, "log", ".wal")[0]
	var images [][]byte
	for _, key := range []string{"k1", "k2", "k3", "k4"} {
		mustPut(t, n, key, "the same length")
		images = append(images, readFile(t, disk, segment))
	}
	for i := 0; len(files(t, disk, "log", ".wal")) < 3; i++ {
		mustPut(t, n, "filler", strings.Repeat("x", 1000))
	}
	closeNode(t, n)
	// [b1, e1) is the log batch that wrote k2, and [b2, e2) is the one that wrote k3. Copy the
	// first over the second.
	b1, e1 := diffRange(images[0], images[1])
	b2, e2 := diffRange(images[1], images[2])
	duplicated := disk.CrashClone(nil)
	overwrite(t, duplicated, segment, int64(b2), images[1][b1:min(e1, b1+e2-b2)])
	if err := startupError(t, duplicated); !errors.Is(err, wal.ErrCorrupt) {
		t.Errorf("startup with a duplicated log batch returned %v, want ErrCorrupt", err)
	}
	// Copy the first segment over the second.
	swapped := disk.CrashClone(nil)
	logs := files(t, disk, "log", ".wal")
	overwrite(t, swapped, logs[1], 0, readFile(t, disk, logs[0]))
	if err := startupError(t, swapped); !errors.Is(err, wal.ErrCorrupt) {
		t.Errorf("startup with a duplicated segment returned %v, want ErrCorrupt", err)
	}
}

// This test corrupts each snapshot file in turn, both after a single round of snapshots and after
// many. The node must recover from the previous snapshot and the log.
func TestCorruption_NodeSurvivesAnySingleCorruptSnapshot(t *testing.T) {
	rng := newRand(t)
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	model := map[string]string{}
	// The rounds accumulate, so the snapshots are corrupted after 1, 2 and 6 rounds.
	for _, rounds := range []int{1, 1, 4} {
		for range rounds {
			fill(t, n, rng, 150, model)
			snapshotNow(t, n)
		}
		fill(t, n, rng, 20, model)
		for _, path := range files(t, disk, "snapshots", ".snap") {
			bad := disk.CrashClone(nil)
			corruptFile(t, bad, path)
			checkRecovers(t, bad, wal.Always, canonical(model))
			if renamed := files(t, bad, "snapshots", ".bad"); len(renamed) == 0 && isNewest(t, disk, path) {
				t.Errorf("corrupt snapshot %s was not renamed to *.bad", path)
			}
		}
	}
	if n.log.Stats().TruncatedSegments == 0 {
		t.Error("test setup: the log was never truncated")
	}
	closeNode(t, n)
}

// If the only snapshot is corrupt, the log is replayed from its beginning. Recovery must first
// discard the keys that it loaded before it reached the corrupt block, or the counters would be
// incremented twice.
func TestCorruption_PartiallyLoadedSnapshotIsDiscarded(t *testing.T) {
	disk := vfs.NewMem()
	options := smallOptions(disk, wal.Always)
	options.Partitions = 1
	n := open(t, options)
	const counters = 1000
	rng := newRand(t)
	// The filler is random, so that the compressed snapshot spans several blocks.
	filler := make([]byte, 4<<10)
	for i := range counters {
		key := fmt.Sprint("counter", i)
		m := &mutation{ops: map[int][]byte{}, counts: map[int]int{}}
		m.add(n, key, func(d []byte) []byte { return command.AppendIncr(d, []byte(key), 1, 0) })
		if err := write(t, n, m); err != nil {
			t.Fatal(err)
		}
		for j := range filler {
			filler[j] = byte(rng.Uint32())
		}
		mustPut(t, n, fmt.Sprint("filler", i), string(filler))
	}
	want := contents(n)
	snapshotNow(t, n)
	closeNode(t, n)
	for _, path := range files(t, disk, "snapshots", ".snap") {
		corruptFile(t, disk, path)
	}

	n = open(t, options)
	defer closeNode(t, n)
	if len(files(t, disk, "snapshots", ".bad")) == 0 {
		t.Fatal("test setup: no snapshot was renamed to *.bad")
	}
	if got := contents(n); got != want {
		t.Errorf("recovered data differs from the original; %d of %d counters are 2, want all to be 1",
			strings.Count(got, "=2\n"), counters)
	}
}

// isNewest reports whether path is the newest snapshot of its group.
func isNewest(t *testing.T, disk vfs.FS, path string) bool {
	infos, err := snapshot.List(disk, "data/snapshots")
	if err != nil {
		t.Fatal(err)
	}
	for i, info := range infos {
		if info.Path == path {
			return i == 0 || infos[i-1].Group != info.Group
		}
	}
	return false
}

// This test corrupts every snapshot after the log has been truncated. Each startup attempt must
// fail and report the missing data. The node must never come up empty.
func TestCorruption_StartupFailsWithoutAValidSnapshot(t *testing.T) {
	rng := newRand(t)
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	model := map[string]string{}
	for n.log.Stats().TruncatedSegments == 0 {
		fill(t, n, rng, 100, model)
		snapshotNow(t, n)
	}
	closeNode(t, n)
	for _, path := range files(t, disk, "snapshots", ".snap") {
		corruptFile(t, disk, path)
	}
	for range 3 {
		err := startupError(t, disk)
		if !errors.Is(err, raftgroup.ErrGap) || !strings.Contains(err.Error(), "group ") || !strings.Contains(err.Error(), "vega-server check") {
			t.Fatalf("startup returned %v, want ErrGap naming the group and the check command", err)
		}
	}
	if got := len(files(t, disk, "snapshots", ".bad")); got == 0 {
		t.Error("found no *.bad files, want the corrupt snapshots to be kept for diagnosis")
	}
}

// This test simulates a power failure before every file operation of a snapshot round that
// publishes snapshots and truncates the log. The node must recover all data each time.
func TestCorruption_CrashAtAnyPointOfASnapshotLeavesNoGap(t *testing.T) {
	rng := newRand(t)
	crashRand := mathrand.New(mathrand.NewSource(rng.Int64()))
	disk := vfs.NewMem()
	var crashes []*vfs.Mem
	truncated := false
	c := &crasher{mem: disk, rng: crashRand, every: 1}
	n := open(t, smallOptions(vfs.Inject(disk, c.hook), wal.Always))
	model := map[string]string{}
	for round := range 4 {
		fill(t, n, rng, 120, model)
		c.mu.Lock()
		// Record crashes only in the last round, when there are old snapshots and log segments to
		// delete.
		c.enabled = round == 3
		c.mu.Unlock()
		truncated = snapshotTruncates(t, n)
	}
	c.mu.Lock()
	c.enabled = false
	for _, crash := range c.crashes {
		crashes = append(crashes, crash.disk)
	}
	c.mu.Unlock()
	if !truncated || len(crashes) < 20 {
		t.Fatalf("test setup: crash points = %d and log truncated = %v, want at least 20 and true",
			len(crashes), truncated)
	}
	closeNode(t, n)
	for _, crashed := range crashes {
		checkRecovers(t, crashed, wal.Always, canonical(model))
	}
}

// snapshotTruncates writes snapshots and reports whether the log was truncated as a result.
func snapshotTruncates(t *testing.T, n *Node) bool {
	before := n.log.Stats().TruncatedSegments
	snapshotNow(t, n)
	return n.log.Stats().TruncatedSegments > before
}

// This test simulates a power failure before every file operation of a startup that has to clean up
// a torn log and unfinished files. The next startup must still recover all data.
func TestCorruption_CrashDuringRecoveryChangesNothing(t *testing.T) {
	rng := newRand(t)
	crashRand := mathrand.New(mathrand.NewSource(rng.Int64()))
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	model := map[string]string{}
	fill(t, n, rng, 200, model)
	snapshotNow(t, n)
	fill(t, n, rng, 200, model)
	killed := disk.CrashClone(crashRand)
	closeNode(t, n)
	for range 3 {
		c := &crasher{mem: killed, rng: crashRand, every: 1, enabled: true}
		checkRecovers(t, vfs.Inject(killed, c.hook), wal.Always, canonical(model))
		for _, crash := range c.crashes {
			checkRecovers(t, crash.disk, wal.Always, canonical(model))
		}
		// Continue from one of the interrupted recoveries, so that the crashes accumulate.
		killed = c.crashes[crashRand.Intn(len(c.crashes))].disk
	}
}

// This test simulates a power failure, which preserves only synced data, right after each
// acknowledged write.
func TestCorruption_AcknowledgedWritesAreOnDisk(t *testing.T) {
	rng := newRand(t)
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	model := map[string]string{}
	for range 40 {
		fill(t, n, rng, 1, model)
		checkRecovers(t, disk.CrashClone(nil), wal.Always, canonical(model))
	}
	closeNode(t, n)
}

// A log record that this version cannot apply must make startup fail before the node serves any
// request.
func TestCorruption_EntryFromANewerVersionFailsStartup(t *testing.T) {
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	mustPut(t, n, "key", "value")
	for _, payload := range []string{"\xee from a newer version, long enough for a header", "short"} {
		// Append the invalid entry directly to a copy of the log. It follows the put, so its index
		// is 2. One payload has an unknown first byte, and the other is too short for a header.
		clone := disk.CrashClone(nil)
		l, err := wal.Open(wal.Options{FS: clone, Dir: "data/log", SegmentBytes: 32 << 10}, func(wal.Record) error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		index := n.set.Partition([]byte("key")).Group().Last() + 1
		rec := wal.Record{Group: partition.GroupID(n.set.Partition([]byte("key")).Number), Type: 1, Term: 1, Index: index, Payload: []byte(payload)}
		if _, err := l.Append(&rec); err != nil {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if err := startupError(t, clone); !strings.Contains(err.Error(), "index 2") &&
			!strings.Contains(err.Error(), "entry 2") {
			t.Errorf("startup with the entry %q failed with %v, want an error that names index 2", payload, err)
		}
	}
	closeNode(t, n)
}
