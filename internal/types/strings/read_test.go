package strings_test

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests check how much memory GET uses. They store a key in a commandtest.Executor, an
// in-memory store that replies in RESP2, and then invoke command.Call.Read directly, as a
// connection does, so that they can set the call's limits and reuse it. Read requires the data to
// be locked, and writes the raw reply to x.W.Buf.

// account is a fake for the memory budget from which large reply buffers are reserved. It has a
// fixed number of bytes available.
type account struct{ remaining int }

func (a *account) Take(n int) bool {
	if n > a.remaining {
		return false
	}
	a.remaining -= n
	return true
}

func (a *account) Give(n int) { a.remaining += n }

// GET must fail if its reply exceeds the reply limit or the memory available in the account.
// Whether or not it succeeds, it must return all the memory that it took from the account.
func TestGet_RespectsReplyAndBufferLimits(t *testing.T) {
	const large = 1 << 20
	for _, c := range []struct {
		value, limit, remaining int
		want                    string
	}{
		// value is the size of the string, limit is the reply limit (0 for none), and remaining is
		// the account's balance, all in bytes. A small reply succeeds even with an empty account.
		{value: 10, limit: 100, want: "$10\r\n"},
		{value: 200, limit: 100, want: "-ERR " + command.ErrReplyLimit.Text},
		{value: large, remaining: 4 * large, want: "$1048576\r\n"},
		{value: large, limit: large / 2, remaining: 4 * large, want: "-ERR " + command.ErrReplyLimit.Text},
		{value: large, remaining: large / 2, want: "-OOM " + command.ErrBufferLimit.Text},
	} {
		x := commandtest.New(t, types.Table(), 2)
		x.Run([][]byte{[]byte("SET"), []byte("k"), make([]byte, c.value)})
		x.W.Buf = nil
		budget := &account{c.remaining}
		call := command.Call{Limits: command.Limits{Reply: int64(c.limit)}, Account: budget}
		x.Data.LockAll()
		call.Read(x.Commands.Find("get"), bytes.Fields([]byte("GET k")), &x.W, x, x.Now, 1)
		x.Data.UnlockAll()
		if !bytes.HasPrefix(x.W.Buf, []byte(c.want)) || budget.remaining != c.remaining {
			t.Errorf("%+v: GET = %.80q with %d bytes left in the account, want prefix %q and %d bytes",
				c, x.W.Buf, budget.remaining, c.want, c.remaining)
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
