package strings_test

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests check how much memory GET uses. They store a key in a commandtest.Executor, an
// in-memory store that replies in RESP2, and then invoke command.Call.Read directly, as a
// connection does, so that they can set the call's limits and reuse it. Read requires the data to
// be locked, and writes the raw reply to x.W.Buf.

// GET must fail if its reply exceeds the reply limit. A lack of memory is a different error, which
// no log entry can produce.
func TestGet_RespectsReplyAndBufferLimits(t *testing.T) {
	const large = 1 << 20
	for _, c := range []struct {
		value, limit, remaining int
		want                    string
	}{
		// value is the size of the string, limit is the reply limit (0 for none), and remaining is
		// the free memory, all in bytes. A small reply succeeds even without any.
		{value: 10, limit: 100, want: "$10\r\n"},
		{value: 200, limit: 100, want: "-ERR " + command.ErrReplyLimit.Text},
		{value: large, remaining: 4 * large, want: "$1048576\r\n"},
		{value: large, limit: large / 2, remaining: 4 * large, want: "-ERR " + command.ErrReplyLimit.Text},
		{value: large, remaining: large / 2, want: ""},
	} {
		x := commandtest.New(t, types.Table(), 2)
		x.Run([][]byte{[]byte("SET"), []byte("k"), make([]byte, c.value)})
		x.W.Buf = nil
		var account budget.Account
		account.Open(budget.New(func() int64 { return int64(c.remaining) }))
		lease := account.Lease()
		call := command.Call{Limits: command.Limits{Reply: int64(c.limit)}, Lease: &lease}
		x.W.Begin(&lease)
		x.Data.LockAll()
		call.Read(x.Commands.Find("get"), bytes.Fields([]byte("GET k")), &x.W, x, x.Now, 1)
		x.Data.UnlockAll()
		isShort := x.W.End() != nil && call.Rejection() == command.ErrMemoryShort
		if !bytes.HasPrefix(x.W.Buf, []byte(c.want)) || isShort != (c.want == "") || lease.Used() != 0 {
			t.Errorf("%+v: GET = %.80q, is short of memory: %v, and left %d bytes charged",
				c, x.W.Buf, isShort, lease.Used())
		}
	}
}

func TestGet_DoesNotAllocate(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	x.Line("SET k value")
	spec := x.Commands.Find("get")
	args := bytes.Fields([]byte("GET k"))
	var call command.Call
	x.Data.LockAll()
	defer x.Data.UnlockAll()
	allocations := testing.AllocsPerRun(100, func() {
		x.W.Buf = x.W.Buf[:0]
		call.Read(spec, args, &x.W, x, x.Now, 1)
	})
	if allocations != 0 {
		t.Errorf("GET made %v allocations, want 0", allocations)
	}
}
