//go:build integration || long

package embedded

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// bubble.Test runs a test on a simulated clock and network. startThreeNodes(t, n) starts three
// nodes whose keys are divided into n partitions, each replicated by its own Raft group.
// c.Want(reply, command) sends a command and checks its reply. A node's client port (Addr) serves
// the keys of all partitions, like a single Redis server.

// MIGRATE on a cluster's client port must move keys to database 1 of another server and delete them
// locally. The test covers both the KEYS form and the single-key form, which returns NOKEY once the
// key is gone.
func TestMigrate_MovesFromAClusterToASingleNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 4)
		target := vegadbtest.Start(t)
		// MIGRATE takes the host, the port, a key ("" in the KEYS form), the destination database,
		// and a timeout in milliseconds.
		at := strings.Replace(target.Addr(), ":", " ", 1)
		c := resptest.Dial(t, cluster.Nodes()[0].Addr())
		c.Want("+OK", "MSET {t}a 1 {t}b 2 other 3")
		c.Want("+OK", "MIGRATE "+at+` "" 1 5000 KEYS {t}a {t}b`)
		c.Want(1, "DBSIZE")
		c.Want("+OK", "MIGRATE "+at+" other 1 5000")
		c.Want("+NOKEY", "MIGRATE "+at+" other 1 5000")
		resptest.Dial(t, target.Addr(), "SELECT 1").Want([]any{"1", "2", "3"}, "MGET {t}a {t}b other")
	})
}
