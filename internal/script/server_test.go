//go:build redis

package script_test

import (
	"flag"
	"testing"

	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
)

var nodes = flag.Int("nodes", 1, "number of nodes; if more than 1, test the client port of a cluster "+
	"with 12 partitions")

// TestServer_MatchesRedis runs the generated scripts against a complete server. In a cluster, the
// keys a, b and c belong to three different partitions, and the scripts use c without declaring it.
func TestServer_MatchesRedis(t *testing.T) {
	script.CompareServer(t, inprocess.OneServer(t, *nodes))
}
