package resptest

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
)

// Each expected value must match its own reply and none of the other replies in the table.
func TestMatch_DistinguishesAllReplyKinds(t *testing.T) {
	cases := []struct {
		reply string
		want  any
	}{
		{":1\r\n", 1},
		{":12\r\n", 12},
		{"$1\r\n1\r\n", "1"},
		{"$0\r\n\r\n", ""},
		{"$2\r\nOK\r\n", "OK"},
		{"+OK\r\n", "+OK"},
		{"-ERR no\r\n", "-ERR no"},
		{"-ERR no such key\r\n", "-ERR no such..."},
		{"-BUSY try later\r\n", Contains("try")},
		{"$-1\r\n", nil},
		{"*-1\r\n", NilArray},
		{"*0\r\n", []any{}},
		{"*1\r\n:1\r\n", []any{AnyInt}},
		{">1\r\n:1\r\n", Push{1}},
		{"*2\r\n:1\r\n*0\r\n", []any{1, Any}},
		{"*2\r\n:1\r\n-ERR\r\n", []any{1, "-ERR"}},
	}
	for i, a := range cases {
		for j, b := range cases {
			// Try every reply against every expectation. Only a pair from the same row may match.
			if got := Match(a.reply, b.want); got != (i == j) {
				t.Errorf("Match(%q, %#v) = %v, want %v", a.reply, b.want, got, i == j)
			}
		}
	}
}

func TestCommand_SplitsOnlyItsFirstArgument(t *testing.T) {
	// The first argument is split like a redis-cli line, into X and "a b". Each later argument
	// stays one element, even "c d" and the empty string.
	got := Command(`X "a b"`, "c d", 1, []string{""})
	if want := "*5\r\n$1\r\nX\r\n$3\r\na b\r\n$3\r\nc d\r\n$1\r\n1\r\n$0\r\n\r\n"; got != want {
		t.Errorf("Command() = %q, want %q", got, want)
	}
}

// fatalCounter is a testing.TB that counts calls to Fatalf instead of stopping the test.
type fatalCounter struct {
	testing.TB
	count int
}

func (f *fatalCounter) Fatalf(string, ...any) { f.count++ }

// The fake server ignores its input, sends "+first" and "+second", and keeps the connection open.
// Each check expects something else, so it must fail exactly once.
func TestClient_ChecksFailOnAWrongReply(t *testing.T) {
	// In WantNext, the first two replies match and the third never arrives. WantMessages fails
	// because "first" precedes the expected message. Timeouts take no real time under synctest.
	for name, check := range map[string]func(c *Client){
		"Want":         func(c *Client) { c.Want("+OK", "PING") },
		"WantNext":     func(c *Client) { c.WantNext("+first", "+second", Any) },
		"WantWords":    func(c *Client) { c.WantWords("OK", "PING") },
		"WantMessages": func(c *Client) { c.WantMessages("second") },
		"WantClosed":   func(c *Client) { c.WantClosed() },
		"Int":          func(c *Client) { c.Int("PING") },
		"Pipelined":    func(c *Client) { c.Pipelined(func(p *Pipeline) { p.Want("+OK", "PING") }) },
	} {
		synctest.Test(t, func(t *testing.T) {
			conn, server := net.Pipe()
			defer conn.Close()
			go io.Copy(io.Discard, server)
			go io.WriteString(server, "+first\r\n+second\r\n")
			failed := &fatalCounter{TB: t}
			check(New(failed, conn))
			if failed.count != 1 {
				t.Errorf("%s failed %d times, want once", name, failed.count)
			}
		})
	}
}
