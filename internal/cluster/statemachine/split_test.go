package statemachine

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests apply split entries to a group. A split moves all slots from a given one upward to a
// new partition, whose group is returned by Fork. A group's ID is its partition number plus one.

// groupWithTable is a test fixture that pairs a group with its table.
type groupWithTable struct {
	t *testing.T
	*Group
	table *store.Table
	index uint64
}

func newGroupWithTable(t *testing.T) *groupWithTable {
	d := &groupWithTable{t, NewGroup(types.Table(), 1, State{}), store.New(store.Options{}), 0}
	t.Cleanup(d.table.Close)
	d.SetConfiguration(raftgroup.Among(raftgroup.Replica{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}, raftgroup.Replica{ID: 2, Node: ring.NodeID{2}, Role: raftgroup.Voter}))
	return d
}

// apply applies entry at the next log index, in term 3, and passes its results to sink, which may
// be nil.
func (d *groupWithTable) apply(entry []byte, sink command.Sink) error {
	d.index++
	command.SetTimestamp(entry, 1_000_000+int64(d.index))
	return d.Apply(d.table, d.index, 3, entry, sink)
}

func put(key string) []byte {
	return command.AppendPut(command.Begin(nil), []byte(key), []byte("v"), command.PutOp{})
}

// split returns an entry that moves the slots from at upward to the new partition into.
func split(at uint16, into int) []byte {
	return command.AppendSplit(command.Begin(nil), command.Split{At: at, Into: into})
}

// low and high are the slots of the keys "low" and "high". They differ, but the tests do not assume
// which is greater. A key such as "{low}x" has the same slot as its hash tag.
var low, high = ring.Slot([]byte("low")), ring.Slot([]byte("high"))

func TestSplit_GroupRejectsMovedSlots(t *testing.T) {
	d := newGroupWithTable(t)
	// Split at the greater of the two slots, so that exactly one key moves.
	at := max(low, high)
	kept := "low"
	moved := "high"
	if low > high {
		kept, moved = moved, kept
	}
	for _, key := range []string{kept, moved} {
		if err := d.apply(put(key), nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.apply(split(at, 5), nil); err != nil {
		t.Fatal(err)
	}
	fork := d.Fork()
	if fork == nil || fork.ID() != 6 || fork.State() != d.State() || d.Fork() != nil {
		t.Fatalf("Fork() = %+v, want group 6 at its parent's position, returned only once", fork)
	}
	// An entry is rejected if it uses a moved key in any way, even through SORT's BY pattern. A
	// prefix watch and a clock entry ("all") use no particular key, so they succeed.
	both := command.AppendPut(put(kept), []byte(moved), nil, command.PutOp{})
	command.SetCount(both, 2)
	sort := command.AppendCall(command.Begin(nil),
		[][]byte{[]byte("SORT"), []byte(kept), []byte("BY"), []byte("{" + moved + "}*"), []byte("STORE"), []byte(kept)})
	for name, c := range map[string]struct {
		entry []byte
		want  error
	}{
		"retained key": {put(kept), nil}, "moved key": {put(moved), ErrMoved}, "both": {both,
			ErrMoved}, "a pattern": {sort, ErrMoved},
		"a check": {command.AppendCheck(command.Begin(nil), []byte(moved), 0), ErrMoved},
		"prefix watch": {command.AppendWatch(command.Begin(nil),
			command.Watch{Key: moved, Prefix: true, Until: 1 << 50}), nil},
		"all": {command.AppendClock(command.Begin(nil)), nil},
		"SWAPDB, which would miss the moved keys": {command.AppendSwap(command.Begin(nil), 0, 1), ErrMoved},
	} {
		gotResult := false
		err := d.apply(c.entry, command.SinkFunc(func(int, *command.Result) { gotResult = true }))
		if err != c.want || gotResult != (err == nil) || d.State().Index != d.index {
			t.Errorf("%s: Apply returned %v (produced a result: %v), want %v and a result only on success",
				name, err, gotResult, c.want)
		}
	}
	if err := fork.Apply(d.table, fork.State().Index+1, 4, put(moved), nil); err != nil {
		t.Errorf("the new group rejected its own key: %v", err)
	}
	// The split must survive a restart.
	restored, err := RestoreGroup(types.Table(), 1, d.State(), d.AppendState(nil))
	if err != nil || len(restored.Splits()) != 1 || restored.Splits()[0] != (command.Split{At: at, Into: 5}) {
		t.Fatalf("RestoreGroup() = %v, %v, want a group with the one split at %d", restored, err, at)
	}
	if err := restored.Apply(d.table, d.index+1, 3, put(moved), nil); err != ErrMoved {
		t.Errorf("after a restart, Apply() of a moved key = %v, want ErrMoved", err)
	}
}

func TestSplit_NewGroupRejectsSlotsMovedByEarlierSplits(t *testing.T) {
	d := newGroupWithTable(t)
	end := max(low, high)
	for i, at := range []uint16{end, end / 2} {
		if err := d.apply(split(at, 5+i), nil); err != nil {
			t.Fatal(err)
		}
	}
	moved := "low"
	if high == end {
		moved = "high"
	}
	// Fork returns the second new group, whose slots end where those of the first begin.
	if err := d.Fork().Apply(d.table, d.index+1, 4, put(moved), nil); err != ErrMoved {
		t.Errorf("Apply() of a moved key in the new group = %v, want ErrMoved", err)
	}
}

func TestSplit_InvalidSplitHasNoEffect(t *testing.T) {
	for name, c := range map[string]struct {
		members []raftgroup.Replica
		split   command.Split
	}{
		"group has a learner": {[]raftgroup.Replica{{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter},
			{ID: 2, Node: ring.NodeID{2}, Role: raftgroup.Learner}}, command.Split{At: 100, Into: 9}},
		"slots already moved": {[]raftgroup.Replica{{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}},
			command.Split{At: 9000, Into: 9}},
		"partition already exists": {[]raftgroup.Replica{{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}},
			command.Split{At: 100, Into: 5}},
		"all slots would move": {[]raftgroup.Replica{{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}},
			command.Split{At: 0, Into: 9}},
	} {
		d := newGroupWithTable(t)
		// Start with a valid split, which moves slots 9000 and up to partition 5.
		if err := d.apply(split(9000, 5), nil); err != nil || d.Fork() == nil {
			t.Fatal(err)
		}
		d.SetConfiguration(raftgroup.Among(c.members...))
		before := d.AppendState(nil)
		if err := d.apply(split(c.split.At, c.split.Into), nil); err != nil || d.Fork() != nil || !bytes.Equal(before, d.AppendState(nil)) {
			t.Errorf("%s: Apply() = %v, want no error, no new group and an unchanged state", name, err)
		}
	}
}

// A group stores the result of each write under the client's session ID and sequence number. The
// new group must inherit those results, because a retry of a write to a moved key is sent there.
func TestSplit_NewGroupDeduplicatesRetries(t *testing.T) {
	d := newGroupWithTable(t)
	// A session ID starts with its creation time, here 1,000,000 ms to match the fixture's clock.
	id := command.Session{ID: [16]byte{0, 0, 0, 0, 0, 15, 0x42, 0x40}, Seq: 1}
	entry := func() []byte {
		return command.AppendIncr(command.BeginSession(nil, id), []byte("high"), 1, 0)
	}
	if err := d.apply(entry(), nil); err != nil {
		t.Fatal(err)
	}
	if err := d.apply(split(1, 5), nil); err != nil {
		t.Fatal(err)
	}
	fork := d.Fork()
	result := command.Result{}
	retry := entry()
	command.SetTimestamp(retry, 1_000_100)
	if err := fork.Apply(d.table, d.index+1, 4, retry,
		command.SinkFunc(func(_ int, r *command.Result) { result = *r })); err != nil {
		t.Fatal(err)
	}
	// A second execution would have returned 2.
	if result.Status != wire.OK || result.Int != 1 {
		t.Errorf("retry in the new group returned %+v, want OK and 1", result)
	}
}

// Keys with a watched prefix can end up in either partition. The parent must report the split as a
// change, and the new group must continue the watch from the next index. The arguments of Changes
// are the key, whether it is a prefix, the starting position and a limit in bytes.
func TestSplit_PrefixWatchContinuesInBothPartitions(t *testing.T) {
	d := newGroupWithTable(t)
	entry := split(max(low, high), 5)
	watch := command.AppendWatch(command.Begin(nil), command.Watch{Prefix: true, Until: 1 << 50})
	// The watch, the write and the split receive the indexes 1, 2 and 3.
	for _, e := range [][]byte{watch, put("high"), entry} {
		if err := d.apply(e, nil); err != nil {
			t.Fatal(err)
		}
	}
	changes, _ := d.Changes("", true, wire.WatchPosition{Index: 2}, 1<<20)
	var last wire.Change
	if len(changes.Bodies) != 2 {
		t.Fatalf("got %d changes, want 2 (the write and the split)", len(changes.Bodies))
	}
	// In a ChangeSplit, Previous is the number of the new partition.
	if _, err := last.Decode(changes.Bodies[1]); err != nil || last.Type != wire.ChangeSplit || last.Previous != 5 {
		t.Errorf("last change = %+v (error: %v), want a split into partition 5", last, err)
	}
	if changes, ok := d.Fork().Changes("", true, wire.WatchPosition{Index: 4}, 1<<20); !ok || len(changes.Bodies) > 0 {
		t.Errorf("Changes() in the new partition returned ok = %v and %d changes, want true and 0",
			ok, len(changes.Bodies))
	}
}
