package statemachine

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The leader runs scripts before it logs them, and may combine the writes of several scripts in one
// entry. For each script, command.AppendOnce adds its reply and its ID (a client session and a
// sequence number). The group stores the reply under that ID, where OutcomeAt finds it if the
// client retries.
//
// Each entry in this test combines two scripts. An entry that mixes a new write with a retry must
// not be executed, and must not record the new write.
func TestSession_EntryContainingARetryIsNotExecuted(t *testing.T) {
	table := store.New(store.Options{})
	defer table.Close()
	g := NewGroup(types.Table(), 1, State{})
	const now = 1_800_000_000_000
	// write returns the ID of write seq. All writes share one session, whose ID starts with its
	// creation time.
	write := func(seq uint64) command.Session {
		id := command.Session{Seq: seq}
		binary.BigEndian.PutUint64(id.ID[:], now)
		return id
	}
	index := uint64(0)
	// apply applies one entry that records the replies "+1", "+2" and so on for the given sequence
	// numbers, checks that key has the given version, and increments it.
	apply := func(key string, version uint64, seqs ...uint64) (status wire.Status) {
		entry := command.Begin(nil)
		command.SetOnce(entry)
		for _, seq := range seqs {
			entry = command.AppendOnce(entry, write(seq), []byte{'+', byte('0' + seq)})
		}
		entry = command.AppendCheck(entry, []byte(key), version)
		entry = command.AppendIncr(entry, []byte(key), 1, 0)
		command.SetCount(entry, len(seqs)+2)
		command.SetTimestamp(entry, now)
		index++
		if err := g.Apply(table, index, 1, entry, command.SinkFunc(func(_ int, r *command.Result) { status = r.Status })); err != nil {
			t.Fatal(err)
		}
		return status
	}
	// Writes 1 and 2 expect key a at version 7, but it does not exist. The entry fails and records
	// nothing.
	if got := apply("a", 7, 1, 2); got != wire.VersionMismatch {
		t.Errorf("entry with a failing check returned %v, want VersionMismatch", got)
	}
	if _, isNew := g.OutcomeAt(write(1), 0); !isNew {
		t.Error("a write whose check failed was recorded as executed")
	}
	// The same writes succeed with version 0, which means that the key must not exist.
	if got := apply("a", 0, 1, 2); got != wire.OK {
		t.Errorf("entry with only new writes returned %v, want OK", got)
	}
	// Write 3 is new, but write 2 is a retry. Although the check on b would pass, the group reports
	// the entry as a failed check (VersionMismatch) and does not create b.
	if got := apply("b", 0, 3, 2); got != wire.VersionMismatch || table.Len() != 1 {
		t.Errorf("entry with a retry returned %v and left %d keys, want VersionMismatch and 1", got, table.Len())
	}
	// Writes 1 and 2 still have their stored replies, and write 3 can still be executed.
	for seq, want := range map[uint64]string{1: "+1", 2: "+2"} {
		if r, isNew := g.OutcomeAt(write(seq), 0); isNew || string(r.Bytes) != want {
			t.Errorf("OutcomeAt(write %d) = %q, %v; want %q, false", seq, r.Bytes, isNew, want)
		}
	}
	if _, isNew := g.OutcomeAt(write(3), 0); !isNew {
		t.Error("write 3 was recorded as executed, but its entry was not executed")
	}
}

// A large reply is compressed in the log, but only if that helps.
func TestSession_ReturnsTheOriginalOfACompressedReply(t *testing.T) {
	const now, size = 1_800_000_000_000, 100_000
	noise := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	text := []byte(strings.Repeat("$3\r\nabc\r\n", size/9))
	for _, c := range []struct {
		reply      []byte
		compressed bool
	}{{text, true}, {noise, false}} {
		table := store.New(store.Options{})
		defer table.Close()
		g := NewGroup(types.Table(), 1, State{})
		id := command.Session{Seq: 1}
		binary.BigEndian.PutUint64(id.ID[:], now)
		commit := command.NewCommit(size, clusterversion.Newest)
		commit.Once(id, c.reply)
		commit.Execute(now, nil, 0)
		entry := commit.Entry()
		command.SetTimestamp(entry, now)
		if err := g.Apply(table, 1, 1, entry, nil); err != nil {
			t.Fatal(err)
		}
		r, _ := g.OutcomeAt(id, 0)
		if string(r.Bytes) != string(c.reply) || r.Kind != command.ResultReply || (len(entry) < size/2) != c.compressed {
			t.Errorf("an entry of %d bytes stored a reply of %d bytes; want the original, and compressed = %v",
				len(entry), len(r.Bytes), c.compressed)
		}
	}
}

// A write may name a predecessor in its session, and must be executed only if that predecessor was.
// A script that failed with NOSCRIPT does not count as executed. The steps run in order against one
// group, and each increments a new key, so the table grows if and only if the step was executed.
func TestSession_WriteIsExecutedOnlyAfterItsPredecessor(t *testing.T) {
	const now, noScript = 1_800_000_000_000, "-NOSCRIPT No matching script.\r\n"
	type write struct {
		seq, after, acked uint64
		reply             string // the script's reply, or "" for a plain command
	}
	table := store.New(store.Options{})
	defer table.Close()
	g := NewGroup(types.Table(), 1, State{})
	for i, step := range []struct {
		what     string
		writes   []write
		executed bool
	}{
		// Each write is {seq, after, acked, reply}. For example, {2, 1, 0, ""} is a plain command
		// with sequence number 2 that requires write 1 and acknowledges nothing. An after of 0
		// means no predecessor.
		{"predecessor in an unknown session", []write{{2, 1, 0, ""}}, false},
		// Once write 1 has run, write 2 may follow. Write 3 may not, because 2 is still missing.
		{"first write", []write{{1, 0, 0, ""}}, true},
		{"behind a gap", []write{{3, 2, 0, ""}}, false},
		{"script after a gap", []write{{3, 2, 0, "+OK"}}, false},
		{"retry of the rejected write", []write{{2, 1, 0, ""}}, true},
		{"retry of an executed write", []write{{2, 1, 0, ""}}, false},
		{"scripts in the wrong order", []write{{4, 3, 0, "+OK"}, {3, 2, 0, "+OK"}}, false},
		{"scripts in one entry", []write{{3, 2, 0, "+OK"}, {4, 3, 0, "+OK"}}, true},
		{"command after a script", []write{{5, 4, 3, ""}}, true},
		{"after NOSCRIPT in the same entry", []write{{6, 5, 3, noScript}, {7, 6, 3, "+OK"}}, false},
		// The entry itself is executed and stores the error, but no write may follow it.
		{"NOSCRIPT", []write{{6, 5, 3, noScript}}, true},
		{"behind NOSCRIPT", []write{{7, 6, 3, "+OK"}}, false},
		// Write 7 was never executed. By acknowledging it anyway, write 9 declares that the client
		// has given up on it, so write 8, which requires it, must not run.
		{"write that abandons write 7", []write{{9, 0, 7, ""}}, true},
		{"after an abandoned write", []write{{8, 7, 3, ""}}, false},
	} {
		entry := command.Begin(nil)
		key := []byte(step.what)
		for n, w := range step.writes {
			id := command.Session{Seq: w.seq, After: w.after, Acked: w.acked}
			binary.BigEndian.PutUint64(id.ID[:], now)
			if w.reply == "" {
				entry = command.BeginSession(nil, id)
				continue
			}
			command.SetOnce(entry)
			// The entry has n+1 script replies so far, plus the increment below.
			command.SetCount(entry, n+2)
			entry = command.AppendOnce(entry, id, []byte(w.reply))
		}
		entry = command.AppendIncr(entry, key, 1, 0)
		command.SetTimestamp(entry, now)
		before := table.Len()
		if err := g.Apply(table, uint64(i+1), 1, entry, nil); err != nil {
			t.Fatal(err)
		}
		if executed := table.Len() > before; executed != step.executed {
			t.Errorf("%s: executed = %v, want %v", step.what, executed, step.executed)
		}
	}
}
