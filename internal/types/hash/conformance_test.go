package hash_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

func TestConformance_RepliesMatchRedis(t *testing.T) {
	commandtest.Conformance(t, types.Table())
}
