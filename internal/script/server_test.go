//go:build redis

package script_test

import (
	"flag"
	"testing"

	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
)

var nodes = flag.Int("nodes", 1, "more than 1: use the client port of a cluster with 12 partitions")

// In a cluster, the keys a, b and c are in three partitions, and the scripts do not declare c.
func TestServer_GivesTheResultsOfRedis(t *testing.T) {
	script.CompareServer(t, inprocess.OneServer(t, *nodes))
}
