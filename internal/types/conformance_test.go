package types_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// TestConformance_RepliesMatchRedis checks that the commands behave as they do in Redis. The files
// in testdata/conformance hold sequences of commands along with the replies recorded from a real
// Redis server. commandtest.Conformance executes them in process, using the implementations in
// VegaDB's full command table, and compares each reply with the recorded one. Each data type's
// package has further cases of its own.
func TestConformance_RepliesMatchRedis(t *testing.T) {
	commandtest.Conformance(t, types.Table())
}
