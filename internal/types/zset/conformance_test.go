package zset_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This test checks that the sorted set and geospatial commands reply as they do in Redis. The cases
// are in the text files in testdata/conformance, which list commands such as "ZRANGE g 0 -1
// WITHSCORES" followed by their expected replies. To add a case, edit one of those files.
func TestConformance_RepliesMatchRedis(t *testing.T) {
	// Conformance runs each file once over RESP2 and once over RESP3, and fails on any reply that
	// differs. types.Table contains the commands of all data types, so the files can also use
	// commands such as TYPE.
	commandtest.Conformance(t, types.Table())
}
