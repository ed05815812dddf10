package list_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The list commands must reply exactly as Redis does. Each file in testdata/conformance lists
// commands together with the replies expected from Redis. commandtest.Conformance runs every file
// against an in-memory store, once with RESP2 and once with RESP3, and reports any reply that
// differs. types.Table supplies the commands of all data types, so a case can also set up keys of
// other types.
func TestConformance_RepliesMatchRedis(t *testing.T) {
	commandtest.Conformance(t, types.Table())
}
