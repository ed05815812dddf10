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
	// splitsDecided is how long a cluster needs at most to observe its requests, and to begin a split.
	splitsDecided = 25 * time.Second
	growthRounds  = 3
)

// growingCluster is a cluster that gets its nodes one by one.
type growingCluster struct {
	*clustertest.Cluster
	o   options
	dir string // for the clients
}

// withCluster calls use with a new cluster of this many nodes. 0 partitions is the default of the servers.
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
		return fmt.Errorf("%w; logs: %s", err, dir)
	}
	return os.RemoveAll(dir)
}

func (c *growingCluster) partitions(ctx context.Context) int {
	s, _ := c.Status(ctx) // after an error, the result is 0
	return len(s.Partitions)
}

// compareQueueRates prints the rates of BullMQ without hash tags, at the first node.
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

// queueRate measures BullMQ after the cluster has grown to this many nodes under its load.
func (c *growingCluster) queueRate(ctx context.Context, nodes int) (float64, error) {
	q, err := newQueue(c.o, c.dir, "bullmq")
	if err != nil {
		return 0, err
	}
	return q.rate(ctx, c.o, c.Node(1).Addr, func() error {
		if nodes == len(c.Nodes()) {
			return nil
		}
		defer time.Sleep(splitsDecided)
		return c.Grow(ctx, nodes)
	})
}
