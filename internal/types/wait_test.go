package types_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types"
	"pgregory.net/rapid"
)

// unrecordedPolls is a command.Polls that accepts every poll and remembers none.
type unrecordedPolls struct{ command.Polls }

func (unrecordedPolls) Record(_, _, _ []byte, _ int64) {}

// refusingCheckpoint is a command.Checkpoint that aborts every long command.
type refusingCheckpoint struct{}

func (refusingCheckpoint) MayContinue(int) bool { return false }

// Checking the keys of a blocking command can borrow memory from the connection's account. The check
// must return all of it. If the account is empty, the check may fail, but must not give a wrong answer.
// Like any other read, it must also count only its own work, and survive being aborted.
func TestBlockingCommands_CheckTheirKeysWithinTheLimits(t *testing.T) {
	t.Parallel()
	// In each line, KEY stands for one key, KEYS for all of them, N for their number, and IDS for
	// one stream ID per key. create prepares a key without data, and fill gives it an element.
	type blocking struct{ request, id, create, fill string }
	commands := []blocking{
		{request: "BLPOP KEYS 0", fill: "RPUSH KEY v"},
		{request: "BLMPOP 0 N KEYS LEFT", fill: "RPUSH KEY v"},
		{request: "BZPOPMIN KEYS 0", fill: "ZADD KEY 1 v"},
		{request: "BZMPOP 0 N KEYS MIN", fill: "ZADD KEY 1 v"},
		{request: "XREAD BLOCK 0 STREAMS KEYS IDS", id: "1 ", create: "XADD KEY 1 f v", fill: "XADD KEY 2 f v"},
		{
			request: "XREADGROUP GROUP g c BLOCK 0 STREAMS KEYS IDS", id: "> ",
			create: "XGROUP CREATE KEY g $ MKSTREAM", fill: "XADD KEY 2 f v",
		},
	}
	rapid.Check(t, func(rt *rapid.T) {
		b := rapid.SampledFrom(commands).Draw(rt, "command")
		count := command.KeysPerLock - rapid.IntRange(0, command.KeysPerLock-1).Draw(rt, "keys below the maximum")
		available := rapid.SampledFrom([]int{0, 100 << 10, 1 << 30}).Draw(rt, "available")
		hasData := rapid.Bool().Draw(rt, "has data")
		waited := rapid.Bool().Draw(rt, "waited")

		x := commandtest.New(t, types.Table(), 2)
		keys := make([]string, count)
		for i := range keys {
			keys[i] = fmt.Sprint("k", i)
			if b.create != "" {
				x.Line(strings.Replace(b.create, "KEY", keys[i], 1))
			}
		}
		if hasData {
			x.Line(strings.Replace(b.fill, "KEY", rapid.SampledFrom(keys).Draw(rt, "filled"), 1))
		}
		placeholders := strings.NewReplacer(
			" KEYS", " "+strings.Join(keys, " "), " N", fmt.Sprint(" ", count), "IDS", strings.Repeat(b.id, count))
		args := bytes.Fields([]byte(placeholders.Replace(b.request)))
		spec := x.Commands.Find(strings.ToLower(string(args[0])))

		var account budget.Account
		account.Open(budget.New(func() int64 { return int64(available) }))
		lease := account.Lease()
		call := command.Call{Lease: &lease, Polls: unrecordedPolls{}}
		x.Data.LockAll()
		defer x.Data.UnlockAll()
		found, errReply := call.Ready(spec, args, x, x.Now, waited)
		if lease.Used() != 0 {
			rt.Fatalf("Ready left %d bytes charged, want 0", lease.Used())
		}
		if hasData && found.Args == nil && errReply == nil {
			rt.Fatalf("the command keeps waiting, although one of its keys has data")
		}
		// A command that is told to run although there is no data would be retried without a pause.
		if !hasData && waited && found.Args != nil {
			rt.Fatalf("the command is told to run, although none of its keys has data")
		}

		// The steps of consecutive probes add up until the checkpoint aborts one of them.
		call.SetCheckpoint(refusingCheckpoint{})
		var firstWork int64
		for i := range 10 {
			var w resp.Writer
			replied := call.Probe(spec, args, &w, x, x.Now)
			if lease.Used() != 0 {
				rt.Fatalf("Probe left %d bytes charged, want 0", lease.Used())
			}
			if call.Rejected() && (!replied || w.Buf[0] != '-') {
				rt.Fatalf("a rejected probe returned %v with the reply %q, want an error reply", replied, w.Buf)
			}
			if i == 0 {
				firstWork = call.Used().Work
			}
			if work := call.Used().Work; work > firstWork {
				rt.Fatalf("probe %d counted %d steps, but the first one counted %d", i, work, firstWork)
			}
		}
	})
}
