//go:build integration || long

package embedded

import (
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Count adds up the keys of all partitions. If a partition changes leaders during the call, it must
// be neither missed nor counted twice. The test calls Count in a loop while another goroutine moves
// the leaders from node to node.
func TestCount_CountsEachPartitionOnceDuringLeaderTransfers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const partitions, keys, transfers = 6, 48, 60
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = partitions })
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		for i := range keys {
			if _, err := db.Put(t.Context(), fmt.Sprint("key", i), nil); err != nil {
				t.Fatal(err)
			}
		}
		members := cluster.Nodes()[0].Facts().Cluster.Members
		done := make(chan struct{})
		go func() {
			defer close(done)
			for i := range transfers {
				// Move all six partitions to one node, then all six to the next, and so on.
				to := members[i/partitions%len(members)].ID
				request := fmt.Appendf(nil, `{"op":"transfer","node":%q,"partition":%d}`, to, i%partitions)
				if _, err := db.Admin(t.Context(), request); err != nil {
					t.Logf("transfer %d failed: %v", i, err) // the cluster also moves leaders on its own
				}
			}
		}()
		for {
			if n, err := db.Count(t.Context(), client.WithAllDatabases()); n != keys || err != nil {
				t.Errorf("Count = %d, want %d (error: %v)", n, keys, err)
				<-done
			}
			select {
			case <-done:
				return
			default:
			}
		}
	})
}
