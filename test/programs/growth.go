package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

const (
	grownNodes = 5
	// splitDecisionTime is the longest that a cluster needs to observe its traffic and begin a
	// split.
	splitDecisionTime = 25 * time.Second
	growthRounds      = 3
)

// A growingCluster is a cluster to which nodes are added one at a time.
type growingCluster struct {
	*clustertest.Cluster
	o   options
	dir string // working directory for the clients
}

// withCluster calls use with a new cluster of the given size. If partitions is 0, the server's
// default is used. The logs are kept if use returns an error.
func withCluster(ctx context.Context, o options, nodes, partitions int, use func(*growingCluster) error) error {
	dir, err := os.MkdirTemp("", "vegadb-growth-")
	if err != nil {
		return err
	}
	c, err := o.open(ctx, clustertest.Options{Nodes: nodes, Partitions: partitions})
	if err != nil {
		return err
	}
	err = use(&growingCluster{c, o, dir})
	err = errors.Join(err, saveLogsAndClose(c, dir))
	if err != nil {
		return fmt.Errorf("%w (logs are in %s)", err, dir)
	}
	return os.RemoveAll(dir)
}

func (c *growingCluster) partitions(ctx context.Context) int {
	s, _ := c.Status(ctx) // yields 0 partitions on error
	return len(s.Partitions)
}

// compareQueueRates implements --growth. It prints the throughput of the BullMQ job queue on a
// default cluster, before and after the cluster grows, relative to its throughput on a single
// partition. BullMQ connects to the first node and does not use hash tags, so its keys may end up
// in different partitions.
func compareQueueRates(ctx context.Context, o options) error {
	cases := []struct {
		name       string
		partitions int
		nodes      int
		rates      []float64
	}{
		{name: "three nodes, --partitions 1", partitions: 1, nodes: replicas},
		{name: "three nodes, default settings", nodes: replicas},
		{name: "grown to five under load", nodes: grownNodes},
	}
	for range growthRounds {
		for i := range cases {
			err := withCluster(ctx, o, replicas, cases[i].partitions, func(c *growingCluster) error {
				rate, err := c.queueRate(ctx, cases[i].nodes)
				cases[i].rates = append(cases[i].rates, rate)
				fmt.Printf("bullmq   %-30s %6.0f jobs/s, partitions: %d\n", cases[i].name, rate, c.partitions(ctx))
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	median := func(rates []float64) float64 { return slices.Sorted(slices.Values(rates))[len(rates)/2] }
	for _, c := range cases[1:] {
		fmt.Printf("bullmq   %-30s %6.2f times the rate with --partitions 1 (medians)\n",
			c.name, median(c.rates)/median(cases[0].rates))
	}
	return nil
}

// queueRate grows the cluster to the given number of nodes while BullMQ is running, and then
// measures jobs per second.
func (c *growingCluster) queueRate(ctx context.Context, nodes int) (float64, error) {
	q, err := newQueue(c.o, c.dir, "bullmq")
	if err != nil {
		return 0, err
	}
	return q.rate(ctx, c.o, c.Node(1).Addr, func() error {
		if nodes == len(c.Nodes()) {
			return nil
		}
		// Before measuring, give the grown cluster time to decide whether to split.
		defer time.Sleep(splitDecisionTime)
		return c.Grow(ctx, nodes)
	})
}
