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

// TestServer_MatchesRedis is a differential test of Lua scripting in a complete server. OneServer
// starts a node, or a cluster if -nodes is more than 1, inside the test process and returns its
// address. CompareServer starts a real redis-server, sends the same randomly generated scripts to
// both with EVAL, and checks that the replies and the resulting data match. Run it with "make
// test-redis".
//
// The scripts use the keys a, b and c, but do not declare c. In a cluster, these keys belong to
// three different partitions (shards), so the test also covers scripts that span Raft groups.
func TestServer_MatchesRedis(t *testing.T) {
	script.CompareServer(t, inprocess.OneServer(t, *nodes))
}
