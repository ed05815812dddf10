//go:build integration || long

package server_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// CLIENT REPLY OFF suppresses all replies, including errors, until CLIENT REPLY ON or RESET. CLIENT
// REPLY SKIP suppresses only the reply to the next command. Neither affects pub/sub messages, such
// as the confirmation of SUBSCRIBE.
func TestClientReply_TurnsRepliesOffAndOn(t *testing.T) {
	h := harness.New(t, harness.Options{})
	// replies pipelines the commands on a new connection and returns all of its output. The
	// arguments of resptest.Check that follow that output list every reply that the client must
	// receive, in order, so a suppressed reply is simply missing from the list. For example, the
	// first pipeline has seven commands, but only CLIENT REPLY ON and the final GET receive a
	// reply.
	replies := func(lines ...string) string { return h.Connect().Exchange(resptest.Inline(lines...)) }
	resptest.Check(t, replies("CLIENT REPLY OFF", "SET k v", "GET k", "NOSUCH", "MSET a 1 b 2", "CLIENT REPLY ON",
		"GET k"), "+OK", "v")
	resptest.Check(t, replies("CLIENT REPLY SKIP", "SET k w", "GET k"), "w")
	resptest.Check(t, replies("CLIENT REPLY OFF", "RESET", "PING"), "+RESET", "+PONG")
	resptest.Check(t, replies("CLIENT REPLY SKIP", "CLIENT REPLY ON", "PING"), "+OK", "+PONG")
	resptest.Check(t, replies("CLIENT REPLY SKIP", `EVAL "return 1" 0`, `EVAL "return 2" 0`), 2)
	resptest.Check(t, replies(`EVAL "return 1" 0`, "CLIENT REPLY SKIP", "GET k", "PING"), 1, "+PONG")
	resptest.Check(t, replies("CLIENT REPLY SKIP", "SUBSCRIBE c"), []any{"subscribe", "c", 1})
	resptest.Check(t, replies("CLIENT REPLY maybe", "PING"), "-ERR syntax error", "+PONG")
}
