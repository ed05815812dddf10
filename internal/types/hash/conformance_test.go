package hash_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// TestConformance_RepliesMatchRedis checks that the hash commands behave as they do in Redis. The
// files in testdata/conformance hold sequences of commands along with the replies recorded from a
// real Redis server. commandtest.Conformance executes them in both RESP2 and RESP3, and compares
// each reply with the recorded one. It is given the table of all commands, so that the cases can
// also use commands of other types.
func TestConformance_RepliesMatchRedis(t *testing.T) {
	commandtest.Conformance(t, types.Table())
}
