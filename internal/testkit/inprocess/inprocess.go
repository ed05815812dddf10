package inprocess

import (
	"context"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// partitions is the number of partitions in a cluster started by OneServer.
const partitions = 12

// OneServer starts a single node, or a cluster with 12 partitions, and returns an address that a
// client can treat as one Redis server. For a cluster it returns the address of the last node,
// which does not host a replica of every partition if there are more than three nodes.
func OneServer(t testing.TB, nodes int, options ...func(*vegadb.Config)) (address string) {
	t.Helper()
	if nodes == 1 {
		return vegadbtest.Start(t, options...).Addr()
	}
	setPartitions := func(c *vegadb.Config) { c.Partitions = partitions }
	cluster := vegadbtest.StartCluster(t, nodes, append([]func(*vegadb.Config){setPartitions}, options...)...)
	return cluster.Nodes()[nodes-1].Addr()
}

// StandaloneIfAlone returns an option for vegadbtest.StartCluster that disables the peer address if
// nodes is 1. A test that runs with both one and three nodes then covers standalone mode as well as
// cluster mode.
func StandaloneIfAlone(nodes int) func(*vegadb.Config) {
	return func(c *vegadb.Config) {
		if nodes == 1 {
			c.PeerAddr = config.PeerNone
		}
	}
}

// StartRouter starts a router in front of the nodes at the given addresses and waits until it is
// ready.
func StartRouter(t testing.TB, nodes []string, options ...func(*config.Router)) *app.Router {
	t.Helper()
	settings := config.DefaultRouter()
	settings.Front.Addr = "127.0.0.1:0"
	settings.Front.AdminAddr = ""
	settings.Cluster = strings.Join(nodes, ",")
	for _, option := range options {
		option(&settings)
	}
	r, err := app.StartRouter(app.RouterOptions{Settings: settings, Network: bubble.Network(t)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(context.Background()); err != nil {
			t.Errorf("stop the router: %v", err)
		}
	})
	suite.Eventually(t, "the router reaches the cluster", func() bool { return r.State().Ready })
	return r
}

// Open opens a Go client on the test's network. The client is closed when the test ends.
func Open(t testing.TB, o client.Options) *client.Client {
	t.Helper()
	o.Dial = bubble.Dialer(t)
	db, err := client.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}
