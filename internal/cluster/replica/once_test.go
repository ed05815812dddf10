package replica

import (
	"encoding/binary"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Two scripts in one entry, of which the first is repeated with another one after it.
func TestSession_EntryWithARepeatedWriteIsNotExecuted(t *testing.T) {
	table := store.New(store.Options{})
	defer table.Close()
	g := NewGroup(types.Table(), 1, State{})
	const now = 1_800_000_000_000
	write := func(seq uint64) command.Session {
		id := command.Session{Seq: seq}
		binary.BigEndian.PutUint64(id.ID[:], now)
		return id
	}
	index := uint64(0)
	apply := func(key string, version uint64, seqs ...uint64) (status wire.Status) {
		entry := command.Begin(nil)
		command.SetOnce(entry)
		for _, seq := range seqs {
			entry = command.AppendOnce(entry, write(seq), []byte{'+', byte('0' + seq)})
		}
		entry = command.AppendCheck(entry, []byte(key), version)
		entry = command.AppendIncr(entry, []byte(key), 1, command.IncrOp{})
		command.SetCount(entry, len(seqs)+2)
		command.SetStamp(entry, now)
		index++
		if err := g.Apply(table, index, 1, entry, command.SinkFunc(func(_ int, r *command.Result) { status = r.Status })); err != nil {
			t.Fatal(err)
		}
		return status
	}
	if got := apply("a", 7, 1, 2); got != wire.VersionMismatch {
		t.Errorf("a check does not hold: %v", got)
	}
	if _, isNew := g.Outcome(write(1)); !isNew {
		t.Error("a write that was refused by a check is remembered as executed")
	}
	if got := apply("a", 0, 1, 2); got != wire.OK {
		t.Errorf("new writes: %v", got)
	}
	if got := apply("b", 0, 3, 2); got != wire.VersionMismatch || table.Len() != 1 {
		t.Errorf("with a repeated write: %v, %d keys", got, table.Len())
	}
	for seq, want := range map[uint64]string{1: "+1", 2: "+2"} {
		if r, isNew := g.Outcome(write(seq)); isNew || string(r.Bytes) != want {
			t.Errorf("the result of write %d: %q, new %v", seq, r.Bytes, isNew)
		}
	}
	if _, isNew := g.Outcome(write(3)); !isNew {
		t.Error("write 3 was never executed")
	}
}
