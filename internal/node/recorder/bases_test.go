package recorder

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// This file tests how long the recorder retains base snapshots, from which a restore starts, and
// the records that follow them. A snapshot is retired when the node no longer needs it and leaves
// it to the recorder.
//
// The tests use the rig from recorder_test.go: a Recorder for one partition, with a manual clock
// (g.now, in milliseconds) and a default retention period of one hour. g.put(n, value) makes n
// writes. Every write is one log entry, so a snapshot's index is the number of writes that precede
// it. g.trim deletes old files, and g.expect(Range{30, 50}) checks that exactly the writes 31 to 50
// remain recorded.

const snapshotDir = "/data/snapshots"

// describe is a minimal implementation of Options.Describe.
func describe(m snapshot.Meta) (changelog.BaseSnapshot, int64, error) {
	return changelog.BaseSnapshot{Cursor: changelog.Cursor{Index: m.Index}, Time: m.Timestamp}, math.MaxInt64, nil
}

// snapshot writes a snapshot and retires the previous one, like a node that is configured to keep a
// single snapshot.
func (g *rig) snapshot() {
	g.track.Cut()
	g.track.Seal(g.Context())
	err := vfs.MkdirAllSync(g.fs, snapshotDir)
	if err == nil {
		meta := snapshot.Meta{Group: 1, Index: g.group.Last(), Timestamp: g.now, Partitions: 1}
		_, err = snapshot.Write(g.Context(), g.fs, snapshotDir, meta, nil, snapshot.WriteOptions{})
	}
	if err == nil {
		err = snapshot.Prune(g.fs, snapshotDir, 1, 1, g.Retire)
	}
	if err != nil {
		g.Fatal(err)
	}
	g.ScanSnapshots()
}

// expectBases checks that base snapshots exist at exactly the given log indexes and are readable.
func (g *rig) expectBases(want ...uint64) {
	g.Helper()
	var got []uint64
	for _, b := range g.Inventory().Bases {
		if n, _, err := g.ReadBaseSnapshot(0, b.Index, make([]byte, 8), 0); n != 8 {
			g.Errorf("ReadBaseSnapshot(index %d) did not return 8 bytes: %v", b.Index, err)
		}
		got = append(got, b.Index)
	}
	if !slices.Equal(got, want) {
		g.Errorf("base snapshot indexes = %v, want %v", got, want)
	}
}

// The recorder must keep enough base snapshots to cover the retention period, also across a
// restart, but must delete the retired ones when it runs out of space.
func TestBases_CoverRetentionPeriodUnlessSpaceRunsOut(t *testing.T) {
	g := newRig(t, vfs.NewMem(), nil)
	start := g.now
	step := (25 * time.Minute).Milliseconds()
	for range 5 {
		g.put(10, key)
		g.snapshot()
		g.now += step
	}
	g.trim()
	// The snapshots are 125, 100, 75, 50 and 25 minutes old. Restoring the state of an hour ago
	// needs the 75-minute-old one, at index 30, so only the two before it are deleted.
	g.expectBases(30, 40, 50)
	g.expect(Range{30, 50})
	// Reach returns the earliest restorable time for a cluster of the given number of partitions.
	// The retention period caps it at one hour ago.
	if since, _ := changelog.Reach(1, g.Inventory().Spans, nil); since != start+5*step-time.Hour.Milliseconds() {
		t.Errorf("the change log reaches back to minute %d, want one hour before the last step", (since-start)/60_000)
	}

	// Days pass without a snapshot. The last snapshot and all records after it must be kept,
	// however old they are.
	for range 3 {
		g.put(10, key)
		g.track.Seal(t.Context())
		g.now += 100 * step
	}
	g.trim()
	g.expectBases(50)
	g.expect(Range{50, 80})

	g.snapshot()
	// Both base snapshots and a recorded request must survive a restart.
	g.RecordRequest(changelog.Request{User: "ops"})
	g.Close()
	g = newRig(t, g.fs, nil)
	g.expectBases(50, 80)
	if got := g.Inventory().Requests; len(got) != 1 || got[0].User != "ops" {
		t.Errorf("Requests after a restart = %v, want one request from user ops", got)
	}
	// With no space at all, only the node's current snapshot remains, since it is not retired.
	g.trimTo(0)
	g.expectBases(80)
	if names, _ := g.fs.List(g.Dir); g.Stats().DiskBytes != 0 || !slices.Equal(names, []string{requestsFile}) {
		t.Errorf("after trimTo(0): stats %+v, files %v; want no disk usage and only the requests file",
			g.Stats(), names)
	}
}

// writeSnapshots performs n iterations, each of which writes 40 KiB, takes a snapshot, advances the
// clock by pause, and deletes old files.
func (g *rig) writeSnapshots(n int, pause time.Duration) {
	for range n {
		g.put(1, make([]byte, 40<<10))
		g.snapshot()
		g.now += pause.Milliseconds()
		g.trim()
	}
}

// With a tiny DiskPercent, the recorder still keeps the last minute of changes. It nevertheless
// leaves part of the disk free, and deletes old files for a large record or on request.
func TestTrim_KeepsLastMinuteButLeavesFreeSpace(t *testing.T) {
	g := newRig(t, vfs.NewMem(), func(o *Options) { o.DiskPercent = 1 })
	g.fs.SetLimit(1 << 20)
	g.writeSnapshots(10, 20*time.Second)
	// Base snapshot 7 is 80 s old, and is the newest one from which the whole last minute can be
	// restored.
	g.expect(Range{7, 10})

	g.writeSnapshots(30, time.Second)
	// At one write per second, the last minute no longer fits on the 1 MiB disk. Undo must reach
	// back less far rather than fill the disk.
	since, missing := changelog.Reach(1, g.Inventory().Spans, nil)
	if reach := g.now - since; missing != nil || reach < 5000 || g.fs.Used() > 900<<10 {
		t.Errorf("undo reaches back %d ms, missing partitions %v, disk usage %d bytes; want at least 5000 "+
			"ms, none, at most 900 KiB", reach, missing, g.fs.Used())
	}

	// A write that is larger than the free space must evict old files instead of leaving a gap.
	g.put(1, make([]byte, 300<<10))
	g.track.Flush()
	if gaps := g.Stats().Gaps; gaps > 0 {
		t.Errorf("Gaps after a large write = %d, want 0", gaps)
	}
	g.writeSnapshots(30, time.Second)

	// FreeSpace deletes whole files, so it may free somewhat more than requested.
	before := g.Stats().DiskBytes
	g.FreeSpace(100 << 10)
	if freed := before - g.Stats().DiskBytes; freed < 100<<10 || freed > 200<<10 {
		t.Errorf("FreeSpace(100 KiB) freed %d bytes, want 100 to 200 KiB", freed)
	}
}

// A retention hold keeps the files that a running undo needs. It must protect them across a restart
// and under disk pressure, but must expire after an hour even if it is requested again.
func TestHold_SurvivesRestartAndFullDiskButExpires(t *testing.T) {
	configure := func(o *Options) { o.Keep, o.DiskPercent = time.Minute, 1 }
	g := newRig(t, vfs.NewMem(), configure)
	g.fs.SetLimit(1 << 20)
	g.writeSnapshots(2, 20*time.Second)
	hold := wire.Hold{Time: g.now - 25_000} // between the two base snapshots
	g.Hold(wire.HoldRequest{Hold: hold, Begin: true})
	now := g.now

	// Restart. The new rig's group is empty, so advance it past the two earlier writes.
	g = newRig(t, g.fs, configure)
	g.now = now
	g.group.Advance(1, 1, nil)
	g.group.Advance(2, 1, nil)
	g.writeSnapshots(30, 0) // simulates the undo's own writes
	// After 59 minutes, request the hold again. It must still protect base snapshot 1.
	g.writeSnapshots(59, time.Minute)
	g.Hold(wire.HoldRequest{Hold: hold, Begin: true})
	inv := g.Inventory()
	if inv.Bases[0].Index != 1 || inv.Spans[0].After > 1 || inv.Oldest != hold.Time || g.fs.Used() > 900<<10 {
		t.Errorf("during the hold: disk usage %d bytes, inventory %+v; want at most 900 KiB with base "+
			"snapshot 1 still restorable", g.fs.Used(), inv)
	}
	g.writeSnapshots(2, time.Minute)
	// The hold has now expired. Of the 93 snapshots, only the last few are within the one-minute
	// retention period.
	if inv = g.Inventory(); inv.Bases[0].Index < 90 || len(g.Holds()) > 0 {
		t.Errorf("after an hour: inventory %+v, holds %v; want old base snapshots deleted and no holds",
			inv, g.Holds())
	}
}

// Erase removes all traces of values that were deleted up to a given time. It must keep the files
// that are needed only to restore later times.
func TestErase_KeepsFilesForLaterUndoTargets(t *testing.T) {
	g := newRig(t, vfs.NewMem(), nil)
	g.writeSnapshots(2, time.Minute)
	upTo := g.now
	g.now += time.Minute.Milliseconds()
	g.writeSnapshots(2, time.Minute)
	if err := g.Erase(upTo); err != nil {
		t.Fatal(err)
	}
	g.expectBases(2, 3, 4) // nothing changed between base 2 and upTo
	g.expect(Range{2, 4})
}

// Two cross-partition transactions commit 10 ms and 3 s after they were prepared. Only the second
// is slow enough to be recorded as a stall.
func TestStalls_RecordLateCommitsAndSurviveRestart(t *testing.T) {
	g := newRig(t, vfs.NewMem(), nil)
	apply := func(message []byte) {
		entry := command.AppendTransaction(command.Begin(nil), message)
		command.SetTimestamp(entry, g.now)
		e := &Entry{Index: g.group.Last() + 1, Term: 1, Payload: entry}
		if err := g.track.Apply(g.group, g.table, e, nil); err != nil {
			t.Fatal(err)
		}
	}
	for i, delay := range []int64{10, 3000} {
		id := txn.ID{Epoch: 1, Counter: uint64(i + 1)}
		apply((&txn.Prepare{ID: id, Participants: []int{0, 1}}).Append(nil))
		g.now += delay
		g.put(1, []byte("another key moves the log time on"))
		apply((&txn.Finish{Epoch: 1, ID: id, Commit: true}).Append(nil))
	}
	g.Close()
	want := []changelog.Stall{{From: g.now - 3000, To: g.now}}
	if got := newRig(t, g.fs, nil).Inventory().Stalls; !slices.Equal(got, want) {
		t.Errorf("after a restart, the stalls are %v, want %v", got, want)
	}
}
