package vegadbtest

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/testnet"
	"github.com/prakashpandey/vegadb/internal/node"
)

// stopWithin is the time limit for stopping a node at the end of a test.
const stopWithin = 10 * time.Second

// simulatedPartitions is the number of partitions of an in-memory node in VegaDB's own simulated tests, which
// must also cover requests across partitions.
const simulatedPartitions = 12

// Start runs an in-memory node on a free loopback port, without the admin API, and stops it when the test
// ends. options may change its configuration. For a durable node, set InMemory to false and DataDir to
// t.TempDir(). Like any standalone node, it has one partition unless options set a number.
func Start(t testing.TB, options ...func(*vegadb.Config)) *vegadb.Node {
	t.Helper()
	cfg := configuration(t, options)
	if testnet.IsAssigned(t) && cfg.InMemory && cfg.Partitions == 0 {
		cfg.Partitions = simulatedPartitions
	}
	node, err := vegadb.Start(cfg)
	if err != nil {
		t.Fatalf("vegadb: %v", err)
	}
	t.Cleanup(func() { Stop(t, node) })
	return node
}

// configuration returns the settings of a node for tests, changed by options.
func configuration(t testing.TB, options []func(*vegadb.Config)) vegadb.Config {
	cfg := vegadb.DefaultConfig()
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = ""
	cfg.InMemory = true
	if testnet.IsAssigned(t) {
		// VegaDB's own simulated tests start hundreds of clusters. With the normal limits, each node
		// would allocate a log segment of 130 MiB.
		cfg.LogSegmentBytes = 8 << 20
		cfg.MaxValueBytes = 1 << 20
	}
	cfg.OnFatal = func(err error) { t.Errorf("vegadb: %v", err) }
	for _, option := range options {
		option(&cfg)
	}
	if cfg.Machine == nil {
		cfg.Machine = &node.Machine{Network: testnet.Of(t)}
	}
	return cfg
}

// Stop stops a node before the test ends, so that another node can use its directory.
func Stop(t testing.TB, node *vegadb.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), stopWithin)
	defer cancel()
	if err := node.Close(ctx); err != nil {
		t.Errorf("vegadb: stop: %v", err)
	}
}
