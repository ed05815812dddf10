//go:build integration || long

package server

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

func TestClientSetName_RemembersOnlyValidNames(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	do := func(args ...string) string { return c.send(string(resp.AppendCommand(nil, args))) }
	expect := func(prefix string, args ...string) {
		t.Helper()
		if got := do(args...); !strings.HasPrefix(got, prefix) {
			t.Errorf("%q = %q, want a reply that starts with %q", args, got, prefix)
		}
	}

	expect("$-1", "CLIENT", "GETNAME")
	expect("+OK", "CLIENT", "SETNAME", "me")
	expect("+OK", "CLIENT", "SETINFO", "LIB-NAME", "lib")
	expect("+OK", "CLIENT", "SETINFO", "lib-ver", "1")
	for _, name := range []string{"a b", "a\n", "é", "\x7f"} {
		expect("-ERR Client names cannot contain spaces", "CLIENT", "SETNAME", name)
		expect("-ERR lib-ver cannot contain spaces", "CLIENT", "SETINFO", "lib-ver", name)
	}
	expect("-ERR Unrecognized option 'lib-age'", "CLIENT", "SETINFO", "lib-age", "3")

	expect("$2\r\nme\r\n", "CLIENT", "GETNAME")
	if got, want := do("CLIENT", "INFO"), " lib-name=lib lib-ver=1 "; !strings.Contains(got, want) {
		t.Errorf("CLIENT INFO = %q, want it to contain %q", got, want)
	}
}

func TestAuth_TakesAPasswordAndAnOptionalName(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	for _, step := range []struct{ command, want string }{
		{"ACL SETUSER ann on >hers +@all", "+OK\r\n"},
		{"ACL SETUSER default >secret", "+OK\r\n"},
		{"AUTH ann hers", "+OK\r\n"},
		{"ACL WHOAMI", "$3\r\nann\r\n"},
		{"AUTH secret", "+OK\r\n"},
		{"ACL WHOAMI", "$7\r\ndefault\r\n"},
		{"AUTH a b c", "-ERR syntax error\r\n"},
	} {
		if got := c.send(step.command + "\r\n"); got != step.want {
			t.Errorf("%s = %q, want %q", step.command, got, step.want)
		}
	}
}
