//go:build integration || long

package embedded

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file holds two helpers that the package's tests share: one opens a connection that can
// receive RESP3 push messages, such as Pub/Sub messages and cache invalidations, and the other
// starts a cluster in which each key is stored on only one node.

// dialRESP3 opens a RESP3 connection and sends the setup commands, each of which must return "OK".
func dialRESP3(t *testing.T, addr string, setup ...string) *resptest.Client {
	t.Helper()
	c := resptest.Dial(t, addr)
	c.Timeout = 10 * time.Second
	c.Do("HELLO 3") // rejected if the server requires authentication
	for _, line := range setup {
		c.WantWords("OK", line)
	}
	return c
}

// startUnreplicated starts a cluster of two nodes with one replica per partition, and waits until
// the four partitions are evenly distributed. Each node then leads two partitions and must forward
// requests for the other two.
func startUnreplicated(t *testing.T) *vegadb.DevCluster {
	t.Helper()
	cluster := vegadbtest.StartCluster(t, 1, func(cfg *vegadb.Config) { cfg.Replicas = 1 })
	if _, err := cluster.Add(); err != nil {
		t.Fatal(err)
	}
	db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
	suite.EventuallySucceeds(t, func() error {
		var status wire.ClusterStatus
		reply, err := db.Admin(t.Context(), []byte(`{"op":"status"}`))
		if err == nil {
			err = json.Unmarshal(reply, &status)
		}
		// Leads and Replicas count the partitions (shards of the keys) that a node leads and
		// stores. The first node starts with all four, and the cluster moves two to the new node in
		// the background.
		unsettled := func(n wire.NodeStatus) bool { return n.Leads != 2 || n.Replicas != 2 }
		if err != nil || len(status.Nodes) != 2 || slices.ContainsFunc(status.Nodes, unsettled) {
			return fmt.Errorf("%+v: %v", status.Nodes, err)
		}
		return nil
	})
	return cluster
}
