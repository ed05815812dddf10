package vegadbtest

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/testnet"
	"github.com/prakashpandey/vegadb/internal/node"
)

// stopTimeout is the time allowed for a node to shut down at the end of a test.
const stopTimeout = 10 * time.Second

// simulatedPartitions is the number of partitions that an in-memory node has in VegaDB's own
// simulation tests, which need to cover cross-partition requests too.
const simulatedPartitions = 12

// Start runs an in-memory node on a free loopback port and stops it when the test ends. The node's
// admin API is disabled. Like any standalone node, it has one partition by default.
//
// The options can modify the node's configuration. For example, to run a durable node, set InMemory
// to false and DataDir to t.TempDir().
func Start(t testing.TB, options ...func(*vegadb.Config)) *vegadb.Node {
	t.Helper()
	cfg := configuration(t, options)
	// Only VegaDB's own tests assign a simulated network to t, so this never applies to an
	// application's test.
	if testnet.IsAssigned(t) && cfg.InMemory && cfg.Partitions == 0 {
		cfg.Partitions = simulatedPartitions
	}
	node, err := vegadb.Start(cfg)
	if err != nil {
		t.Fatalf("vegadb: start node: %v", err)
	}
	t.Cleanup(func() { Stop(t, node) })
	return node
}

// configuration returns the default configuration for a test node, with the options applied.
func configuration(t testing.TB, options []func(*vegadb.Config)) vegadb.Config {
	cfg := vegadb.DefaultConfig()
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = ""
	cfg.InMemory = true
	if testnet.IsAssigned(t) {
		// Use smaller limits in VegaDB's own simulation tests, which start hundreds of clusters.
		// With the default limits, each node would allocate a 130 MiB log segment.
		cfg.LogSegmentBytes = 8 << 20
		cfg.MaxValueBytes = 1 << 20
	}
	cfg.OnFatal = func(err error) { t.Errorf("vegadb: %v", err) }
	for _, option := range options {
		option(&cfg)
	}
	// Use the test's simulated network if it has one, and the operating system's network otherwise.
	if cfg.Machine == nil {
		cfg.Machine = &node.Machine{Network: testnet.Of(t)}
	}
	return cfg
}

// Stop shuts down a node before the test ends, for example so that another node can reuse its data
// directory.
func Stop(t testing.TB, node *vegadb.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := node.Close(ctx); err != nil {
		t.Errorf("vegadb: stop node: %v", err)
	}
}
