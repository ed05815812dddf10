//go:build integration || long

package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// resultHook is a result callback that calls f while an entry is being applied.
type resultHook struct {
	waiter
	f func()
}

func (h resultHook) Result(int, *command.Result) { h.f() }

// A Lua script's writes are committed together, which can take a long time and keeps the affected
// partitions locked. In the meantime these partitions are marked as stalled, and Set.Tables, which
// lists the node's key tables for background work, must leave them out. Otherwise the evictor would
// block on them, and all writes to a full cache would wait for the evictor.
//
// The test commits to two of the four partitions of an in-memory standalone node (one with an empty
// Dir), and calls Tables from a callback in the middle of the commit.
func TestSubmitAll_StallsAllPartitionsOfAScriptsCommit(t *testing.T) {
	o := smallOptions(nil, wal.Always)
	o.Dir = ""
	n := open(t, o)
	defer closeNode(t, n)
	all := n.set.Present()
	// available is the number of tables that Tables returns while the commit is being applied. It
	// stays -1 if the callback never runs.
	available := -1
	sink := resultHook{f: func() { available = len(n.set.Tables()) }}
	// Build a commit with one part for each of two partitions. It writes no key. The first part
	// checks the version of a missing key, only to produce a result that triggers the callback. The
	// second part only advances its partition's clock.
	parts := []partition.Part{
		{Partition: all[0], Entry: command.AppendCheck(command.Begin(nil), []byte("absent"), 0), Sink: sink},
		{Partition: all[1], Entry: command.AppendClock(command.Begin(nil))},
	}
	if _, err := n.set.Writer.SubmitAll(n.Now(), parts); err != nil {
		t.Fatal(err)
	}
	if available != len(all)-2 || len(n.set.Tables()) != len(all) {
		t.Errorf("of %d partitions, Tables() returned %d during the write and %d after it; want all but "+
			"2, and then all", len(all), available, len(n.set.Tables()))
	}
}
