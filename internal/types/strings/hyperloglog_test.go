package strings_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/storage/hyperloglog"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// PFADD updates a dense HyperLogLog in place instead of replacing the whole value. The tests in
// this file check that this optimization has no visible effect.

// visitors returns one distinct element for each number in [from, to).
func visitors(from, to int) (elements [][]byte) {
	for i := from; i < to; i++ {
		elements = append(elements, fmt.Append(nil, "visitor:", i))
	}
	return elements
}

func pfadd(x *commandtest.Executor, elements [][]byte) string {
	return x.Run(append(bytes.Fields([]byte("PFADD sketch")), elements...))
}

// withDenseSketch returns an Executor in which the key "sketch" holds a dense HyperLogLog with a
// cached estimate, as a value imported from Redis might. It also returns the key's value.
func withDenseSketch(t *testing.T) (*commandtest.Executor, []byte) {
	value, _, err := hyperloglog.Add(hyperloglog.New(), visitors(0, 2000)...)
	if err != nil || !hyperloglog.IsDense(value) {
		t.Fatalf("adding 2,000 elements did not produce a dense HyperLogLog (error: %v)", err)
	}
	// Clear the stale flag, which marks the cached estimate as valid.
	value[hyperloglog.StaleAt] = 0
	x := commandtest.New(t, types.Table(), 2)
	x.Run([][]byte{[]byte("SET"), []byte("sketch"), value, []byte("EX"), []byte("100")})
	return x, value
}

// Release 0.1.0 executes PFADD by storing the result of hyperloglog.Add. Updating the value in
// place must produce identical bytes, or replicas running different releases would diverge.
func TestPFAdd_InPlaceUpdateMatchesAdd(t *testing.T) {
	x, value := withDenseSketch(t)
	for from := 1990; from < 6000; from += 5 { // the first few elements were already added
		elements := visitors(from, from+5)
		next, changed, _ := hyperloglog.Add(value, elements...)
		value = next
		wantReply := ":0\r\n"
		wantEvents := ""
		if changed {
			wantReply = ":1\r\n"
			wantEvents = "pfadd"
		}
		var reply string
		events := x.Events(func() { reply = pfadd(x, elements) })
		if reply != wantReply || events != wantEvents {
			t.Fatalf("PFADD of elements starting at %d = %q with events %q, want %q with events %q",
				from, reply, events, wantReply, wantEvents)
		}
		if x.Line("GET sketch") != resptest.Bulk(value) {
			t.Fatalf("after PFADD of elements starting at %d, the value differs from the result of "+
				"hyperloglog.Add", from)
		}
	}
	if got := x.Line("TTL sketch"); got != ":100\r\n" {
		t.Errorf("TTL = %q after PFADD, want 100", got)
	}
}

func TestPFAdd_InPlaceUpdateDoesNotAffectSnapshotsOrCopies(t *testing.T) {
	x, before := withDenseSketch(t)
	// Take a snapshot and a copy before PFADD. Both must keep the old value.
	view := x.Data.NewView()
	defer view.Close()
	x.Line("COPY sketch copy")
	pfadd(x, visitors(2000, 3000))
	if entries := view.Next(nil); len(entries) != 1 || !bytes.Equal(entries[0].Value, before) {
		t.Errorf("the snapshot has %d entries, want one with the value from before PFADD", len(entries))
	}
	if x.Line("GET copy") != resptest.Bulk(before) {
		t.Error("PFADD modified a copy of the key, want the copy unchanged")
	}
}

// An undo record saved before PFADD, as an aborted transaction would use, must restore the original
// bytes.
func TestPFAdd_InPlaceCanBeRolledBack(t *testing.T) {
	x, before := withDenseSketch(t)
	key := []byte("sketch")
	var undo store.Undo
	x.Data.LockAll()
	stripe, hash, _ := x.Find(key, new(store.Entry))
	undo.Save(stripe, hash, key)
	x.Data.UnlockAll()
	if got := pfadd(x, visitors(2000, 3000)); got != ":1\r\n" {
		t.Fatalf("PFADD of new elements = %q, want 1", got)
	}
	x.Data.LockAll()
	undo.Restore()
	x.Data.UnlockAll()
	if x.Line("GET sketch") != resptest.Bulk(before) {
		t.Error("rollback did not restore the value from before PFADD")
	}
}
