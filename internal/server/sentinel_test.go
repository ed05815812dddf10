//go:build integration || long

package server_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// The server emulates Redis Sentinel for clients that use it to discover the master. A single node
// reports itself as the master named "mymaster", with no replicas and no other sentinels. Setting
// sentinel-names to an empty string disables the emulation.
func TestSentinel_DescribesASingleNode(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect() // the server's address is 127.0.0.1:4000
	c.Want([]any{"127.0.0.1", "4000"}, "SENTINEL get-master-addr-by-name mymaster")
	c.Want(resptest.NilArray, "SENTINEL get-master-addr-by-name other")
	c.Want("-ERR No such master with that name", "SENTINEL MASTER other")
	c.Want("-ERR No such master with that name", "SENTINEL SENTINELS other")
	c.Want([]any{}, "SENTINEL SENTINELS mymaster")
	c.Want([]any{}, "SENTINEL REPLICAS mymaster")
	c.Want("+OK 1 usable Sentinels. Quorum and failover authorization can be reached", "SENTINEL CKQUORUM mymaster")
	c.Want("-NOGOODSLAVE No suitable replica to promote", "SENTINEL FAILOVER mymaster")
	c.Want("-ERR unknown subcommand 'nothing'. Try SENTINEL HELP.", "SENTINEL nothing")
	if got := c.DoAll(`CONFIG SET sentinel-names ""`, "SENTINEL MASTERS"); !strings.HasPrefix(got,
		"+OK\r\n-ERR unknown command") {
		t.Errorf("SENTINEL MASTERS with empty sentinel-names = %q, want an unknown command error", got)
	}
}
