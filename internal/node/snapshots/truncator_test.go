package snapshots

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// fakeNode implements a truncator's three dependencies (the Raft groups, the snapshot files and the
// log) for groups 0 to 2. It records the calls to them as events:
//
//	write G            writeSnapshot for group G
//	move G             appendEmpty, which advances the idle group G
//	( and )            the start and end of withSnapshots
//	save M             saveLowWatermarks with the map M
//	mark G I           SetLowWatermark for group G at index I
//	record             recordStates, which returns position 77
//	truncate before P  TruncateBefore with the segment that contains position P
//
// A call fails if its event is a key in fails.
type fakeNode struct {
	events     []string
	infos      []snapshot.Info
	idleGroups map[uint32]bool
	// blocking lists the results of successive GroupsBlockingTruncation calls. The last result is
	// repeated indefinitely.
	blocking    [][]uint32
	truncatable bool
	fails       map[string]error
	recordBytes uint64
}

func (w *fakeNode) record(format string, args ...any) error {
	e := fmt.Sprintf(format, args...)
	w.events = append(w.events, e)
	return w.fails[e]
}

func (w *fakeNode) list() []uint32 { return []uint32{0, 1, 2} }

// idle places group g at index 10*(g+1), and reports peers for every group except 0.
func (w *fakeNode) idle(group uint32) (uint64, bool, bool) {
	return 10 * uint64(group+1), group > 0, w.idleGroups[group]
}
func (w *fakeNode) writeSnapshot(_ context.Context, group uint32) (int64, error) {
	return 100, w.record("write %d", group)
}
func (w *fakeNode) appendEmpty(_ context.Context, group uint32) (int64, error) {
	return 10, w.record("move %d", group)
}
func (w *fakeNode) recordStates(context.Context) (uint64, error) { return 77, w.record("record") }

func (w *fakeNode) withSnapshots(f func([]snapshot.Info) error) error {
	w.record("(")
	defer w.record(")")
	return f(w.infos)
}
func (w *fakeNode) saveLowWatermarks(marks map[uint32]uint64) error {
	return w.record("save %v", marks)
}

func (w *fakeNode) SetLowWatermark(group uint32, index uint64) { w.record("mark %d %d", group, index) }
func (w *fakeNode) GroupsBlockingTruncation() []uint32 {
	if len(w.blocking) == 0 {
		return nil
	}
	groups := w.blocking[0]
	if len(w.blocking) > 1 {
		w.blocking = w.blocking[1:]
	}
	return groups
}
func (w *fakeNode) checkpoint() datadir.Checkpoint {
	return datadir.Checkpoint{Segment: math.MaxUint64}
}
func (w *fakeNode) saveCheckpoint(datadir.Checkpoint) error            { return nil }
func (w *fakeNode) FirstNeeded(_ map[uint32]uint64, pos uint64) uint64 { return pos }
func (w *fakeNode) Truncatable() bool                                  { return w.truncatable }
func (w *fakeNode) TruncateBefore(pos uint64) (int, error) {
	return 1, w.record("truncate before %d", pos)
}
func (w *fakeNode) Stats() stats.Log { return stats.Log{RecordBytes: w.recordBytes} }

func (w *fakeNode) truncator() *truncator {
	retainNothing := func(map[uint32]uint64) func() { return func() {} }
	return &truncator{groups: w, files: w, log: w, growth: new(logGrowth), keep: 2, retain: retainNothing}
}

func noProgress(float64) {}

// snapshotInfos describes count snapshots of a group. The newest is at index, and the others
// precede it in steps of 5.
func snapshotInfos(group uint32, index uint64, count int) (infos []snapshot.Info) {
	for i := range count {
		infos = append(infos, snapshot.Info{Meta: snapshot.Meta{Group: group, Index: index - 5*uint64(i)}})
	}
	return infos
}

// Groups 0, 1 and 2 have snapshots at indexes {10, 5}, {20, 15, 10} and {30}. With two snapshots
// retained, a group's low watermark is the index of its second newest.
func TestTruncator_SavesWatermarksAndStatesBeforeItDeletes(t *testing.T) {
	w := &fakeNode{truncatable: true, infos: slices.Concat(snapshotInfos(0, 10, 2), snapshotInfos(1, 20, 3), snapshotInfos(2, 30, 1))}
	if err := w.truncator().truncate(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	// Group 2 has fewer snapshots than the truncator retains, so its low watermark is not set and
	// its whole log is preserved.
	want := []string{"(", "save map[0:5 1:15]", "mark 0 5", "mark 1 15", "record", "truncate before 77", ")"}
	if !slices.Equal(w.events, want) {
		t.Errorf("truncate did %q, want %q", w.events, want)
	}
}

// Recovery needs both the saved watermarks and the recorded Raft states, so the log must stay
// intact if either step fails.
func TestTruncator_DeletesNothingAfterAFailure(t *testing.T) {
	for _, step := range []string{"save map[1:15]", "record"} {
		w := &fakeNode{truncatable: true, infos: snapshotInfos(1, 20, 2), fails: map[string]error{step: errors.New("no")}}
		if err := w.truncator().truncate(t.Context(), 2); err == nil {
			t.Errorf("truncate returned nil although step %s failed, want an error", step)
		}
		if slices.ContainsFunc(w.events, func(e string) bool { return strings.HasPrefix(e, "truncate") }) {
			t.Errorf("events after step %s failed = %q, want no truncation", step, w.events)
		}
	}
}

// If no segment can be deleted, the Raft states must not be appended, because the disk may be full.
func TestTruncator_WritesNothingIfLogCannotBeTruncated(t *testing.T) {
	w := &fakeNode{infos: snapshotInfos(1, 20, 2)}
	if err := w.truncator().truncate(t.Context(), 2); err != nil || slices.Contains(w.events, "record") {
		t.Errorf("truncate did %q, error %v; want no record and no error", w.events, err)
	}
}

// The idle groups 0 and 2 pin the oldest segment, so the round must advance each of them once and
// truncate again. The fake lists no snapshot files, so the saved watermarks are empty.
func TestTruncator_RoundWritesThenTruncatesThenUnblocksIdleGroups(t *testing.T) {
	w := &fakeNode{idleGroups: map[uint32]bool{0: true, 2: true}, blocking: [][]uint32{{0, 2}, {0}}}
	bytes, err := w.truncator().round(t.Context(), noProgress)
	want := []string{
		// Group 2 is idle and can fetch another snapshot from its peers, so its watermark advances
		// first.
		"mark 2 30",
		"write 0", "write 1", "write 2",
		"(", "save map[]", ")",
		"move 0", "move 2", "(", "save map[]", ")",
	} // group 0 still pins the log, but waits for the next round
	// The round writes three snapshots of 100 bytes and two of 10 bytes.
	if err != nil || bytes != 320 || !slices.Equal(w.events, want) {
		t.Errorf("round() = %d, %v with events %q; want 320, nil with events %q", bytes, err, w.events, want)
	}
}

// Advancing the idle group 2 would free nothing, because the busy group 1 needs the same segment.
func TestTruncator_SkipsIdleGroupsWhileABusyGroupPinsTheLog(t *testing.T) {
	w := &fakeNode{idleGroups: map[uint32]bool{2: true}, blocking: [][]uint32{{1, 2}}}
	if _, err := w.truncator().round(t.Context(), noProgress); err != nil || slices.Contains(w.events, "move 2") {
		t.Errorf("round: error %v, events %q; want no error and no \"move 2\"", err, w.events)
	}
}

// If an idle group temporarily cannot accept its no-op entry, the round still succeeds. Any other
// error, such as EIO, fails the round.
func TestTruncator_GroupThatCannotAdvanceIsNotAnError(t *testing.T) {
	for _, cause := range []error{errCannotAppend, wal.ErrNoSpace} {
		w := &fakeNode{idleGroups: map[uint32]bool{0: true}, blocking: [][]uint32{{0}},
			fails: map[string]error{"move 0": fmt.Errorf("it: %w", cause)}}
		if _, err := w.truncator().round(t.Context(), noProgress); err != nil {
			t.Errorf("round error = %v, want nil if the group fails with %v", err, cause)
		}
	}
	w := &fakeNode{idleGroups: map[uint32]bool{0: true}, blocking: [][]uint32{{0}}, fails: map[string]error{"move 0": syscall.EIO}}
	if _, err := w.truncator().round(t.Context(), noProgress); !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), "meta group") {
		t.Errorf("round error = %v, want EIO and the name of the meta group", err)
	}
}

func TestTruncator_OnlyASuccessfulRoundResetsTheGrowth(t *testing.T) {
	w := &fakeNode{fails: map[string]error{"write 1": syscall.ENOSPC}, recordBytes: 400}
	tr := w.truncator()
	tr.growth.mark.Store(-600) // as if 600 bytes were replayed at startup
	// With one sideloaded byte, the growth is 600 replayed + 400 appended + 1 = 1001 bytes.
	tr.growth.addSideloaded(1)
	checkGrowth := func(want int64) {
		t.Helper()
		if got := tr.growth.bytes(int64(w.recordBytes)); got != want {
			t.Errorf("log growth = %d bytes, want %d", got, want)
		}
	}
	checkGrowth(1001)
	if _, err := tr.round(t.Context(), noProgress); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	checkGrowth(1001)
	// The failed round left the growth unchanged. Now let a round succeed.
	delete(w.fails, "write 1")
	if _, err := tr.round(t.Context(), noProgress); err != nil {
		t.Fatal(err)
	}
	checkGrowth(0)
	w.recordBytes += 1001
	checkGrowth(1001)
}
