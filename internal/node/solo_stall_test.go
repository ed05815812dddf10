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

// A script's commit can take a long time to apply. In the meantime its partitions are marked as
// stalled, and Set.Tables must leave them out. Otherwise the evictor would block on them, and all
// writes to a full cache would wait for the evictor.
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
	// Build a commit that spans two partitions. It writes no key: the check op produces the result
	// that triggers the callback, and the clock op only involves the second partition.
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
