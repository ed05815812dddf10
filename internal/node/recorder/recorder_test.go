package recorder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// rig is a test fixture that consists of a Recorder and one replica, whose writes the Recorder
// stores in its change log. Every write is one log entry, so Range{3, 5} stands for the fourth and
// fifth writes. The rig starts no background goroutines, so tests call Flush, Seal and trim
// directly and advance the clock by changing now.
type rig struct {
	*testing.T
	*Recorder
	fs    *vfs.Mem
	now   int64
	track *Track
	group *statemachine.Group
	table *store.Table
	entry []byte
}

// newRig opens a rig on fs, after letting configure modify the options if it is not nil. Passing
// the file system of an earlier rig simulates a restart.
func newRig(t *testing.T, fs *vfs.Mem, configure func(*Options)) *rig {
	g := &rig{T: t, fs: fs, now: 1_700_000_000_000, table: store.New(store.Options{})}
	t.Cleanup(g.table.Close)
	g.group = statemachine.NewGroup(types.Table(), 1, statemachine.State{})
	o := Options{
		FS: fs, Dir: "/data/history", Keep: time.Hour, DiskPercent: 10, Logger: slog.New(slog.DiscardHandler),
		SnapshotDir: snapshotDir, Describe: describe, Reserved: func() int64 { return 0 },
		Now: func() int64 { return g.now }, Ago: func(age time.Duration) int64 { return g.now - age.Milliseconds() },
		SyncLog: func(context.Context) error { return nil },
	}
	if configure != nil {
		configure(&o)
	}
	err := vfs.MkdirAllSync(fs, "/data")
	if err == nil {
		g.Recorder, err = Open(o)
	}
	if err != nil {
		t.Fatal(err)
	}
	g.EndRecovery()
	g.track = g.Track(0)
	return g
}

var key = []byte("key")

// put applies n writes that each store value under the same key.
func (g *rig) put(n int, value []byte) {
	for range n {
		g.entry = command.AppendPut(command.Begin(g.entry[:0]), key, value, command.PutOp{})
		command.SetTimestamp(g.entry, g.now)
		if err := g.track.Apply(g.group, g.table, &Entry{Index: g.group.Last() + 1, Term: 1, Payload: g.entry}, nil); err != nil {
			g.Fatal(err)
		}
	}
}

// read reads the change log from the index after onward and checks that the records are
// consecutive. It returns the last index that it reached and the error that stopped it, if any.
func (g *rig) read(after uint64) (last uint64, err error) {
	for {
		page, _, err := g.track.Read(after, nil)
		if err != nil || page.Last == after {
			return after, err
		}
		for _, r := range page.Records {
			if after++; r.Index != after {
				g.Fatalf("got record %d, want record %d", r.Index, after)
			}
		}
		if page.Last != after {
			g.Fatalf("page.Last = %d, want %d, the index of its last record", page.Last, after)
		}
	}
}

// expect checks that the change log consists of the given ranges, and that reading reports a gap
// between each pair of them.
func (g *rig) expect(want ...Range) {
	g.Helper()
	if got := g.track.Ranges(); !slices.Equal(got, want) {
		g.Fatalf("Ranges() = %v, want %v", got, want)
	}
	for i, r := range want {
		last, err := g.read(r.After)
		_, gap := errors.AsType[*changelog.GapError](err)
		if last != r.Last || gap != (i < len(want)-1) {
			g.Fatalf("reading range %v stopped at %d with error %v; want the whole range, then a GapError "+
				"unless it is the last range", r, last, err)
		}
		if _, err := g.read(r.After - 1); r.After > 0 && err == nil {
			g.Fatalf("reading from just before range %v succeeded, want an error", r)
		}
	}
}

// The test makes 234 writes of mixed sizes, spread over several files, and reads to the end from
// every 13th index, both before and after a restart.
func TestRead_StartsAtAnyIndexOfAnyFile(t *testing.T) {
	g := newRig(t, vfs.NewMem(), func(o *Options) { o.FileBytes = 400 << 10 })
	for i := range 60 {
		// Write 1 to 7 values that are tiny, medium or larger than largeBytes, in rotation.
		g.put(1+i%7, make([]byte, []int{10, 3000, 70_000}[i%3]))
		if i%2 == 0 {
			g.track.Flush()
		}
	}
	g.track.Seal(t.Context())
	for _, g := range []*rig{g, newRig(t, g.fs, nil)} {
		// The loop ends when the unsigned index wraps around.
		for after := uint64(233); after < 234; after -= 13 {
			if last, err := g.read(after); last != 234 || err != nil {
				t.Fatalf("read(%d) = %d, %v; want 234, nil", after, last, err)
			}
		}
	}
	if s := g.Stats(); s.BufferedBytes != 0 || s.Gaps != 0 {
		t.Errorf("Stats() = %+v, want no buffered bytes and no gaps", s)
	}
}

// Only the first five records are sealed, so only they survive a power loss. Replaying the log must
// record the remaining entries again without duplicating those five.
func TestOpen_ReplayCompletesChangeLogAfterPowerLoss(t *testing.T) {
	for seed := range int64(10) {
		before := newRig(t, vfs.NewMem(), nil)
		before.put(5, key)
		before.track.Seal(t.Context())
		before.put(5, key)
		before.track.Flush()

		g := newRig(t, before.fs.CrashClone(rand.New(rand.NewSource(seed))), nil)
		g.expect(Range{0, 5})
		g.put(12, key)
		g.expect(Range{0, 12})
	}
}

// Each case prevents writes 4 through 6 from being recorded. The resulting gap must be reported,
// both before and after a restart.
func TestGap_IsReportedForEveryCause(t *testing.T) {
	for cause, makeGap := range map[string]func(g *rig){
		"a snapshot": func(g *rig) {
			// Bypass the recorder, as if the entries had arrived in a snapshot.
			g.track = nil
			g.put(3, key)
			g.track = g.Track(0)
		},
		"a full disk": func(g *rig) {
			g.fs.SetLimit(g.fs.Used())
			g.put(3, make([]byte, 5000))
			g.track.Flush()
			// Make space available again.
			g.fs.SetLimit(1 << 40)
		},
		"a slow disk": func(g *rig) {
			// Pretend that the buffers are full of records waiting for the disk.
			g.buffered.Add(g.BufferBytes)
			g.put(2, key)
			g.put(1, make([]byte, 2*largeBytes))
			g.buffered.Add(-g.BufferBytes)
		},
	} {
		t.Run(cause, func(t *testing.T) {
			g := newRig(t, vfs.NewMem(), nil)
			g.put(3, key)
			g.track.Flush()
			makeGap(g)
			g.put(2, key)
			g.expect(Range{0, 3}, Range{6, 8})
			g.track.Seal(t.Context())
			newRig(t, g.fs, nil).expect(Range{0, 3}, Range{6, 8})
		})
	}
}

// Write 1 is twice the size of the buffers, but neither it nor the three small writes after it may
// be dropped. Write 5, a second large one before the flush, leaves a gap.
func TestGap_IsNotCausedBySingleOversizedWrite(t *testing.T) {
	g := newRig(t, vfs.NewMem(), func(o *Options) { o.BufferBytes = 2 * largeBytes })
	large := make([]byte, 4*largeBytes)
	g.put(1, large)
	g.put(3, key)
	g.put(1, large) // dropped, since only one large write is exempt
	g.track.Flush()
	g.put(1, key)
	g.expect(Range{0, 4}, Range{5, 6})
}

// The file has two blocks of three records. Overwriting its last byte corrupts the second block, so
// reading must return records 1 to 3 and then report a gap.
func TestRead_ReportsCorruptFileAsGap(t *testing.T) {
	g := newRig(t, vfs.NewMem(), nil)
	g.put(3, key)
	g.track.Flush()
	g.put(3, key)
	g.track.Seal(t.Context())
	f := g.track.files[0]
	out, _ := g.fs.OpenReadWrite(g.path(f.name))
	if _, err := out.WriteAt([]byte("!"), f.size-1); err != nil {
		t.Fatal(err)
	}
	if last, err := g.read(0); last != 3 || !strings.Contains(fmt.Sprint(err), "gap after index 3") || g.Stats().Gaps != 1 {
		t.Errorf("read(0) = %d, %v; want 3 and one gap after index 3", last, err)
	}
	// The corrupt writes 4 to 6 are no longer advertised, but later ones are.
	g.put(2, key)
	if got, want := fmt.Sprint(g.track.Ranges()), "[{0 3} {6 8}]"; got != want {
		t.Errorf("Ranges() = %s, want %s", got, want)
	}
}

// Another process destroys the file that holds writes 1 to 3. checkFiles must count a gap and stop
// advertising those writes, and writes 4 and 5 must be recorded normally.
func TestCheckFiles_DetectsLostFilesAndKeepsRecording(t *testing.T) {
	for cause, loseFile := range map[string]func(g *rig, path string) error{
		"a deleted directory": func(g *rig, path string) error {
			return errors.Join(g.fs.Remove(path), g.fs.Remove(g.Dir))
		},
		"a truncated file": func(g *rig, path string) error {
			out, _ := g.fs.OpenReadWrite(path)
			return errors.Join(out.Truncate(changelog.HeaderBytes), out.Close())
		},
	} {
		t.Run(cause, func(t *testing.T) {
			g := newRig(t, vfs.NewMem(), nil)
			g.put(3, key)
			g.track.Flush()
			if err := loseFile(g, g.path(g.track.files[0].name)); err != nil {
				t.Fatal(err)
			}
			g.checkFiles()
			if spans := g.findSpans(); len(spans) != 1 || spans[0].Since != changelog.NoBaseSnapshot || g.Stats().Gaps != 1 {
				t.Errorf("spans = %+v, gaps = %d; want one span without a base snapshot, and 1 gap",
					spans, g.Stats().Gaps)
			}
			g.put(2, key)
			g.expect(Range{3, 5})
		})
	}
}

// Each of five writes is followed by a snapshot, so each has its own file. The snapshots end up
// 125, 100, 75, 50 and 25 minutes old. The test then tightens the limits step by step.
func TestTrim_DeletesByAgeAndByShareOldestFirst(t *testing.T) {
	g := newRig(t, vfs.NewMem(), func(o *Options) { o.Keep = 110 * time.Minute })
	for range 5 {
		g.put(1, make([]byte, 40<<10))
		g.snapshot()
		g.now += 25 * time.Minute.Milliseconds()
	}
	g.trim()
	// Only the first file precedes a snapshot that is older than the 110-minute retention period.
	g.expect(Range{1, 5})
	g.fs.SetLimit(1500 << 10) // 10% of this holds three files
	g.trim()
	g.expect(Range{2, 5})
	// With one hour of retention, restores start from the third snapshot, which is 75 minutes old.
	g.Keep = time.Hour
	g.trim()
	g.expect(Range{3, 5})
	g.now += 24 * time.Hour.Milliseconds()
	g.trim()
	// A day later, everything has expired. Without arguments, expect checks that no range is left.
	if g.expect(); g.Stats().DiskBytes != 0 {
		t.Errorf("after all files expired: disk usage %d bytes, stats %+v; want DiskBytes 0", g.fs.Used(), g.Stats())
	}
}

func TestTrim_DeletesNothingAfterClockJump(t *testing.T) {
	g := newRig(t, vfs.NewMem(), nil)
	for range 3 {
		g.put(1, make([]byte, 40<<10))
		g.snapshot()
	}
	trueNow := g.now
	// The wall clock jumps past the retention period, but Ago continues to report the true elapsed
	// time.
	g.Ago = func(age time.Duration) int64 { return trueNow - age.Milliseconds() }
	g.now += 2 * time.Hour.Milliseconds()
	g.trim()
	g.now = trueNow
	g.expect(Range{0, 3})
}

// Six entries are recorded, but after a restart the log contains only three. Rewind must discard
// the extra records so that a new entry 4 can be recorded.
func TestRewind_LetsNewWritesReuseTruncatedIndexes(t *testing.T) {
	before := newRig(t, vfs.NewMem(), nil)
	for range 2 {
		before.put(3, key)
		before.track.Seal(t.Context())
	}
	g := newRig(t, before.fs, nil)
	g.put(3, key)
	if err := g.track.Rewind(3); err != nil {
		t.Fatal(err)
	}
	g.put(1, key)
	g.expect(Range{0, 4})
}

func TestApply_DoesNotAllocateAndWakesReader(t *testing.T) {
	g := newRig(t, vfs.NewMem(), nil)
	changed := g.track.Changed(0)
	for range 2 { // let both buffers grow to full size
		g.put(2000, key)
		g.track.Flush()
	}
	// The writes must have closed the channel. Otherwise the test hangs here.
	<-changed
	allocations := testing.AllocsPerRun(1, func() { g.put(900, key) })
	if allocations != 0 && !invariants.Enabled { // assertions allocate
		t.Errorf("900 writes allocated %v times, want 0", allocations)
	}
}

// The recorder's goroutine calls Ranges after every flush. Neither call may discard the spare
// buffer, which is freed only once the partition is idle.
func TestFlush_KeepsTheBuffersUntilThePartitionIsIdle(t *testing.T) {
	g := newRig(t, vfs.NewMem(), nil)
	g.put(10, []byte("value"))
	g.track.Flush()
	g.track.Ranges()
	// The first call sees new entries and keeps the buffer. The second sees none and frees it.
	for _, want := range []int{1, 0} {
		g.track.freeIdleBuffers()
		if len(g.track.spare) != want {
			t.Errorf("after freeIdleBuffers: %d spare buffers, want %d", len(g.track.spare), want)
		}
	}
}

// The file is open while it is synced, so it can be deleted only afterward.
func TestSeal_DeletesAFileThatWasTrimmedDuringItsSync(t *testing.T) {
	var g *rig
	g = newRig(t, vfs.NewMem(), func(o *Options) {
		o.FS = vfs.Inject(o.FS, func(op vfs.Op) error {
			if op.Kind == vfs.OpSync {
				g.track.io.Lock()
				defer g.track.io.Unlock()
				if err := g.track.remove(g.track.files[0]); err != nil {
					t.Errorf("remove() during the sync = %v, want nil", err)
				}
			}
			return nil
		})
	})
	g.put(1, []byte("value"))
	g.track.Seal(t.Context())
	if names, err := g.fs.List(g.Dir); len(names) > 0 || err != nil {
		t.Errorf("after Seal, List() = %v, %v, want no files", names, err)
	}
}
