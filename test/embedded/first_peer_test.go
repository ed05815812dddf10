package embedded

import (
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/testkit/bubble"
	"github.com/prakashpandey/vegadb/testkit/inprocess"
	"github.com/prakashpandey/vegadb/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func startAlone(t *testing.T, partitions int) *growing {
	cluster := vegadbtest.StartCluster(t, 1, func(c *vegadb.Config) { c.Partitions = partitions })
	return &growing{t, cluster, inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})}
}

// whileFirstPeerJoins adds a node, and calls check once in a millisecond until the cluster has settled.
func (g *growing) whileFirstPeerJoins(check func() error) {
	g.Helper()
	settled := make(chan error, 1)
	go func() {
		_, err := g.Add()
		if err == nil {
			err = g.WaitSettled(g.Context())
		}
		settled <- err
	}()
	ticks := time.Tick(time.Millisecond)
	for {
		select {
		case err := <-settled:
			if err != nil {
				g.Fatal(err)
			}
			return
		case <-ticks:
			if err := check(); err != nil {
				g.Error(err)
				ticks = nil
			}
		}
	}
}

// The first peer begins as a learner without data, and writes do not wait for it.
func TestWait_CountsTheFirstPeerOnlyWhenItVotes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startAlone(t, 1)
		c := redisClient(t, g.Nodes()[0])
		g.whileFirstPeerJoins(func() error {
			if n, err := c.Wait(t.Context(), 1, 0).Result(); n == 0 || err != nil {
				return err
			}
			for _, r := range g.status().Partitions[0].Replicas {
				if r.Role != wire.ReplicaVoter {
					return fmt.Errorf("WAIT has counted a %s", r.Role)
				}
			}
			return nil
		})
		suite.Eventually(t, "WAIT counts the voter", func() bool { return c.Wait(t.Context(), 1, 0).Val() == 1 })
	})
}
