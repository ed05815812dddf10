package strings_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The test runs the commands in testdata/conformance over RESP2 and RESP3, and compares the replies
// with the expected replies in those files.
func TestConformance_RepliesMatchRedis(t *testing.T) {
	commandtest.Conformance(t, types.Table())
}
