//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests backups of a cluster. The coordinator, which is the leader of partition 0, starts
// a backup and returns a token. Each partition's snapshot is then read from that partition's
// leader.
//
// The tests use a simulated clock and network (package bubble). startPeers starts three nodes with
// the given fsync policy, awaitConverged(3) waits until each partition has three replicas, and
// c.leader(p) returns the leader of partition p. readAll downloads a snapshot file, entriesOf
// parses it, and canonical formats keys and values as sorted text for comparison.

// backUp backs up every partition from its current leader and returns all keys and values in the
// backup.
func (c *testCluster) backUp() map[string]string {
	c.t.Helper()
	all := map[string]string{}
	var token uint64
	for p := range c.leader(0).set.Present() {
		var n *Node
		var info nodeapi.BackupInfo
		suite.Eventually(c.t, fmt.Sprintf("a backup of partition %d starts", p), func() bool {
			var err error
			// Each attempt starts a new backup. Passing the previous token, initially 0, closes the
			// backup that it replaces.
			token, _, err = c.leader(0).backups.BeginAll(c.t.Context(), token)
			if err == nil {
				n = c.leader(p)
				// A read without a buffer returns only the description of the partition's file.
				info, _, err = n.backups.Read(c.t.Context(), token, p, 0, nil)
			}
			return err == nil
		})
		meta, entries := entriesOf(c.t, readAll(c.t, n, info))
		if meta.Index != info.Index || meta.Cluster != [16]byte(n.dir.Cluster) {
			c.t.Errorf("partition %d: snapshot header = %+v, want this cluster's ID and the index in %+v",
				p, meta, info)
		}
		for k, v := range entries {
			all[k] = v
		}
		n.backups.End(info.Token, info.Partition)
	}
	return all
}

func TestBackup_ContainsEveryAcknowledgedWriteAfterALeaderChange(t *testing.T) {
	t.Parallel()
	for _, policy := range policies {
		bubble.Run(t, policy.String(), func(t *testing.T) {
			c := startPeers(t, 3, policy)
			c.awaitConverged(3)
			want := map[string]string{}
			// put makes 30 writes to 20 keys, so the backup must hold the later value of the 10
			// overwritten keys.
			put := func(prefix string) {
				for i := range 30 {
					key := fmt.Sprint(prefix, i%20)
					want[key] = fmt.Sprint(prefix, i)
					c.put(key, want[key])
				}
			}
			put("one-")
			if got := c.backUp(); canonical(got) != canonical(want) {
				t.Errorf("backup contains\n%s\nwant\n%s", canonical(got), canonical(want))
			}
			// Write more keys and stop node 0. A backup from the remaining nodes must contain both
			// sets of keys.
			put("two-")
			dead := c.nodes[0]
			c.nodes[0] = nil
			dead.Close()
			if got := c.backUp(); canonical(got) != canonical(want) {
				t.Errorf("after stopping a node, backup contains\n%s\nwant\n%s", canonical(got), canonical(want))
			}
		})
	}
}

func TestBackup_OnlyTheCoordinatorStartsABackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		leader := c.leader(0)
		for _, n := range c.nodes {
			if n == leader {
				continue
			}
			suite.Eventually(t, "BeginAll on a follower returns NotLeaderError", func() bool {
				// The token 0 means that there is no earlier backup to replace.
				_, _, err := n.backups.BeginAll(t.Context(), 0)
				var notLeader *partition.NotLeaderError
				return errors.As(err, &notLeader)
			})
		}
	})
}
