//go:build integration || long

package server_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This test collects unrelated edge cases in which the reply must match Redis's. c.Want takes the
// expected reply followed by the command, and "..." matches any suffix.
func TestReplies_ToRareRequestsMatchRedis(t *testing.T) {
	members := make([]string, 128)
	for i := range members {
		members[i] = fmt.Sprintf("m%060d", i)
	}
	c := harness.New(t, harness.Options{}).Connect()
	c.Want(len(members), "SADD s", members)
	// Redis returns a set of up to 128 short members in a single SSCAN call, regardless of COUNT.
	c.Want([]any{"0", slices.Repeat([]any{"m..."}, len(members))}, "SSCAN s 0 COUNT 50")
	c.Want(resptest.Contains("'maxmemory') - duplicate parameter"), "CONFIG SET maxmemory 0 MAXMEMORY 0")
	c.Want("-ERR Invalid arguments specified for command", "COMMAND GETKEYS ZINTERSTORE out 5 a")
	c.Want([]any{"a", "b"}, "COMMAND GETKEYS MSETEX 2 a 1 b 2")
	c.Want([]any{}, "COMMAND GETKEYS EVAL script 0")
	c.DoAll("HELLO 3", "CLIENT TRACKING ON BCAST")
	// The flag "t" means that tracking is enabled, and "B" means broadcast mode.
	c.Want(resptest.Contains(" flags=tB "), "CLIENT INFO")
}
