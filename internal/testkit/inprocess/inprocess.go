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

const partitions = 12

// OneServer returns the address of what a client sees as one Redis server: a single node, or a node of
// a cluster with 12 partitions. It is the last node's, which lacks some replicas if there are more than three.
func OneServer(t testing.TB, nodes int, options ...func(*vegadb.Config)) (address string) {
	t.Helper()
	if nodes == 1 {
		return vegadbtest.Start(t, options...).Addr()
	}
	divide := func(c *vegadb.Config) { c.Partitions = partitions }
	cluster := vegadbtest.StartCluster(t, nodes, append([]func(*vegadb.Config){divide}, options...)...)
	return cluster.Nodes()[nodes-1].Addr()
}

// StandaloneIfAlone is an option of vegadbtest.StartCluster. It takes the peer address from the only node, so that a
// test of one node and of three covers both modes.
func StandaloneIfAlone(nodes int) func(*vegadb.Config) {
	return func(c *vegadb.Config) {
		if nodes == 1 {
			c.PeerAddr = config.PeerNone
		}
	}
}

// StartRouter starts a router in front of the nodes at these addresses, and waits until it has reached them.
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

// Open connects the Go client on the test's network.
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
